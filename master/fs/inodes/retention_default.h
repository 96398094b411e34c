/*
 * retention_default: the retention that a directory gives to new files, and which files are due to
 * get it. Layer 5, pure; for the namespace's own files. See retention.h.
 */
#ifndef MASTER_RETENTION_DEFAULT_H
#define MASTER_RETENTION_DEFAULT_H

#include "gfs_inode.h"
#include "inode.h"

#define RETENTION_DAY_MS       (86400 * 1000LL)
#define RETENTION_DAYS_OF_YEAR 365

struct retention_default {
    const struct inode *from; /* the directory that sets it; NULL: there is none */
    enum gfs_retention_mode mode;
    int64_t period_ms;
};

/* What applies in one directory. */
struct retention_rules {
    struct retention_default policy; /* retain_s */
    struct retention_default of_bucket;
    const struct inode *bucket; /* the outermost directory with object lock; NULL: none */
    bool is_private;            /* in the gateway's directory for versions and uploads */
};

/* Whether the file is also linked where no retention applies. Protecting it would freeze that
 * directory, whose owner has not asked for it. So such a file does not become due, but one that is
 * due stays so, whatever names it gets. */
bool retention_has_outside_name(const struct namespace *ns, const struct inode *file);
/* `dir` may be NULL. */
struct retention_rules retention_rules_of(const struct namespace *ns, const struct inode *dir);
/* Those of the first of the file's names that is below a default. */
struct retention_rules retention_rules_of_file(const struct namespace *ns,
                                               const struct inode *file);
/* Whether a new file there gets a retention. */
bool retention_applies(const struct retention_rules *rules);

/* The callers of these four write the inode's record afterwards. */
void retention_set_due(struct namespace *ns, struct inode *inode, bool is_due);
/* The file's data has changed. */
void retention_note_write(struct namespace *ns, struct inode *file);
/* The inode is about to move from `from` (NULL: nowhere) to `dir`. */
void retention_note_name(struct namespace *ns, struct inode *inode, const struct inode *from,
                         const struct inode *dir);
/* The file is about to get a further name in `dir`. */
void retention_note_link(struct namespace *ns, struct inode *file, const struct inode *dir);

/* Whether it is .s3/uploads of a directory that a gateway has recorded as a bucket. */
bool retention_is_uploads_area(const struct namespace *ns, const struct inode *dir);

#endif
