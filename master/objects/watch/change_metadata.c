#include "change_metadata.h"

#include <strings.h>

#include "master/fs/inodes/internal.h"

/* mc mirror --active-active marks its copies with it, and ignores the events that have it. */
#define MIRROR_MARK "x-amz-meta-mm-source-mtime"

void change_metadata_add(struct change_metadata *storage, const struct namespace *ns,
                         Gfs__ChangeEvent *inout_event)
{
    const struct inode *file = inout_event->etag[0] != '\0' && !inout_event->is_side_effect
                                   ? inode_find(ns, inout_event->inode)
                                   : NULL;
    Gfs__S3ObjectRecord *record = file != NULL ? ns_object_record(ns, file) : NULL;
    if (record == NULL) {
        return;
    }
    Gfs__S3ObjectRecord kept = GFS__S3_OBJECT_RECORD__INIT;
    kept.headers = record->headers;
    kept.n_headers = record->n_headers;
    for (size_t i = kept.n_headers; i-- > 0 && inout_event->request_id[0] == '\0';) {
        Gfs__S3Field *header = kept.headers[i];
        if (strcasecmp(header->name, MIRROR_MARK) == 0) { /* this change is not from S3 */
            kept.headers[i] = kept.headers[--kept.n_headers];
            kept.headers[kept.n_headers] = header;
        }
    }
    kept.tags = record->tags; /* a policy may depend on them */
    kept.n_tags = record->n_tags;
    if (kept.n_headers > 0 && record->encryption == NULL &&
        gfs__s3_object_record__get_packed_size(&kept) <= sizeof(storage->record)) {
        gfs__change_metadata__init(&storage->msg);
        storage->msg.record.data = storage->record;
        storage->msg.record.len = gfs__s3_object_record__pack(&kept, storage->record);
        change_restriction_init(&storage->permissions, inode_owner(ns, file), file->mode);
        storage->msg.permissions = &storage->permissions.msg;
        inout_event->metadata = &storage->msg;
    }
    gfs__s3_object_record__free_unpacked(record, NULL);
}

bool change_metadata_is_for_owner(const struct namespace *ns, const Gfs__ChangeEvent *event,
                                  size_t bucket_bytes)
{
    struct inode *bucket = NULL;
    if (event->metadata == NULL || ns_lookup(ns, event->path, bucket_bytes, &bucket) != GFS_OK) {
        return false;
    }
    const struct ns_owner *owner = inode_owner(ns, bucket);
    const struct auth_ids ids = {.has_uid = true,
                                 .uid = owner->uid,
                                 .gid_count = 1,
                                 .gids = {owner->gid}};
    const struct ns_user user = {&ids};
    struct ns_resolved at;
    ns_resolve(ns, event->path, strlen(event->path), &at);
    if (at.err != GFS_OK || at.inode->id != event->inode || !change_could_read(event, &user)) {
        return false;
    }
    const struct inode *dir = at.dir;
    while (dir != NULL && dir != bucket && ns_may_search(ns, &user, dir)) {
        dir = inode_parent(ns, dir);
    }
    return dir == bucket;
}
