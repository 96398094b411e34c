#include "accounts.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/admin/admin.h"
#include "client/lib/ca/ca.h"
#include "common/process/process.h"
#include "gfs_tenant.h"
#include "recovery.h"

#define NAMES_AT_ONCE    1000U
#define ACCOUNTS_AT_ONCE 100U

static void add_limit(void *arg, const struct gfs_tenant_load *load)
{
    Gfs__ArchiveAccounts *accounts = arg;
    Gfs__ArchiveRateLimit limit = GFS__ARCHIVE_RATE_LIMIT__INIT;
    limit.kind = load->kind;
    limit.name = (char *)load->name;
    limit.requests_per_s = load->limit_requests_per_s;
    limit.bytes_per_s = load->limit_bytes_per_s;
    MEMORY_APPEND(accounts->limits, accounts->n_limits, entry_clone(&limit));
}

/* NULL: it failed. */
static Gfs__ArchiveAccounts *fetch(const struct ctl *ctl, bool with_limits)
{
    Gfs__ArchiveAccounts *accounts =
        entry_clone(&(Gfs__ArchiveAccounts)GFS__ARCHIVE_ACCOUNTS__INIT);
    enum gfs_err err = ca_list(ctl->fs, GFS_MSG_CA_NAMES, &accounts->roster);
    if (err == GFS_OK || err == GFS_ERR_UNSUPPORTED) {
        err = with_limits ? gfs_tenants(ctl->fs, true, add_limit, accounts) : GFS_OK;
    }
    if (!data_check(ctl, err)) {
        entry_free(accounts);
        return NULL;
    }
    return accounts;
}

static bool is_whole(const struct run *run)
{
    return strcmp(run->target.path, "/") == 0 &&
           (run->round == NULL || strcmp(run->source.path, "/") == 0);
}

/* Before format 5, a standby's masters may take every record for a whole one. A primary of
 * release 0.5.0 lists them only for /. */
static bool fetch_teams(const struct run *run)
{
    const struct ctl *ctl = run->source.ctl;
    uint32_t format = 0;
    enum gfs_err err = GFS_OK;
    if (run->round != NULL &&
        !data_check(run->ctl, gfs_metadata_format(run->target.ctl->fs, &format))) {
        return false;
    }
    if (format >= ACCOUNTS_RESTRICTIONS_FORMAT) {
        err = account_list_for_standby(ctl->fs, is_whole(run), &run->accounts->teams);
    } else if (run->round == NULL || is_whole(run)) {
        err = account_list(ctl->fs, 0, &run->accounts->teams);
    }
    return err == GFS_ERR_UNSUPPORTED ||
           (err == GFS_ERR_ACCESS && run->round != NULL && !is_whole(run)) || data_check(ctl, err);
}

bool accounts_load(struct run *run, bool with_teams)
{
    const struct tree *source = &run->source;
    bool has_limits = run->round != NULL ? is_whole(run) : strcmp(source->path, "/") == 0;
    if (source->head == NULL && (has_limits || (run->round != NULL && with_teams))) {
        run->accounts = fetch(source->ctl, has_limits);
        return run->accounts != NULL && (!with_teams || fetch_teams(run));
    }
    if (source->head != NULL && source->head->accounts != NULL && *source->inside == '\0') {
        run->accounts = entry_clone(source->head->accounts);
    }
    return true;
}

/* ---- names ---- */

/* Each cluster numbers these from the same id, and the target's take the place of the source's. */
static bool is_machine_admin(const Gfs__CaName *name)
{
    return *name->name != '\0' && strncmp(name->name + 1, "admin@", strlen("admin@")) == 0;
}

static int compare_name(const void *name, const void *element)
{
    return strcmp(name, (*(Gfs__CaName *const *)element)->name);
}

/* NULL: the target lacks the name, or has another id for it. */
static const Gfs__CaName *find_name(const Gfs__CaStatus *had, const Gfs__CaName *name)
{
    Gfs__CaName **found = had->n_names > 0 ? bsearch(name->name, had->names, had->n_names,
                                                     sizeof(void *), compare_name)
                                           : NULL;
    return found != NULL && (*found)->id == name->id ? *found : NULL;
}

/* Credentials of the target carry its ids, so those never change. Without the accounts, a person
 * would lose the uid to the bare name. */
static bool is_new_name(const struct run *run, const Gfs__CaStatus *had, const Gfs__CaName *name)
{
    const struct ctl *ctl = run->target.ctl;
    const Gfs__CaName *same = find_name(had, name);
    if (same != NULL) { /* its groups carry policies */
        return run->round != NULL && is_whole(run) && !entry_equal(same, name);
    }
    bool has_teams = run->accounts != NULL && (is_whole(run) || run->accounts->teams != NULL);
    if (!has_teams && name->id >= ACCOUNT_NUMBER_FIRST) {
        return false;
    }
    for (size_t i = 0; *name->name != '\0' && i < had->n_names; i++) {
        const Gfs__CaName *other = had->names[i];
        if (strcmp(other->name, name->name) == 0 ||
            (*other->name == *name->name && other->id == name->id)) {
            if (is_machine_admin(name) && is_machine_admin(other)) {
                return false;
            }
            (void)ctl_fail(ctl, "warning: the %s %s (%u) is not copied: the target has %s (%u)",
                           *name->name == 'u' ? "user" : "group", name->name + 1, name->id,
                           other->name + 1, other->id);
            return false;
        }
    }
    return true;
}

static bool check_id(const struct run *run, const Gfs__CaStatus *had, const Gfs__CaName *name)
{
    if (run->round != NULL && find_name(had, name) != NULL) {
        return true; /* somebody has chosen the id since */
    }
    bool is_accepted = run->is_restore && ctl_has(run->ctl, CTL_OPTION_OVERWRITE);
    const char *remedy = is_accepted ? "check the owners"
                         : run->round == NULL
                             ? "add --force to accept that"
                             : "give one of them another, or pair again with --force";
    for (size_t i = 0; *name->name != '\0' && i < had->n_names; i++) {
        const Gfs__CaName *other = had->names[i];
        if (*other->name == *name->name && other->id == name->id &&
            strcmp(other->name, name->name) != 0 && !is_machine_admin(other)) {
            (void)ctl_fail(run->ctl,
                           "%s%s of the %s would get the files of %s, because both have the id "
                           "%u; %s",
                           is_accepted ? "warning: " : "", other->name + 1,
                           run->is_restore ? "target" : "standby", name->name + 1, name->id,
                           remedy);
            return is_accepted;
        }
    }
    return true;
}

static bool check_ids(const struct run *run, const Gfs__CaStatus *wanted, const Gfs__CaStatus *had)
{
    bool is_safe = true;
    for (size_t i = 0; is_safe && i < wanted->n_names; i++) {
        is_safe = check_id(run, had, wanted->names[i]);
    }
    return is_safe;
}

bool accounts_check_ids(const struct run *run)
{
    Gfs__CaStatus *wanted = NULL, *had = NULL;
    bool is_safe = data_check(run->ctl, ca_list(run->source.ctl->fs, GFS_MSG_CA_NAMES, &wanted)) &&
                   data_check(run->ctl, ca_list(run->target.ctl->fs, GFS_MSG_CA_NAMES, &had)) &&
                   check_ids(run, wanted, had);
    entry_free(wanted);
    entry_free(had);
    return is_safe;
}

static bool store_names(const struct run *run, const Gfs__CaStatus *wanted,
                        const Gfs__CaStatus *had)
{
    const struct ctl *ctl = run->target.ctl;
    if (had == NULL) {
        (void)ctl_fail(ctl, "warning: the names of users and groups are not copied: the target's "
                            "masters hold no CA");
        return true;
    }
    Gfs__CaName *names[NAMES_AT_ONCE];
    uint8_t id[GFS_UUID_BYTES];
    Gfs__CaSetNamesRequest msg = GFS__CA_SET_NAMES_REQUEST__INIT;
    msg.names = names;
    msg.names_version = had->names_version;
    msg.op_id = (ProtobufCBinaryData){sizeof id, id};
    for (size_t i = 0; i < wanted->n_names; msg.names_version++) {
        for (msg.n_names = 0; i < wanted->n_names && msg.n_names < NAMES_AT_ONCE; i++) {
            if (is_new_name(run, had, wanted->names[i])) {
                names[msg.n_names++] = wanted->names[i];
            }
        }
        uuid_make(id);
        if (msg.n_names > 0 &&
            !data_check(ctl, ca_call(ctl->fs, GFS_MSG_CA_SET_NAMES, &msg.base, NULL))) {
            return false;
        }
    }
    return true;
}

/* ---- the owners of restored files ---- */

/* A tree_visit_fn. The keys are a name's kind and its id. */
static void note_owners(void *ids, const char *path, const Gfs__ArchiveEntry *entry)
{
    (void)seen_before(ids, (uint32_t[]){'u', entry->attrs->uid}, sizeof(uint32_t[2]));
    (void)seen_before(ids, (uint32_t[]){'g', entry->attrs->gid}, sizeof(uint32_t[2]));
}

/* The names that own a file or an S3 key of the source, and their groups. The list borrows them
 * from `all`. */
static Gfs__CaStatus find_owners(struct run *run, const Gfs__CaStatus *all,
                                 const Gfs__AccessKeysReply *keys)
{
    Gfs__CaStatus owners = GFS__CA_STATUS__INIT;
    void *ids = NULL;
    (void)tree_walk(&run->source, note_owners, &ids); /* what it misses is not restored */
    for (size_t i = 0; keys != NULL && i < keys->n_keys; i++) {
        (void)seen_before(&ids, (uint32_t[]){'u', keys->keys[i]->uid}, sizeof(uint32_t[2]));
    }
    for (size_t i = all->n_names; i-- > 0;) { /* users come before groups in this direction */
        Gfs__CaName *name = all->names[i];
        const uint32_t key[] = {(uint32_t)*name->name, name->id};
        if (seen_find(ids, key, sizeof key) == NULL) {
            continue;
        }
        MEMORY_APPEND(owners.names, owners.n_names, name);
        for (size_t j = 0; j < name->n_gids; j++) {
            (void)seen_before(&ids, (uint32_t[]){'g', name->gids[j]}, sizeof key);
        }
    }
    tdestroy(ids, free);
    return owners;
}

bool accounts_claim_owners(struct run *run, const Gfs__AccessKeysReply *keys)
{
    const Gfs__ArchiveHead *head = run->source.head;
    const Gfs__ArchiveAccounts *all = head != NULL ? head->accounts : run->accounts;
    if (!run->is_restore || all == NULL || all->roster == NULL ||
        strstr(run->origin, run->target.cluster) != NULL) {
        return true;
    }
    Gfs__ArchiveAccounts *had = fetch(run->target.ctl, false);
    bool is_done = had != NULL;
    if (is_done && had->roster != NULL) {
        const Gfs__CaStatus owners = find_owners(run, all->roster, keys);
        bool copies_all = run->accounts != NULL && is_whole(run);
        is_done = check_ids(run, &owners, had->roster) &&
                  (run->is_dry || copies_all || store_names(run, &owners, had->roster));
        free(owners.names);
    }
    entry_free(had);
    return is_done;
}

/* ---- groups, named policies, providers and people ---- */

static bool store_teams(struct run *run, const Gfs__Accounts *all, bool only_checks)
{
    const struct ctl *ctl = run->target.ctl;
    Gfs__Accounts msg = GFS__ACCOUNTS__INIT, *refused = NULL;
    run->conflicts = run->conflicts != NULL ? run->conflicts : entry_clone(&msg);
    msg.only_restrictions = !is_whole(run);
    msg.only_checks = only_checks;
    msg.pair = run->round != NULL ? run->round->pair : 0;
    for (size_t at = 0; all != NULL && at < all->n_accounts;) {
        msg.accounts = all->accounts + at;
        msg.n_accounts = 0;
        for (size_t bytes = 0; at < all->n_accounts && msg.n_accounts < ACCOUNTS_AT_ONCE &&
                               bytes < GFS_MESSAGE_MAX_BYTES / 2;
             msg.n_accounts++) {
            bytes += gfs__account__get_packed_size(all->accounts[at++]);
        }
        if (!data_check(ctl, newer_ask(ctl->fs, GFS_MSG_ACCOUNTS_IMPORT, &msg.base, ACCOUNT_FEATURE,
                                       &refused))) {
            return false;
        }
        for (size_t i = 0; i < refused->n_accounts; i++) {
            const char *id = refused->accounts[i]->id;
            if (!only_checks) {
                (void)ctl_fail(
                    ctl,
                    "warning: the account %s is not copied: it conflicts with one of the target",
                    id + (*id != '\0'));
            }
            MEMORY_APPEND(run->conflicts->accounts, run->conflicts->n_accounts,
                          entry_clone(refused->accounts[i]));
        }
        entry_free(refused);
    }
    return true;
}

static int compare_id(const void *id, const void *element)
{
    return strcmp(id, (*(Gfs__Account *const *)element)->id);
}

/* A standby must also learn that a user has no record, or its own settings would stay unchecked.
 * The records of users come last, in order. */
static bool store_blanks(struct run *run, const Gfs__ArchiveAccounts *wanted, bool only_checks)
{
    const Gfs__Accounts *teams = wanted->teams;
    if (run->round == NULL || !is_whole(run) || wanted->roster == NULL || teams == NULL ||
        !teams->has_removed_keys) {
        return true;
    }
    size_t first = teams->n_accounts;
    while (first > 0 && teams->accounts[first - 1]->id[0] == ACCOUNT_USER) {
        first--;
    }
    Gfs__Accounts *blanks = entry_clone(&(Gfs__Accounts)GFS__ACCOUNTS__INIT);
    for (size_t i = 0; i < wanted->roster->n_names; i++) {
        Gfs__Account blank = GFS__ACCOUNT__INIT;
        blank.id = wanted->roster->names[i]->name;
        blank.number = wanted->roster->names[i]->id;
        if (*blank.id == ACCOUNT_USER &&
            (first == teams->n_accounts ||
             !bsearch(blank.id, teams->accounts + first, teams->n_accounts - first, sizeof(void *),
                      compare_id))) {
            MEMORY_APPEND(blanks->accounts, blanks->n_accounts, entry_clone(&blank));
        }
    }
    bool is_done = store_teams(run, blanks, only_checks);
    entry_free(blanks);
    return is_done;
}

/* A former standby may have been emptied for this pairing. Those removals would keep the keys out,
 * and delete them on the primary after a switch. */
static bool forget_removed_keys(struct run *run)
{
    const struct ctl *ctl = run->target.ctl;
    Gfs__Accounts *removed = NULL, earlier = GFS__ACCOUNTS__INIT;
    if (run->round == NULL || run->round->paired_ms == 0) {
        return true;
    }
    enum gfs_err err = account_list(ctl->fs, ACCOUNT_KEY, &removed);
    if (err != GFS_OK) {
        return err == GFS_ERR_UNSUPPORTED || data_check(ctl, err);
    }
    for (size_t i = 0; i < removed->n_accounts; i++) {
        Gfs__Account *note = removed->accounts[i];
        if (note->changed_ms < run->round->paired_ms &&
            paths_inside(note->document, run->target.path) != NULL) {
            note->is_removed = true;
            note->changed_ms++;
            MEMORY_APPEND(earlier.accounts, earlier.n_accounts, note);
        }
    }
    bool is_done = store_teams(run, &earlier, false);
    free(earlier.accounts);
    entry_free(removed);
    return is_done;
}

bool accounts_store(struct run *run)
{
    const Gfs__ArchiveAccounts *wanted = run->accounts;
    if (wanted == NULL) {
        return true;
    }
    if (run->round == NULL && !is_whole(run)) {
        if (wanted->roster != NULL || wanted->n_limits > 0) {
            (void)ctl_fail(run->ctl, "warning: accounts and rate limits are copied only to /");
        }
        return true;
    }
    Gfs__ArchiveAccounts *had = fetch(run->target.ctl, false);
    bool is_done = had != NULL &&
                   (wanted->roster == NULL || store_names(run, wanted->roster, had->roster)) &&
                   (had->roster == NULL ||
                    (forget_removed_keys(run) && store_teams(run, wanted->teams, false) &&
                     store_blanks(run, wanted, false)));
    run->has_shared_id = is_done && run->round != NULL && run->round->checks_ids &&
                         wanted->roster != NULL && had->roster != NULL &&
                         !check_ids(run, wanted->roster, had->roster);
    entry_free(had);
    return is_done;
}

/* Masters before format 5, where no record has removed keys, would import instead of checking. */
bool accounts_check_demotion(struct run *run)
{
    if (!accounts_load(run, true)) {
        return false;
    }
    const Gfs__Accounts *teams = run->accounts->teams;
    if (teams == NULL || !teams->has_removed_keys) {
        return true;
    }
    if (!store_teams(run, teams, true) || !store_blanks(run, run->accounts, true)) {
        return false;
    }
    char *list = NULL;
    for (size_t i = 0; i < run->conflicts->n_accounts; i++) {
        const char *id = run->conflicts->accounts[i]->id;
        char *longer = ctl_format("%s%sthe %s %s", i > 0 ? list : "", i > 0 ? ", " : "",
                                  account_noun((enum account_kind)id[0]), id + 1);
        free(list);
        list = longer;
    }
    if (list != NULL) {
        (void)ctl_fail(run->ctl,
                       "the other side lacks changes that may take access away, of %s; "
                       "repeat them there, or give them up with --force",
                       list);
    }
    free(list);
    return run->conflicts->n_accounts == 0;
}

bool accounts_cover(const struct run *run, const char *user)
{
    bool covers = run->accounts != NULL && is_whole(run);
    for (size_t i = 0; run->conflicts != NULL && i < run->conflicts->n_accounts; i++) {
        const char *id = run->conflicts->accounts[i]->id;
        covers &= *id == ACCOUNT_USER ? strcmp(id + 1, user) != 0
                                      : *id != ACCOUNT_GROUP && *id != ACCOUNT_POLICY;
    }
    return covers;
}

/* ---- rate limits ---- */

static bool has_limit(const Gfs__ArchiveAccounts *accounts, const Gfs__ArchiveRateLimit *limit)
{
    for (size_t i = 0; i < accounts->n_limits; i++) {
        const Gfs__ArchiveRateLimit *other = accounts->limits[i];
        if (other->kind == limit->kind && strcmp(other->name, limit->name) == 0) {
            return true;
        }
    }
    return false;
}

/* A key that was not copied needs no limit. */
static bool set_limit(const struct ctl *ctl, const Gfs__ArchiveRateLimit *limit, bool is_on)
{
    enum gfs_err err =
        gfs_rate_limit_set(ctl->fs, (enum gfs_tenant_kind)limit->kind, limit->name,
                           is_on ? limit->requests_per_s : 0, is_on ? limit->bytes_per_s : 0);
    return err == GFS_ERR_NOT_FOUND || data_check(ctl, err);
}

bool accounts_store_limits(const struct run *run, bool removes)
{
    const struct ctl *ctl = run->target.ctl;
    const Gfs__ArchiveAccounts *wanted = run->accounts;
    if (wanted == NULL || !is_whole(run)) {
        return true;
    }
    Gfs__ArchiveAccounts *had = fetch(ctl, true);
    bool is_done = had != NULL;
    for (size_t i = 0; is_done && removes && i < had->n_limits; i++) {
        is_done = has_limit(wanted, had->limits[i]) || set_limit(ctl, had->limits[i], false);
    }
    for (size_t i = 0; is_done && i < wanted->n_limits; i++) {
        bool stays = recovery_keeps_target(run) && has_limit(had, wanted->limits[i]);
        is_done = stays || set_limit(ctl, wanted->limits[i], true);
    }
    entry_free(had);
    return is_done;
}
