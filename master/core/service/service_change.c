/* What every change passes: the modules that react to it, and the way into the journal. */
#include "service_core.h"
#include "service_op.h"

enum gfs_err request_check(struct service *service, const struct request *request,
                           char ret_detail[RPC_DETAIL_MAX_BYTES])
{
    ret_detail[0] = '\0';
    enum gfs_err err = GFS_OK;
    FOR_MODULES_WITH (check) {
        err = err == GFS_OK ? module->check(service, request, ret_detail) : err;
    }
    return err;
}

enum gfs_err service_before_change(struct service *service, const struct inode *inode)
{
    enum gfs_err err = GFS_OK;
    FOR_MODULES_WITH (before_change) {
        err = err == GFS_OK ? module->before_change(service, inode) : err;
    }
    return err;
}

enum gfs_err service_before_name_change(struct service *service, const struct ns_resolved *at)
{
    enum gfs_err err = GFS_OK;
    FOR_MODULES_WITH (before_name_change) {
        err = err == GFS_OK ? module->before_name_change(service, at) : err;
    }
    return err;
}

enum gfs_err service_before_key_change(struct service *service, const struct ns_resolved *at)
{
    /* The directory comes with those above it, which may be pruned. */
    const struct inode *changed[] = {at->dir, at->aside,
                                     ns_key_shadowed_file(service->parts.ns, at)};
    enum gfs_err err = GFS_OK;
    for (size_t i = 0; err == GFS_OK && i < sizeof(changed) / sizeof(changed[0]); i++) {
        err = changed[i] != NULL ? service_before_change(service, changed[i]) : GFS_OK;
    }
    return err;
}

void service_name_added(struct service *service, const struct ns_resolved *before)
{
    FOR_MODULES_WITH (name_added) {
        module->name_added(service, before);
    }
}

size_t service_added_inodes(const struct service *service, const struct ns_resolved *before,
                            struct inode *ret_inodes[2])
{
    size_t count = 0;
    if (!ns_resolved_has_name(before)) {
        return 0;
    }
    if (before->aside != NULL) {
        ret_inodes[count++] = before->aside;
    }
    ret_inodes[count] = ns_resolved_now(service->parts.ns, before);
    return count + (ret_inodes[count] != NULL);
}

bool service_is_copying(const struct service *service)
{
    FOR_MODULES_WITH (is_copying) {
        if (module->is_copying(service)) {
            return true;
        }
    }
    return false;
}

bool service_uses_chunk(const struct service *service, uint64_t handle)
{
    FOR_MODULES_WITH (uses_chunk) {
        if (module->uses_chunk(service, handle)) {
            return true;
        }
    }
    return false;
}

void service_chunk_event(struct service *service, struct chunk_event event)
{
    FOR_MODULES_WITH (chunk_event) {
        module->chunk_event(service, &event);
    }
}

void service_save_as(struct service *service, struct changes *changes, enum service_saving how,
                     struct journal_wait *wait)
{
    struct journal *journal = service->parts.journal;
    FOR_MODULES_WITH (saving) {
        module->saving(service, changes);
    }
    switch (how) {
    case SAVE_NOW:
        journal_append(journal, changes, wait);
        break;
    case SAVE_ASIDE:
        journal_append_aside(journal, changes, wait);
        break;
    case SAVE_LAZILY:
        journal_append_lazily(journal, changes, wait);
        break;
    }
}

void service_save(struct service *service)
{
    service_save_as(service, &service->changes, SAVE_NOW, NULL);
}

void service_save_if_changed(struct service *service)
{
    if (!changes_empty(&service->changes)) {
        service_save(service);
    }
}

void service_end_change(struct service *service)
{
    service_save_if_changed(service);
    changes_clear(&service->changes);
}
