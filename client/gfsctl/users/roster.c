#include "roster.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "common/base/base.h"

struct roster_entry *roster_append(struct roster *roster)
{
    roster->entries = memory_grow(roster->entries, roster->count, sizeof *roster->entries);
    return &roster->entries[roster->count++];
}

void roster_release(struct roster *roster)
{
    free(roster->entries);
    *roster = (struct roster){0};
}

const struct roster_entry *roster_by_name(const struct roster *roster, enum roster_kind kind,
                                          const char *name)
{
    for (size_t i = 0; i < roster->count; i++)
        if (roster->entries[i].kind == kind && strcmp(roster->entries[i].name, name) == 0)
            return &roster->entries[i];
    return NULL;
}

const struct roster_entry *roster_by_id(const struct roster *roster, enum roster_kind kind,
                                        uint32_t id)
{
    for (size_t i = 0; i < roster->count; i++)
        if (roster->entries[i].kind == kind && roster->entries[i].ids.uid == id)
            return &roster->entries[i];
    return NULL;
}

void roster_set(struct roster *roster, enum roster_kind kind, const char *name,
                const struct auth_ids *ids)
{
    const struct roster_entry *old = roster_by_name(roster, kind, name);
    struct roster_entry entry = {.kind = kind, .ids = *ids, .is_changed = true};
    snprintf(entry.name, sizeof entry.name, "%s", name);
    *(old ? &roster->entries[old - roster->entries] : roster_append(roster)) = entry;
}

/* ---- the file ------------------------------------------------------------------------------ */

static bool parse(char *line, struct roster_entry *ret_entry)
{
    char *words[4] = {0};
    size_t count = text_split_words(line, 4, words);
    bool is_user = count == 4 && strcmp(words[0], "user") == 0;
    bool is_group = count == 3 && strcmp(words[0], "group") == 0;
    struct roster_entry entry = {.kind = is_user ? ROSTER_USER : ROSTER_GROUP};
    if ((!is_user && !is_group) || strlen(words[1]) >= sizeof entry.name ||
        !auth_uid_parse(words[2], &entry.ids) ||
        (is_user && strcmp(words[3], "-") != 0 && !auth_gids_parse(words[3], &entry.ids)))
        return false;
    strcpy(entry.name, words[1]);
    *ret_entry = entry;
    return true;
}

bool roster_read(const char *path, bool is_needed, struct roster *ret_roster,
                 char ret_detail[AUTH_DETAIL_BYTES])
{
    struct roster roster = {0};
    char buffer[TEXT_LINE_BYTES];
    struct text_file file = {.stream = fopen(path, "re"),
                             .buffer = buffer,
                             .buffer_bytes = sizeof buffer};
    if (!file.stream && (errno != ENOENT || is_needed)) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "%.200s: %s", path, strerror(errno));
        return false;
    }
    for (char *line; file.stream && !file.problem && (line = text_file_next(&file));) {
        if (!parse(line, roster_append(&roster))) {
            file.problem = "neither \"user NAME UID GID,GID\" nor \"group NAME GID\"";
        }
    }
    if (file.stream) {
        fclose(file.stream);
    }
    if (file.problem) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "%.200s, line %u: %s", path, file.line_number,
                 file.problem);
        roster_release(&roster);
        return false;
    }
    *ret_roster = roster;
    return true;
}

void roster_gids_text(const struct auth_ids *ids, char ret_text[ROSTER_GIDS_TEXT_BYTES])
{
    char *at = ret_text;
    strcpy(ret_text, "-");
    for (uint32_t i = 0; i < ids->gid_count; i++)
        at += sprintf(at, "%s%u", i ? "," : "", ids->gids[i]);
}

bool roster_write(const struct roster *roster, const char *path)
{
    char *text = NULL, gids[ROSTER_GIDS_TEXT_BYTES];
    size_t bytes = 0;
    FILE *file = open_memstream(&text, &bytes);
    for (size_t i = 0; file && i < roster->count; i++) {
        const struct roster_entry *entry = &roster->entries[i];
        roster_gids_text(&entry->ids, gids);
        if (entry->kind == ROSTER_USER)
            fprintf(file, "user %s %u %s\n", entry->name, entry->ids.uid, gids);
        else
            fprintf(file, "group %s %u\n", entry->name, entry->ids.uid);
    }
    bool is_done = file && fclose(file) == 0 && whole_file_replace(path, 0644, text, bytes);
    free(text);
    return is_done;
}
