/* What must hold before a file's data is read or changed. */
#include <stdio.h>

#include "lease_module.h"
#include "master/fs/retention/retention_module.h"

static const char *format_name(enum ns_file_format format)
{
    switch (format) {
    case NS_FORMAT_LINK:
        return "symbolic link";
    case NS_FORMAT_FIFO:
        return "FIFO";
    case NS_FORMAT_SOCKET:
        return "socket";
    default:
        return "device node";
    }
}

enum gfs_err service_check_data(struct op *op, const struct inode *inode, bool to_write)
{
    enum gfs_err err = ns_check_data(op->ns, inode, to_write);
    if (err != GFS_OK) {
        op_set_detail(op, "it is a %s, and has no data to %s", format_name(ns_file_format(inode)),
                      to_write ? "write" : "read");
    }
    return err;
}

/* A journal entry of its own: it comes first, whatever becomes of the request. */
static enum gfs_err drop_privileges(struct service *service, struct inode *inode)
{
    struct ns_draft draft;
    struct changes changes;
    changes_init(&changes);
    ns_draft_init(&draft, service_ns(service), inode, &(struct ns_setattr_args){0});
    enum gfs_err err = ns_draft_drop_privileges(&draft);
    if (err == GFS_OK) {
        err = service_before_change(service, inode);
    }
    if (err == GFS_OK) {
        err = ns_setattr(service_ns(service), inode, &draft.args, service_wall_ms(), &changes);
    }
    if (err == GFS_OK) {
        service_save_as(service, &changes, SAVE_NOW, NULL);
    }
    changes_release(&changes);
    ns_draft_release(&draft);
    return err;
}

enum gfs_err service_begin_write(struct op *op, struct inode *inode)
{
    const struct ns_user user = service_user(op->request);
    enum gfs_err err = service_check_data(op, inode, true);
    if (err == GFS_OK) {
        err = service_check_write(op->service, inode, op->detail);
    }
    if (err == GFS_OK && ns_write_drops_privileges(op->ns, &user, inode)) {
        err = drop_privileges(op->service, inode);
    }
    return err;
}
