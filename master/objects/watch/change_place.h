/*
 * change_place: the path of an event, and who may see it. Layer 5.
 *
 * An event keeps the permissions of the directories that not everybody could list. A reader gets it
 * if these and today's permissions both allow that. Where the reader's view changes without events
 * for the files, it gets an incomplete event for their directory.
 */
#ifndef MASTER_CHANGE_PLACE_H
#define MASTER_CHANGE_PLACE_H

#include "master/fs/tree/tree.h"
#include "watch.pb-c.h"

#define CHANGE_RESTRICTIONS_MAX 16U /* only administrators get an event with as many */

struct change_restriction {
    Gfs__ChangeRestriction msg;
    uint64_t acl[ACL_ENTRIES_MAX];
};

struct change_place {
    char path[GFS_PATH_MAX_BYTES + 1];
    struct change_position {
        uint32_t path_bytes;
        uint32_t restriction_count;
        uint32_t last_restricted_bytes;
        uint64_t directory;
        bool is_cut; /* the path is too long, so this is a directory above */
    } at;
    struct change_restriction restrictions[CHANGE_RESTRICTIONS_MAX];
    Gfs__ChangeRestriction *list[CHANGE_RESTRICTIONS_MAX];
};

struct change_reader {
    const struct namespace *ns;
    const struct ns_user *user;
    const struct inode *top; /* the directory that it watches */
    char *path;
    bool sees_past_etags; /* of contents that have changed or gone since, as S3 clients expect */
    size_t path_bytes;    /* 0 for the root */
};

/* Whether the entry is reachable, has the policy, and is not a part of a bucket's own storage. */
bool change_is_watched(const struct namespace *ns, const struct dentry *dentry);
bool change_is_parent_watched(const struct namespace *ns, const struct dentry *dentry);
/* Whether it is a directory whose name has events, whatever its own policy. */
bool change_is_name_watched(const struct namespace *ns, const struct dentry *dentry);
/* Whether the name is the gateway's own directory in a bucket. */
bool change_is_bucket_storage(const struct namespace *ns, const struct inode *dir,
                              struct path_name name);
/* Whether it is a directory at or below which a policy may turn events on. */
bool change_is_above_watched(const struct namespace *ns, const struct dentry *dentry);
/* For the contents of a directory in the tree `top`, whose parent is or was watched: the directory
 * that denies them events. NULL: they are watched. */
const struct inode *change_unwatched_by(const struct namespace *ns, const struct inode *dir,
                                        uint64_t top);
#define CHANGE_NAMES_SEARCHED_MAX 65000U /* of one inode */
/* Iterates over the inode's watched names. *inout_at starts at 0. */
const struct dentry *change_next_name(const struct namespace *ns, const struct inode *inode,
                                      uint32_t *inout_at);
/* Whether an event about the inode's data or attributes may have a reader. */
bool change_has_watched_name(const struct namespace *ns, const struct inode *inode);
/* Whether keys lead past a directory on the path, because it has an escaped twin. */
bool change_is_hidden(const struct namespace *ns, const char *path);
/* Whether the last name of the path is the escaped one of a key. */
bool change_is_escaped(const char *path);
/* The directory with entries that a directory at this path hides from keys; NULL: there is none. */
const struct inode *change_find_hidden(const struct namespace *ns, const char *path,
                                       char ret_path[GFS_PATH_MAX_BYTES + 1]);
/* The regular file beside that path with the other name of the same key; NULL: there is none. */
const struct inode *change_find_twin(const struct namespace *ns, const char *path,
                                     char ret_path[GFS_PATH_MAX_BYTES + 1]);
void change_restriction_init(struct change_restriction *ret_restriction,
                             const struct ns_owner *owner, uint32_t mode);
bool change_restriction_is(const struct change_restriction *restriction,
                           const struct ns_owner *owner, uint32_t mode);
void change_place_init(struct change_place *ret_place, const struct namespace *ns,
                       const struct dentry *dentry);
/* Goes from `dir` to a name in it. A NULL dir does not exist. To go back, restore place->at. */
void change_place_enter(struct change_place *place, const struct namespace *ns,
                        const struct inode *dir, struct path_name name);
/* The event borrows from the place. */
void change_place_fill(struct change_place *place, Gfs__ChangeEvent *inout_event);
/* Whether the user could then have found the name by listing, from a directory with a path that
 * long. */
bool change_was_visible(const Gfs__ChangeEvent *event, const struct ns_user *user,
                        size_t top_bytes);
/* Whether the event has metadata, and the user could then read its file. */
bool change_could_read(const Gfs__ChangeEvent *event, const struct ns_user *user);
/* Turns an event that is below the reader's directory, or reaches it from above, into the one that
 * the reader gets. False: it gets none. The result may borrow the reader's path. */
bool change_show(const struct change_reader *reader, Gfs__ChangeEvent *inout_event);
/* Goes from at->dir to the key. What lies in a missing directory is only for the bucket's owner. */
void change_place_enter_key(struct change_place *place, const struct namespace *ns,
                            const struct ns_resolved *at);
bool change_place_is(const struct change_place *one, const struct change_place *other);
/* Also true for a file's escaped name, which it gets when a directory needs its plain one. */
bool change_place_has_key(const struct change_place *one, const struct change_place *other);
/* The event is to say only that something below the directory has changed. */
void change_make_incomplete(Gfs__ChangeEvent *inout_event, char *path, const struct inode *dir);
/* It differs once the reader's path leads elsewhere, or its groups have changed. Never 0. */
uint64_t change_view(const struct change_reader *reader);

#endif
