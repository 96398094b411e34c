/*
 * roster: the names of a cluster's users and groups, with their numbers. The authority keeps it as
 * DIR/names; it holds no secrets, and is copied to clients that want to use names. Masters that
 * hold the CA keep it instead (cluster_names.h). Lines:
 *
 *   user NAME UID GID,GID|-
 *   group NAME GID
 */
#ifndef GFSCTL_ROSTER_H
#define GFSCTL_ROSTER_H

#include <stdbool.h>
#include <stddef.h>

#include "common/auth/auth.h"

#define ROSTER_GIDS_TEXT_BYTES (AUTH_GIDS_MAX * 11 + 1)

enum roster_kind { ROSTER_USER, ROSTER_GROUP };

struct roster_entry {
    enum roster_kind kind;
    char name[AUTH_NAME_BYTES];
    struct auth_ids ids; /* a group's number is in uid */
    bool is_changed;     /* by roster_set */
};

/* Zeroed: empty. */
struct roster {
    struct roster_entry *entries;
    size_t count;
};

/* A file that is not there is an empty one, unless it is needed. */
bool roster_read(const char *path, bool is_needed, struct roster *ret_roster,
                 char ret_detail[AUTH_DETAIL_BYTES]);
/* False: see errno. */
bool roster_write(const struct roster *roster, const char *path);
void roster_release(struct roster *roster);

/* NULL: there is none. Valid until the next roster_set. */
const struct roster_entry *roster_by_name(const struct roster *roster, enum roster_kind kind,
                                          const char *name);
const struct roster_entry *roster_by_id(const struct roster *roster, enum roster_kind kind,
                                        uint32_t id);
/* For the caller to fill. */
struct roster_entry *roster_append(struct roster *roster);
/* Adds the name, or gives it other numbers. */
void roster_set(struct roster *roster, enum roster_kind kind, const char *name,
                const struct auth_ids *ids);

/* "N,N", or "-". */
void roster_gids_text(const struct auth_ids *ids, char ret_text[ROSTER_GIDS_TEXT_BYTES]);

#endif
