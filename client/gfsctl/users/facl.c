/* facl: getfacl and setfacl. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "owner.h"
#include "users.h"

#define FACL_CHANGES_MAX 32

static const struct {
    const char *name;
    enum gfs_acl_kind kind, named; /* without a name, and with one */
} kinds[] = {
    {"user", GFS_ACL_OWNER, GFS_ACL_USER},
    {"group", GFS_ACL_GROUP, GFS_ACL_NAMED_GROUP},
    {"mask", GFS_ACL_MASK, GFS_ACL_MASK},
    {"other", GFS_ACL_OTHER, GFS_ACL_OTHER},
};
#define FACL_KINDS (sizeof kinds / sizeof *kinds)

/* ---- what is written ----------------------------------------------------------------------- */
/* A word or its first letter, up to ':'. */
static bool is_word(const char *text, size_t len, const char *word)
{
    return (len == 1 && *text == *word) || (len == strlen(word) && !memcmp(text, word, len));
}

static bool parse_rights(const char *text, uint32_t *ret_rights)
{
    static const char letters[] = "rwx";
    uint32_t rights = 0;
    if (*text >= '0' && *text <= '7' && !text[1]) {
        *ret_rights = (uint32_t)(*text - '0');
        return true;
    }
    for (const char *at = text; *at; at++) {
        const char *letter = strchr(letters, *at);
        if (!letter && *at != '-')
            return false;
        rights |= letter ? 4u >> (letter - letters) : 0;
    }
    *ret_rights = rights;
    return *text != '\0';
}

/* [default:]KIND:[NAME][:RIGHTS], or [default:]none. A kind without names may have one colon. */
static enum ctl_exit parse_entry(const struct ctl *ctl, char *text, struct gfs_acl_entry *ret_entry)
{
    struct gfs_acl_entry entry = {.rights = GFS_ACL_REMOVE};
    char *at = text, *end = strchr(text, ':');
    if (end && is_word(at, (size_t)(end - at), "default")) {
        entry.is_default = true;
        at = end + 1;
        end = strchr(at, ':');
    }
    *ret_entry = entry;
    if (!strcmp(at, "none"))
        return CTL_OK;
    size_t kind = 0;
    while (end && kind < FACL_KINDS && !is_word(at, (size_t)(end - at), kinds[kind].name))
        kind++;
    if (!end || kind == FACL_KINDS)
        return ctl_usage(ctl, "invalid entry '%s'; write it as u:ann:rw, d:g:staff:rx or none",
                         text);
    char *name = end + 1, *rights = strchr(name, ':');
    if (rights)
        *rights++ = '\0';
    if (*name && kinds[kind].named == kinds[kind].kind) {
        if (rights) {
            return ctl_usage(ctl, "the entry %s takes no name; write it as %c::%s",
                             kinds[kind].name, *kinds[kind].name, rights);
        }
        rights = name;
        name += strlen(name);
    }
    if (rights && !parse_rights(rights, &entry.rights))
        return ctl_usage(ctl, "invalid permissions '%s'; write them as rwx or 5", rights);
    entry.kind = *name ? kinds[kind].named : kinds[kind].kind;
    enum ctl_exit result = CTL_OK;
    if (*name && entry.kind == GFS_ACL_USER)
        result = owner_find_user(ctl, name, &entry.id);
    else if (*name && entry.kind == GFS_ACL_NAMED_GROUP)
        result = owner_find_group(ctl, name, &entry.id);
    *ret_entry = entry;
    return result;
}

struct facl_changes {
    struct gfs_acl_entry entries[FACL_CHANGES_MAX];
    size_t count;
};

static enum ctl_exit parse_changes(const struct ctl *ctl, struct facl_changes *ret_changes)
{
    char *copy = ctl_escape(ctl->args[0], false), *rest = copy;
    struct facl_changes changes = {0};
    enum ctl_exit result = CTL_OK;
    while (rest && result == CTL_OK) {
        char *entry = strsep(&rest, ",");
        /* "none" removes both the access and the default ACL, as setfacl -b does. */
        if (changes.count + 2 > FACL_CHANGES_MAX)
            result = ctl_usage(ctl, "at most %d entries at once", FACL_CHANGES_MAX - 1);
        else
            result = parse_entry(ctl, entry, &changes.entries[changes.count++]);
        if (result == CTL_OK && !strcmp(entry, "none"))
            changes.entries[changes.count++] =
                (struct gfs_acl_entry){.rights = GFS_ACL_REMOVE, .is_default = true};
    }
    free(copy);
    *ret_changes = changes;
    return result;
}

static enum ctl_exit facl_check(struct ctl *ctl)
{
    struct facl_changes changes;
    return parse_changes(ctl, &changes);
}

static enum gfs_err change_acl(struct ctl *ctl, const void *arg, const char *path,
                               uint64_t *ret_changed)
{
    const struct facl_changes *changes = arg;
    return gfs_change_acl(ctl->fs, path, changes->entries, changes->count,
                          ctl_has(ctl, CTL_OPTION_RECURSIVE), ret_changed);
}

static enum ctl_exit facl_set(struct ctl *ctl)
{
    struct facl_changes changes;
    enum ctl_exit result = parse_changes(ctl, &changes);
    return result == CTL_OK ? owner_change_each(ctl, true, change_acl, &changes) : result;
}

COMMAND("setfacl", "[-R] ENTRY,... PATH...", "change access control lists",
        "ENTRY is user:NAME:PERMISSIONS or group:NAME:PERMISSIONS, such as u:ann:rw or "
        "g:staff:r-x. The prefix d: makes it a default entry, which new files in the directory "
        "inherit. An ENTRY without PERMISSIONS removes that entry, none removes all entries, and "
        "d:none the default ones. NAME is a name as for chown, or a numeric id. Permissions are "
        "enforced only in clusters that require credentials; see gfsctl help security.",
        "gfsctl setfacl u:ann:rw /films/list\n"
        "gfsctl setfacl -R g:staff:rx,d:g:staff:rx /films\n"
        "gfsctl setfacl u:ann /films/list\n"
        "gfsctl setfacl none /films/list",
        (CTL_WITH(RECURSIVE)), 2, -1, facl_check, facl_set, USERS, 4,
        .paths = CTL_PATHS_ALL_BUT_FIRST);

/* ---- what is read -------------------------------------------------------------------------- */
static void entry_texts(const struct gfs_acl_entry *entry, const char **ret_kind,
                        const char **ret_name, char ret_rights[4])
{
    size_t kind = 0;
    while (kind + 1 < FACL_KINDS && kinds[kind].kind != entry->kind &&
           kinds[kind].named != entry->kind)
        kind++;
    *ret_kind = kinds[kind].name;
    *ret_name = "";
    if (entry->kind == GFS_ACL_USER)
        *ret_name = owner_user(entry->id);
    else if (entry->kind == GFS_ACL_NAMED_GROUP)
        *ret_name = owner_group(entry->id);
    snprintf(ret_rights, 4, "%c%c%c", entry->rights & 4 ? 'r' : '-', entry->rights & 2 ? 'w' : '-',
             entry->rights & 1 ? 'x' : '-');
}

static void add_entry(cJSON *entries, const struct gfs_acl_entry *entry)
{
    const char *kind, *name;
    char rights[4];
    cJSON *object = out_append_object(entries);
    entry_texts(entry, &kind, &name, rights);
    out_add_text(object, "kind", kind);
    if (*name) {
        out_add_text(object, "name", name);
        out_add_u64(object, "id", entry->id);
    }
    out_add_text(object, "rights", rights);
    cJSON_AddBoolToObject(object, "default", entry->is_default);
}

static void print_entries(const char *path, const struct gfs_attr *attr,
                          const struct gfs_acl_entry *entries, size_t count)
{
    const char *kind, *name;
    char rights[4];
    printf("# file: %s\n# owner: %s\n", path, OUT_SAFE(owner_user(attr->uid)));
    printf("# group: %s\n", OUT_SAFE(owner_group(attr->gid)));
    for (size_t i = 0; i < count; i++) {
        entry_texts(&entries[i], &kind, &name, rights);
        printf("%s%s:%s:%s\n", entries[i].is_default ? "default:" : "", kind, OUT_SAFE(name),
               rights);
    }
}

static enum ctl_exit facl_get(struct ctl *ctl)
{
    struct out_list list = {0};
    for (int i = 0; i < ctl->arg_count; i++) {
        struct gfs_acl_entry *entries;
        struct gfs_attr attr;
        size_t count;
        char *target = owner_follow(ctl, ctl->args[i]);
        if (target == NULL) {
            return CTL_FAILED;
        }
        enum gfs_err err = gfs_stat(ctl->fs, target, &attr);
        if (err == GFS_OK)
            err = gfs_get_acl(ctl->fs, target, &entries, &count);
        free(target);
        if (err != GFS_OK)
            return ctl_fail_gfs(ctl, err, NULL);
        if (ctl->json) {
            cJSON *object = out_object(), *array = out_array();
            out_add_text(object, "path", ctl->args[i]);
            out_add_u64(object, "uid", attr.uid);
            out_add_u64(object, "gid", attr.gid);
            for (size_t j = 0; j < count; j++)
                add_entry(array, &entries[j]);
            out_add(object, "entries", array);
            out_list_add(&list, object);
        } else {
            char *path = ctl_escape(ctl->args[i], true);
            print_entries(path, &attr, entries, count);
            puts("");
            free(path);
        }
        gfs_free(entries);
    }
    if (ctl->json)
        out_list_end(&list);
    return CTL_OK;
}

COMMAND("getfacl", "PATH...", "show access control lists",
        "The format is that of getfacl(1). user:: is the owner, and the mask limits the "
        "permissions of named users and of groups. New files and subdirectories inherit a "
        "directory's default: entries.",
        "gfsctl getfacl /films", (CTL_WITH(GLOB)), 1, -1, ctl_no_check, facl_get, USERS, 3);
