/* version_record: the record that gives a file its identity as an object. Part of tree.h. Layer 5.
 */
#ifndef MASTER_VERSION_RECORD_H
#define MASTER_VERSION_RECORD_H

#include "common/objects/objects.h"
#include "master/fs/inodes/inodes.h"

/* The caller frees it. NULL: the file has none. */
Gfs__S3ObjectRecord *ns_object_record(const struct namespace *ns, const struct inode *file);
struct object_identity ns_identify(const struct namespace *ns, const struct inode *file);
/* As if the file had this record. */
struct object_identity ns_identify_with(const struct inode *file, struct ns_bytes record);
/* Whether its record has an ETag, even one that is not valid at present. */
bool ns_has_etag(const struct namespace *ns, const struct inode *file);
/* Replaces the record of a saved file, which had this number, by one that gives any copy the same
 * identity. Returns its memory, to be freed; NULL: there is none. */
uint8_t *ns_identity_of_copy(const struct inode *file, uint64_t id, struct ns_bytes *inout_record);
/* Packs a record that tells the file's version id and nothing else: its ETag is the derived one. */
#define NS_ID_RECORD_BYTES (OBJECT_ETAG_BYTES + 64)
size_t ns_pack_id_record(const struct namespace *ns, const struct inode *file,
                         uint8_t ret_record[NS_ID_RECORD_BYTES]);

/* These fail as ns_setattr. See object_record_fix and object_record_outdate. */
enum gfs_err ns_identity_fix(struct namespace *ns, struct inode *file,
                             const struct object_identity *identity, int64_t now_ms,
                             struct changes *changes) GFS_MUST_CHECK;
/* As ns_identity_outdate, but only from the file's next commit on. REQUIRES: it is archived. */
enum gfs_err ns_identity_outdate_later(struct namespace *ns, struct inode *file, uint64_t stamp,
                                       int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;
enum gfs_err ns_identity_outdate(struct namespace *ns, struct inode *file, uint64_t stamp,
                                 int64_t now_ms, struct changes *changes) GFS_MUST_CHECK;

#endif
