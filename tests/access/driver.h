/*
 * The cores that decide about access, for two clusters in one process. main.c describes the
 * commands. The driver replaces the shells around the cores: the journal, the table of S3 keys, the
 * certificates, and the copying by replication and recovery.
 */
#ifndef TESTS_ACCESS_DRIVER_H
#define TESTS_ACCESS_DRIVER_H

#include "master/cluster/signin/signin.h"

#define DRIVER_WAYS_MAX 256U

enum way_kind { WAY_NONE, WAY_CREDENTIAL, WAY_LOGIN, WAY_KEY, WAY_SESSION, WAY_WEB, WAY_MOUNT };

/* What a client holds. */
struct way {
    enum way_kind kind;
    char id[41], user[AUTH_NAME_BYTES];
    struct auth_ids ids;
    uint64_t epoch;               /* of a session */
    uint64_t sign_in;             /* of a login or session */
    uint8_t salt[GFS_UUID_BYTES]; /* of a web session */
    int64_t until_s;              /* of these three */
    Gfs__AccessKeyRecord record;  /* of a key */
    const struct way *key;        /* of a session */
};

struct cluster {
    struct accounts accounts;
    struct ca ca;
    struct changes journal; /* all changes so far */
    bool has_key[DRIVER_WAYS_MAX];
    size_t backup_bytes; /* of the journal */
    uint32_t backup_count;
    bool backup_has_key[DRIVER_WAYS_MAX];
};

struct world {
    struct cluster clusters[2];
    struct way ways[DRIVER_WAYS_MAX]; /* by the number that the history gives */
    size_t primary;
    bool was_switched;
    int64_t now_s;
    unsigned seed;
    char detail[AUTH_DETAIL_BYTES];
};

extern struct world world;

/* ---- cluster.c ---- */
/* Empties the world. */
void cluster_reset_all(unsigned seed, int64_t now_s);
struct signin_step cluster_step(struct cluster *cluster);
void cluster_remove_key(struct cluster *cluster, size_t number);
/* As a new leader does. */
void cluster_reload(struct cluster *cluster);
void cluster_back_up(struct cluster *cluster);
void cluster_restore(struct cluster *cluster);
/* One round of replication. */
void cluster_follow(struct cluster *standby, struct cluster *primary);

/* ---- ways.c ---- */
/* These fill in a way that has its id and user. `groups` and `policies` are lists with commas. */
enum gfs_err ways_issue(struct cluster *cluster, struct way *way, char *groups);
enum gfs_err ways_add_key(struct cluster *cluster, struct way *way);
enum gfs_err ways_sign_in(struct cluster *cluster, struct way *way, enum way_kind kind,
                          const char *provider, int64_t issued_s, const char *groups,
                          const char *policies);
enum gfs_err ways_add_session(struct cluster *cluster, struct way *way, const struct way *key);
void ways_add_caller(struct cluster *cluster, struct way *way, char *groups);
enum gfs_err ways_revoke(struct cluster *cluster, const char *user);
/* Both print a word for each identity that is not refused: its groups, a slash, its policies. */
void ways_print(struct cluster *cluster, const struct way *way);
void ways_print_user(struct cluster *cluster, const char *user);

#endif
