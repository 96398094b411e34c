/* key_table: the records of all access keys, in memory and sorted by id. Layer 6. */
#ifndef MASTER_SERVICE_KEY_TABLE_H
#define MASTER_SERVICE_KEY_TABLE_H

#include "ca.pb-c.h"
#include "master/core/service/core.h"
#include "store.pb-c.h"

#define KEY_TABLE_MAX 10000U

struct access_key {
    char *id;
    Gfs__AccessKeyRecord *record;
};

struct service_access_keys {
    struct access_key *list;
    size_t count;
    size_t capacity;
    uint64_t change_count;
    size_t tag_policy_count; /* keys whose policy depends on the tags of objects */
    /* Keeps the ids of a key from being given to a new user. The CA's module sets it. */
    enum gfs_err (*reserve_ids)(struct op *op, const Gfs__AccessKeyRecord *record);
    /* The ids of the user's newest token; NULL: none. Likewise. */
    const Gfs__CaName *(*find_name)(const struct service *service, const char *user);
    /* The last gateway of an older release that fetched a key, and when; "": none. */
    char older_gateway[ADDR_TEXT_MAX_BYTES];
    uint64_t older_gateway_ms;
    size_t next_revoked; /* the index for auth_revoked_user */
};

struct limit_use service_access_keys_use(const struct service *service);

/* Removes the keys of a revoked user that were made until then, and fills service_changes. */
enum gfs_err key_table_revoke(struct service *service, const char *user,
                              int64_t until_ms) GFS_MUST_CHECK;

/* The index of the first key whose id is above this one. */
size_t key_table_after(const struct service *service, const char *id);
/* NULL: there is none. Valid until the next change. */
const struct access_key *key_table_find(const struct service *service, const char *id);
/* Adds or replaces a copy of the key, and fills service_changes. */
enum gfs_err key_table_put(struct service *service, const struct access_key *key) GFS_MUST_CHECK;
#define KEY_BY_ID   1U /* the name is not that of a user */
#define KEY_AS_COPY 2U /* it only follows another cluster, so the key may come back */
/* Removes the keys of that user, and fills service_changes. */
enum gfs_err key_table_remove(struct service *service, const char *name,
                              unsigned flags) GFS_MUST_CHECK;
/* Whether removals are recorded with the accounts, so that no copy brings a key back. */
bool key_table_notes_removals(const struct service *service);
enum gfs_err key_table_note(struct service *service, const struct access_key *key,
                            bool is_gone) GFS_MUST_CHECK;
size_t key_table_count_of_user(const struct service *service, const char *user);
/* What is wrong with the user, directory or scope; NULL: nothing. */
const char *key_table_check(const Gfs__AccessKeyRecord *record);

#endif
