/* reserved: names that have a meaning to archives. */
#ifndef GFSCTL_ARCHIVE_RESERVED_H
#define GFSCTL_ARCHIVE_RESERVED_H

#define ARCHIVE_S3_XATTRS "system.s3."   /* begins the settings of buckets */
#define ARCHIVE_DIR       ".gfs-archive" /* in a local archive */
#define ARCHIVE_CURRENT   "current"      /* the archive beside its dated copies */
#define ARCHIVE_DATED     "dated"        /* in ARCHIVE_DIR: a copy that keeps an earlier state */

#endif
