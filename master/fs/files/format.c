#include "format.h"

#include <assert.h>

#include "master/fs/inodes/internal.h"

uint32_t ns_format_number(const struct namespace *ns)
{
    return ns->format;
}

bool ns_upgrade_is_finished(const struct namespace *ns)
{
    return ns->format == RECORD_FORMAT;
}

bool ns_format_allows(const struct namespace *ns, uint32_t format)
{
    return format <= RECORD_FORMAT_LINKS || format <= ns->format || format <= ns->allowed_format;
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
    for (uint32_t raised = 0; raised <= format; raised++) {
        ns->readers[raised].count = 0;
    }
    record_put_super(ns, changes);
}

const struct ns_readers *ns_format_readers(const struct namespace *ns, uint32_t format)
{
    return &ns->readers[format];
}

enum gfs_err ns_format_set_readers(struct namespace *ns, uint32_t format,
                                   const struct ns_readers *readers, struct changes *changes)
{
    assert(readers->count <= NS_READERS_MAX && ns->inode_ids.limit != 0);
    enum gfs_err err = changes_reserve(changes, RECORD_SUPER_MAX_BYTES);
    if (err == GFS_OK) {
        ns->readers[format] = *readers;
        record_put_super(ns, changes);
    }
    return err;
}
