/*
 * auth_issued: the authority's list. Floor 3. A line is
 *   SERIAL ROLE NAME GROUPS|- FROM UNTIL REVOKED UID|- GIDS|-
 * times in seconds since the epoch; REVOKED is 0 if it is not revoked. With a delegation, ROLE is
 * DELEGATE_ROLE, so that an older release cannot renew it without its limits, and the line goes on:
 *   CALLER_UIDS CALLER_GIDS root|squash DIRECTORY
 */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "auth_int.h"
#include "common/base/base.h"

#define DELEGATE_ROLE "gateway+callers"
#define GIDS_BYTES    (AUTH_GIDS_MAX * 11 + 1)

static void path_of(const char *dir, char ret_path[AUTH_PATH_BYTES])
{
    snprintf(ret_path, AUTH_PATH_BYTES, "%.4000s/issued", dir);
}

static bool parse_delegation(const char *text, struct auth_subject *subject)
{
    struct auth_delegation *delegation = &subject->delegation;
    char uids[AUTH_RANGES_TEXT_BYTES], gids[AUTH_RANGES_TEXT_BYTES], root[8];

    if (sscanf(text, "%175s %175s %7s %255[^\n]", uids, gids, root, delegation->directory) != 4) {
        return false;
    }
    subject->role = AUTH_ROLE_GATEWAY;
    delegation->keeps_root = strcmp(root, "root") == 0;
    return auth_ranges_add(uids, &delegation->uids) && auth_ranges_add(gids, &delegation->gids);
}

static bool parse(const char *line, struct auth_issued *ret_issued)
{
    struct auth_issued issued = {0};
    char role[16], groups[AUTH_GROUPS_BYTES], uid[11], gids[GIDS_BYTES];
    int used = 0;

    if (sscanf(line, "%40[0-9a-f] %15s %64s %255s %" SCNd64 " %" SCNd64 " %" SCNd64 " %10s %352s%n",
               issued.serial, role, issued.subject.name, groups, &issued.from_s, &issued.until_s,
               &issued.revoked_s, uid, gids, &used) != 9 ||
        !(strcmp(role, DELEGATE_ROLE) == 0 ? parse_delegation(line + used, &issued.subject)
                                           : auth_role_parse(role, &issued.subject.role)) ||
        (strcmp(uid, "-") != 0 && !auth_uid_parse(uid, &issued.subject.ids)) ||
        (strcmp(gids, "-") != 0 && !auth_gids_parse(gids, &issued.subject.ids)))
        return false;
    if (strcmp(groups, "-") != 0)
        strcpy(issued.subject.groups, groups);
    *ret_issued = issued;
    return true;
}

static enum gfs_err read_lines(struct text_file *file, struct auth_issued **ret_list,
                               size_t *ret_count)
{
    size_t room = 0;

    for (const char *line; (line = text_file_next(file));) {
        if (!ARRAY_RESERVE(*ret_list, room, *ret_count + 1)) {
            return GFS_ERR_NO_MEMORY;
        }
        if (!parse(line, &(*ret_list)[*ret_count]))
            return GFS_ERR_BAD_FORMAT;
        ++*ret_count;
    }
    return file->problem ? GFS_ERR_LOCAL : GFS_OK;
}

enum gfs_err auth_issued_read(const char *dir, struct auth_issued **ret_list, size_t *ret_count,
                              char ret_detail[AUTH_DETAIL_BYTES])
{
    struct auth_issued *list = NULL;
    char path[AUTH_PATH_BYTES], buffer[TEXT_LINE_BYTES];
    size_t count = 0;
    enum gfs_err err;
    FILE *file;

    path_of(dir, path);
    file = fopen(path, "re");
    if (!file && errno != ENOENT) {
        return auth_fail(path, strerror(errno), ret_detail);
    }
    struct text_file text = {.stream = file, .buffer = buffer, .buffer_bytes = sizeof(buffer)};
    err = file ? read_lines(&text, &list, &count) : GFS_OK;
    if (file)
        fclose(file);
    if (err) {
        const char *why = err == GFS_ERR_BAD_FORMAT ? "the line is damaged" : gfs_err_text(err);
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "%.200s, line %u: %s", path, text.line_number,
                 text.problem ? text.problem : why);
        free(list);
        return err;
    }
    *ret_list = list;
    *ret_count = count;
    return GFS_OK;
}

static void print_ids(FILE *file, const struct auth_ids *ids)
{
    if (ids->has_uid)
        fprintf(file, " %" PRIu32 " ", ids->uid);
    else
        fputs(" - ", file);
    if (ids->gid_count == 0)
        fputc('-', file);
    for (uint32_t i = 0; i < ids->gid_count; i++)
        fprintf(file, "%s%" PRIu32, i ? "," : "", ids->gids[i]);
}

static void print_delegation(FILE *file, const struct auth_delegation *delegation)
{
    char uids[AUTH_RANGES_TEXT_BYTES], gids[AUTH_RANGES_TEXT_BYTES];

    auth_ranges_text(&delegation->uids, uids);
    auth_ranges_text(&delegation->gids, gids);
    fprintf(file, " %s %s %s %s", uids, gids, delegation->keeps_root ? "root" : "squash",
            delegation->directory);
}

enum gfs_err auth_issued_write(const char *dir, const struct auth_issued *list, size_t count,
                               char ret_detail[AUTH_DETAIL_BYTES])
{
    char path[AUTH_PATH_BYTES], *text = NULL;
    enum gfs_err err;
    size_t bytes = 0;
    FILE *file = open_memstream(&text, &bytes);

    path_of(dir, path);
    for (size_t i = 0; file && i < count; i++) {
        const struct auth_subject *subject = &list[i].subject;

        fprintf(file, "%s %s %s %s %" PRId64 " %" PRId64 " %" PRId64, list[i].serial,
                auth_delegates(subject) ? DELEGATE_ROLE : auth_role_name(subject->role),
                subject->name, subject->groups[0] ? subject->groups : "-", list[i].from_s,
                list[i].until_s, list[i].revoked_s);
        print_ids(file, &subject->ids);
        if (auth_delegates(subject)) {
            print_delegation(file, &subject->delegation);
        }
        fputc('\n', file);
    }
    if (!file || fclose(file) != 0) {
        free(text);
        return auth_no_memory(ret_detail);
    }
    err = auth_file_write(path, text, bytes, ret_detail);
    free(text);
    return err;
}
