#include "format.h"

#include <assert.h>

#include "record.h"

uint32_t ns_format_number(const struct namespace *ns)
{
    return ns->format;
}

bool ns_upgrade_is_finished(const struct namespace *ns)
{
    return ns->format == RECORD_FORMAT || ns->allowed_format >= RECORD_FORMAT;
}

enum gfs_err ns_format_reserve(struct changes *changes)
{
    return changes_hold(changes, RECORD_SUPER_MAX_BYTES);
}

void ns_format_raise(struct namespace *ns, uint32_t format, struct changes *changes)
{
    assert(ns->format < format && format <= RECORD_FORMAT && ns->inode_ids.limit != 0);
    changes_unhold(changes, RECORD_SUPER_MAX_BYTES);
    ns->format = format;
    ns->readers.count = 0;
    if (format >= RECORD_FORMAT_CODING) {
        ns->coding_readers.count = 0;
    }
    record_put_super(ns, changes);
}

const struct ns_readers *ns_format_readers(const struct namespace *ns, uint32_t format)
{
    return format == RECORD_FORMAT_CODING ? &ns->coding_readers : &ns->readers;
}

enum gfs_err ns_format_set_readers(struct namespace *ns, uint32_t format,
                                   const struct ns_readers *readers, struct changes *changes)
{
    assert(readers->count <= NS_READERS_MAX && ns->inode_ids.limit != 0);
    enum gfs_err err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES);
    if (err == GFS_OK) {
        *(format == RECORD_FORMAT_CODING ? &ns->coding_readers : &ns->readers) = *readers;
        record_put_super(ns, changes);
    }
    return err;
}
