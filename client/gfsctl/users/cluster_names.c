#include "cluster_names.h"

#include <pwd.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/admin/admin.h"
#include "client/lib/ca/ca.h"
#include "common/process/process.h"
#include "gfs_object.h"

enum ctl_exit ca_report(const struct ctl *ctl, enum gfs_err err)
{
    if (err == GFS_OK) {
        return CTL_OK;
    }
    if (gfs_err_class(err) == GFS_ERR_CLASS_FINAL && newer_detail(err) != gfs_last_error()) {
        return ctl_fail(ctl, "%s",
                        newer_detail(err)); /* the usual texts and hints are about files */
    }
    return ctl_fail_gfs(ctl, err, NULL);
}

enum gfs_err cluster_names_read(struct gfs *fs, struct roster *ret_roster, uint64_t *ret_version)
{
    Gfs__CaStatus *status = NULL;
    enum gfs_err err = ca_list(fs, GFS_MSG_CA_NAMES, &status);
    if (err != GFS_OK) {
        return err;
    }
    struct roster roster = {0};
    for (size_t i = 0; i < status->n_names; i++) {
        const Gfs__CaName *name = status->names[i];
        if (name->name[0] == '\0' || !auth_name_is_valid(name->name + 1)) {
            continue;
        }
        struct roster_entry *entry = roster_append(&roster);
        *entry = (struct roster_entry){.kind = name->name[0] == 'u' ? ROSTER_USER : ROSTER_GROUP,
                                       .ids = {.has_uid = true, .uid = name->id}};
        snprintf(entry->name, sizeof(entry->name), "%s", name->name + 1);
        for (size_t j = 0; j < name->n_gids && j < AUTH_GIDS_MAX; j++) {
            entry->ids.gids[entry->ids.gid_count++] = name->gids[j];
        }
    }
    *ret_roster = roster;
    *ret_version = status->names_version;
    gfs__ca_status__free_unpacked(status, NULL);
    return GFS_OK;
}

static enum gfs_err write_changed(struct gfs *fs, const struct roster *roster, uint64_t version)
{
    Gfs__CaSetNamesRequest request = GFS__CA_SET_NAMES_REQUEST__INIT;
    Gfs__CaName *names = ctl_alloc((roster->count + 1) * sizeof(*names));
    uint8_t op_id[GFS_UUID_BYTES];
    uuid_make(op_id);
    request.op_id = (ProtobufCBinaryData){sizeof(op_id), op_id};
    request.names_version = version;
    request.names = (Gfs__CaName **)ctl_alloc((roster->count + 1) * sizeof(Gfs__CaName *));
    for (size_t i = 0; i < roster->count; i++) {
        struct roster_entry *entry = &roster->entries[i];
        if (entry->is_changed) {
            gfs__ca_name__init(&names[i]);
            names[i].name = ctl_format("%c%s", entry->kind == ROSTER_USER ? 'u' : 'g', entry->name);
            names[i].id = entry->ids.uid;
            names[i].gids = entry->ids.gids;
            names[i].n_gids = entry->ids.gid_count;
            request.names[request.n_names++] = &names[i];
        }
    }
    enum gfs_err err = ca_call(fs, GFS_MSG_CA_SET_NAMES, &request.base, NULL);
    for (size_t i = 0; i < request.n_names; i++) {
        free(request.names[i]->name);
    }
    free((void *)request.names);
    free(names);
    return err;
}

enum ctl_exit cluster_names_edit(const struct ctl *ctl,
                                 enum ctl_exit (*edit)(void *arg, struct roster *roster), void *arg)
{
    enum gfs_err err = GFS_ERR_PRECONDITION;
    enum ctl_exit result = CTL_OK;
    while (err == GFS_ERR_PRECONDITION) {
        struct roster roster = {0};
        uint64_t version = 0;
        err = cluster_names_read(ctl->fs, &roster, &version);
        if (err == GFS_OK) {
            result = edit(arg, &roster);
        }
        if (err == GFS_OK && result == CTL_OK) {
            err = write_changed(ctl->fs, &roster, version);
        }
        roster_release(&roster);
    }
    return result == CTL_OK ? ca_report(ctl, err) : result;
}

/* ---- the users of S3 keys ---- */

static bool add_key(void *keys, const struct gfs_s3_key *key)
{
    struct roster_entry *entry = roster_append(keys);
    *entry = (struct roster_entry){.kind = ROSTER_USER, .ids = {.has_uid = true, .uid = key->uid}};
    snprintf(entry->name, sizeof(entry->name), "%s", key->user);
    for (uint32_t i = 0; i < key->gid_count && i < AUTH_GIDS_MAX; i++) {
        entry->ids.gids[entry->ids.gid_count++] = key->gids[i];
    }
    return true;
}

enum gfs_err cluster_names_of_keys(struct gfs *fs, struct roster *inout_keys)
{
    return gfs_s3_keys(fs, NULL, NULL, add_key, inout_keys);
}

const struct roster_entry *cluster_names_conflict(const struct roster *roster, const char *name,
                                                  uint32_t uid)
{
    for (size_t i = 0; i < roster->count; i++) {
        const struct roster_entry *other = &roster->entries[i];
        if (other->kind == ROSTER_USER &&
            (other->ids.uid == uid) != (strcmp(other->name, name) == 0)) {
            return other;
        }
    }
    return NULL;
}

/* A key with the uid of another user acts for that user, and makes no new one. */
static enum ctl_exit add_key_users(void *arg, struct roster *roster)
{
    const struct roster *keys = arg;
    for (size_t i = 0; i < keys->count; i++) {
        const struct roster_entry *key = &keys->entries[i];
        if (roster_by_name(roster, ROSTER_USER, key->name) == NULL &&
            roster_by_id(roster, ROSTER_USER, key->ids.uid) == NULL &&
            cluster_names_conflict(keys, key->name, key->ids.uid) == NULL &&
            getpwuid(key->ids.uid) == NULL) {
            roster_set(roster, ROSTER_USER, key->name, &key->ids);
        }
    }
    return CTL_OK;
}

void cluster_names_keep_key_users(const struct ctl *ctl)
{
    struct roster keys = {0};
    if (connect_is_enrolled(ctl) && cluster_names_of_keys(ctl->fs, &keys) == GFS_OK) {
        (void)cluster_names_edit(ctl, add_key_users, &keys);
    }
    roster_release(&keys);
}
