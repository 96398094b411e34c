/*
 * A number that was ever issued, to a user or as a group, is not given again: files may still have
 * it. The roster is written after the credential. If that fails, a new group's number is taken all
 * the same, and the group gets another one the next time.
 */
#include "enrol.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "accounts.h"
#include "client/lib/archive/archive_calls.h"
#include "cluster_names.h"
#include "roster.h"

/* Above the ids from before the pairing, and below the end of the usual range of gateways. */
#define PAIRED_ID_OFFSET 10000U
#define PAIRED_ID_COUNT  89000U

struct enrol {
    const struct ctl *ctl;
    struct auth_subject *subject;
    struct auth_issued *issued;
    size_t issued_count;
    struct roster roster;
    struct roster keys; /* of S3; a CA in a directory does not know them */
    bool is_paired;
};

static bool has_id(const struct auth_ids *ids, uint32_t id)
{
    return auth_uid(ids) == id || auth_has_gid(ids, id);
}

static bool is_taken(const struct enrol *enrol, uint32_t id)
{
    for (size_t i = 0; i < enrol->issued_count; i++)
        if (has_id(&enrol->issued[i].subject.ids, id))
            return true;
    return has_id(&enrol->subject->ids, id) || roster_by_id(&enrol->roster, ROSTER_GROUP, id) ||
           getpwuid(id) || getgrgid(id);
}

/* Two clusters of a pair would both take the next id, so they start from the name instead. */
static uint32_t free_id(const struct enrol *enrol, const char *name)
{
    uint32_t id = AUTH_FREE_ID_FIRST;
    if (enrol->is_paired) {
        id += PAIRED_ID_OFFSET + crc32c(0, name, strlen(name)) % PAIRED_ID_COUNT;
    }
    while (is_taken(enrol, id))
        id++;
    return id;
}

static void record_group(struct enrol *enrol, const char *name, uint32_t gid)
{
    roster_set(&enrol->roster, ROSTER_GROUP, name, &(struct auth_ids){.has_uid = true, .uid = gid});
}

/* The group's gid: from the roster, else from this machine, else a free one. */
static uint32_t gid_of(struct enrol *enrol, const char *name)
{
    const struct roster_entry *entry = roster_by_name(&enrol->roster, ROSTER_GROUP, name);
    if (entry)
        return entry->ids.uid;
    const struct group *local = getgrnam(name);
    uint32_t gid = local ? local->gr_gid : free_id(enrol, name);
    record_group(enrol, name, gid);
    return gid;
}

/* The user's previous ids, without the gids of groups that the user is leaving. */
static struct auth_ids kept_ids(const struct enrol *enrol, const struct auth_subject *before)
{
    struct auth_ids ids = {.has_uid = before->ids.has_uid, .uid = before->ids.uid};
    for (uint32_t i = 0; i < before->ids.gid_count; i++) {
        bool is_left = false;
        for (size_t j = 0; j < enrol->roster.count && !is_left; j++) {
            const struct roster_entry *entry = &enrol->roster.entries[j];
            is_left = entry->kind == ROSTER_GROUP && entry->ids.uid == before->ids.gids[i] &&
                      auth_is_in_group(before, entry->name) &&
                      !auth_is_in_group(enrol->subject, entry->name);
        }
        if (!is_left)
            ids.gids[ids.gid_count++] = before->ids.gids[i];
    }
    return ids;
}

/* Adds the user's private group, named after the user unless that name is taken. */
static void add_own_group(struct enrol *enrol, uint32_t gid)
{
    struct auth_subject *subject = enrol->subject;
    subject->ids.gids[subject->ids.gid_count++] = gid;
    if (!roster_by_name(&enrol->roster, ROSTER_GROUP, subject->name) && !getgrnam(subject->name))
        record_group(enrol, subject->name, gid);
}

/* The user's ids: from the options, else the previous ones, else this machine's, else free ones. */
static enum ctl_exit find_own_ids(struct enrol *enrol)
{
    const struct ctl *ctl = enrol->ctl;
    struct auth_subject *subject = enrol->subject;
    for (size_t i = 0; i < enrol->issued_count; i++) {
        const struct auth_subject *other = &enrol->issued[i].subject;
        if (other->role == AUTH_ROLE_USER && strcmp(other->name, subject->name) == 0)
            subject->ids = kept_ids(enrol, other);
    }
    if (!subject->ids.has_uid)
        (void)accounts_find_local(subject->name, &subject->ids);
    if (accounts_take_options(ctl, &subject->ids) != CTL_OK) {
        return CTL_USAGE;
    }
    uint32_t id = free_id(enrol, subject->name);
    if (!subject->ids.has_uid) {
        subject->ids.has_uid = true;
        subject->ids.uid = id;
    }
    if (!ctl_has(ctl, CTL_OPTION_GIDS) && subject->ids.gid_count == 0)
        add_own_group(enrol, id);
    if (!ctl_has(ctl, CTL_OPTION_UID) && subject->ids.uid == 0 &&
        !auth_is_in_group(subject, AUTH_GROUP_ADMIN))
        return ctl_usage(
            ctl, "%s has uid 0 on this machine, which is reserved for administrators; pass --uid N",
            subject->name);
    return CTL_OK;
}

static enum ctl_exit add_named_groups(struct enrol *enrol)
{
    struct auth_ids *ids = &enrol->subject->ids;
    char groups[AUTH_GROUPS_BYTES], *rest;
    strcpy(groups, enrol->subject->groups);
    for (char *name = strtok_r(groups, ",", &rest); name; name = strtok_r(NULL, ",", &rest)) {
        uint32_t gid = gid_of(enrol, name);
        if (ids->gid_count > 0 && auth_has_gid(ids, gid))
            continue;
        if (ids->gid_count == AUTH_GIDS_MAX)
            return ctl_usage(enrol->ctl,
                             "a user can be in at most %u groups; give fewer, or pass --gids",
                             AUTH_GIDS_MAX);
        ids->gids[ids->gid_count++] = gid;
    }
    return CTL_OK;
}

/* Revoked users too: their files are still there. */
static enum ctl_exit record(struct enrol *enrol, const char *path)
{
    const struct auth_subject *subject = enrol->subject;
    char gids[ROSTER_GIDS_TEXT_BYTES];
    for (size_t i = 0; i < enrol->issued_count; i++) {
        const struct auth_subject *other = &enrol->issued[i].subject;
        if (other->role == AUTH_ROLE_USER && other->ids.has_uid)
            roster_set(&enrol->roster, ROSTER_USER, other->name, &other->ids);
    }
    roster_set(&enrol->roster, ROSTER_USER, subject->name, &subject->ids);
    if (!roster_write(&enrol->roster, path))
        return ctl_fail(enrol->ctl, "%s: %s", path, strerror(errno));
    roster_gids_text(&subject->ids, gids);
    fflush(stdout);
    fprintf(stderr, "gfsctl: %s has uid=%u gids=%s; all names are in %s\n", subject->name,
            subject->ids.uid, gids, path);
    return CTL_OK;
}

/* Locks the authority, or two runs could pick the same free id. Negative: there is no authority;
 * reading it will report that. */
static int lock(const char *dir)
{
    char *path = ctl_join(dir, "authority.pem");
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    free(path);
    if (fd >= 0)
        (void)flock(fd, LOCK_EX);
    return fd;
}

enum ctl_exit enrol_user(const struct ctl *ctl, const char *dir, struct auth_subject *subject,
                         enum ctl_exit (*issue)(const struct ctl *ctl, const char *dir,
                                                const struct auth_subject *subject))
{
    struct enrol enrol = {.ctl = ctl, .subject = subject};
    char detail[AUTH_DETAIL_BYTES], *path = ctl_join(dir, "names");
    int lock_fd = lock(dir);
    bool is_read = auth_list(dir, &enrol.issued, &enrol.issued_count, detail) == GFS_OK &&
                   roster_read(path, false, &enrol.roster, detail);
    enum ctl_exit result = is_read ? find_own_ids(&enrol) : ctl_fail(ctl, "%s", detail);
    if (result == CTL_OK)
        result = add_named_groups(&enrol);
    if (result == CTL_OK)
        result = issue(ctl, dir, subject);
    if (result == CTL_OK)
        result = record(&enrol, path);
    if (lock_fd >= 0)
        close(lock_fd);
    roster_release(&enrol.roster);
    free(enrol.issued);
    free(path);
    return result;
}

/* The masters keep a user's ids. The named groups are those behind the primary one. */
static struct auth_subject subject_of(const struct roster *roster, const struct roster_entry *user)
{
    struct auth_subject subject = {.role = AUTH_ROLE_USER, .ids = user->ids};
    memcpy(subject.name, user->name, sizeof subject.name);
    for (uint32_t i = 1; i < user->ids.gid_count; i++) {
        const struct roster_entry *group = roster_by_id(roster, ROSTER_GROUP, user->ids.gids[i]);
        size_t used = strlen(subject.groups);
        if (group && used + 1 + strlen(group->name) < sizeof subject.groups) {
            stpcpy(stpcpy(subject.groups + used, used ? "," : ""), group->name);
        }
    }
    return subject;
}

static enum ctl_exit take_listed_groups(void *arg, struct roster *roster)
{
    struct auth_subject *subject = arg;
    const struct roster_entry *found = roster_by_name(roster, ROSTER_USER, subject->name);
    const struct roster_entry *admins = roster_by_name(roster, ROSTER_GROUP, AUTH_GROUP_ADMIN);
    if (found == NULL) {
        return CTL_OK;
    }
    struct roster_entry user = *found;
    user.ids.gid_count = 0;
    for (uint32_t i = 0; i < found->ids.gid_count; i++) {
        if (i == 0 || admins == NULL || found->ids.gids[i] != admins->ids.uid) {
            user.ids.gids[user.ids.gid_count++] = found->ids.gids[i];
        }
    }
    COPY_TEXT(subject->groups, subject_of(roster, &user).groups);
    return CTL_OK;
}

enum ctl_exit enrol_take_listed_groups(const struct ctl *ctl, struct auth_subject *subject)
{
    return cluster_names_edit(ctl, take_listed_groups, subject);
}

/* A new user gets another's files only with --uid. */
static enum ctl_exit check_uid(const struct enrol *enrol)
{
    const char *name = enrol->subject->name;
    uint32_t uid = enrol->subject->ids.uid;
    const struct roster_entry *key = roster_by_name(&enrol->keys, ROSTER_USER, name);
    if (roster_by_name(&enrol->roster, ROSTER_USER, name)) {
        if (key && key->ids.uid != uid) {
            (void)ctl_fail(enrol->ctl, "warning: %s has uid %u, but an S3 key with uid %u", name,
                           uid, key->ids.uid);
        }
        return CTL_OK;
    }
    const struct roster_entry *other = cluster_names_conflict(&enrol->roster, name, uid);
    other = other ? other : cluster_names_conflict(&enrol->keys, name, uid);
    if (other && !ctl_has(enrol->ctl, CTL_OPTION_UID)) {
        return ctl_fail(enrol->ctl, "%s would get uid %u, but %s has uid %u; choose one with --uid",
                        name, uid, other->name, other->ids.uid);
    }
    return CTL_OK;
}

/* Files and credentials keep a former uid, so a group reserves it, as for a removed key. In a pair,
 * ids are not given in order, and a uid changes to end a conflict that the group would renew. */
static void reserve_former_uid(struct enrol *enrol)
{
    const struct roster_entry *user =
        roster_by_name(&enrol->roster, ROSTER_USER, enrol->subject->name);
    uint32_t uid = user != NULL ? user->ids.uid : 0;
    if (uid >= AUTH_FREE_ID_FIRST && uid != enrol->subject->ids.uid && !enrol->is_paired &&
        roster_by_id(&enrol->roster, ROSTER_GROUP, uid) == NULL) {
        char name[AUTH_NAME_BYTES];
        (void)snprintf(name, sizeof(name), "s3-%u", uid);
        record_group(enrol, name, uid);
    }
}

/* The ids that a name has in the roster come last, so they win over those of its keys. */
static enum ctl_exit add_to_cluster(void *arg, struct roster *roster)
{
    struct enrol enrol = *(struct enrol *)arg;
    enrol.roster = *roster;
    enrol.subject->ids = (struct auth_ids){0};
    enrol.issued = ctl_alloc((enrol.keys.count + roster->count + 1) * sizeof *enrol.issued);
    for (size_t i = 0; i < enrol.keys.count; i++) {
        struct auth_subject *user = &enrol.issued[enrol.issued_count++].subject;
        *user = subject_of(roster, &enrol.keys.entries[i]);
        if (enrol.ctl->values[CTL_OPTION_UID] &&
            strtoul(enrol.ctl->values[CTL_OPTION_UID], NULL, 10) != user->ids.uid) {
            user->name[0] = '\0'; /* its groups are those of another user */
        }
    }
    for (size_t i = 0; i < roster->count; i++) {
        if (roster->entries[i].kind == ROSTER_USER) {
            enrol.issued[enrol.issued_count++].subject = subject_of(roster, &roster->entries[i]);
        }
    }
    enum ctl_exit result = find_own_ids(&enrol);
    if (result == CTL_OK) {
        result = check_uid(&enrol);
    }
    if (result == CTL_OK) {
        result = add_named_groups(&enrol);
    }
    reserve_former_uid(&enrol);
    roster_set(&enrol.roster, ROSTER_USER, enrol.subject->name, &enrol.subject->ids);
    *roster = enrol.roster;
    free(enrol.issued);
    return result;
}

static size_t count_pairs(const struct ctl *ctl, bool only_standbys)
{
    const Gfs__ReplicationListRequest msg = GFS__REPLICATION_LIST_REQUEST__INIT;
    Gfs__ReplicationListReply *list = NULL;
    enum gfs_err err = archive_call_pair(ctl->fs, GFS_MSG_REPLICATION_LIST, &msg.base, NULL, &list);
    size_t count = 0;
    for (size_t i = 0; err == GFS_OK && i < list->n_pairs; i++) {
        count += !only_standbys || !list->pairs[i]->state->is_primary;
    }
    gfs__replication_list_reply__free_unpacked(list, NULL);
    return count;
}

void enrol_warn_of_primary(const struct ctl *ctl)
{
    if (count_pairs(ctl, true) > 0) {
        (void)ctl_fail(ctl, "warning: a standby tells its primary nothing until a switch; run this "
                            "in the primary's cluster too");
    }
}

enum ctl_exit enrol_in_cluster(const struct ctl *ctl, struct auth_subject *subject)
{
    struct enrol enrol = {.ctl = ctl, .subject = subject, .is_paired = count_pairs(ctl, false) > 0};
    enum ctl_exit result = ca_report(ctl, cluster_names_of_keys(ctl->fs, &enrol.keys));
    if (result == CTL_OK) {
        result = cluster_names_edit(ctl, add_to_cluster, &enrol);
    }
    roster_release(&enrol.keys);
    return result;
}

/* ---- the accounts of this machine ---- */

struct local_account {
    const struct ctl *ctl;
    struct roster_entry entry;
    struct roster keys;
};

static enum ctl_exit add_local(void *arg, struct roster *roster)
{
    const struct local_account *local = arg;
    const struct roster_entry *entry = &local->entry;
    uint32_t id = entry->ids.uid;
    if (roster_by_name(roster, entry->kind, entry->name) != NULL ||
        roster_by_name(&local->keys, entry->kind, entry->name) != NULL) {
        return CTL_OK;
    }
    if (id < ACCOUNTS_SYSTEM_IDS || id == AUTH_ID_NOBODY ||
        roster_by_id(roster, entry->kind, id) != NULL ||
        roster_by_id(&local->keys, entry->kind, id) != NULL) {
        (void)ctl_fail(local->ctl, "warning: in the cluster, %s will not mean this machine's id %u",
                       entry->name, id);
    } else {
        roster_set(roster, entry->kind, entry->name, &entry->ids);
    }
    return CTL_OK;
}

enum ctl_exit enrol_adopt_local(const struct ctl *ctl, enum roster_kind kind, const char *name)
{
    struct local_account local = {.ctl = ctl, .entry.kind = kind};
    const struct group *group = kind == ROSTER_GROUP ? getgrnam(name) : NULL;
    if (group != NULL) {
        local.entry.ids = (struct auth_ids){.has_uid = true, .uid = group->gr_gid};
    } else if (kind == ROSTER_GROUP || !accounts_find_local(name, &local.entry.ids)) {
        return CTL_OK;
    }
    enum ctl_exit result = CTL_OK;
    /* Otherwise the change that follows is refused, and says why. */
    if (auth_name_is_valid(name) && strcmp(name, AUTH_GROUP_ADMIN) != 0 &&
        connect_is_enrolled(ctl) && cluster_names_of_keys(ctl->fs, &local.keys) == GFS_OK) {
        COPY_TEXT(local.entry.name, name);
        result = cluster_names_edit(ctl, add_local, &local);
    }
    roster_release(&local.keys);
    return result;
}
