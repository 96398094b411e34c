/*
 * After a request: a key that has lost its file gets a delete marker, and a file that has got a key
 * becomes its newest version. If these fail, the next change of the key makes up for them.
 */
#include "versions_impl.h"

static void order_arrival(struct service *service, uint64_t id, uint64_t change_before,
                          bool is_renamed)
{
    struct namespace *ns = service_ns(service);
    struct inode *file = NULL;
    struct ns_object object;
    struct ns_version version;
    enum gfs_err err = ns_inode(ns, id, &file);
    if (err != GFS_OK || ns_change(ns, file) == change_before) {
        return;
    }
    if (ns_is_populated(file)) {
        struct inode_attr attr;
        ns_attr(ns, file, &attr);
        struct vacated tree = {.is_tree = true, .uid = attr.uid, .gid = attr.gid};
        if (!ns_is_exempt(ns, EXEMPT_VERSIONING) && ns_prefix_of(ns, file, &tree.object)) {
            version_mark_tree(service, &tree);
        }
        return;
    }
    /* Under its other keys it is still the version that was kept. */
    bool is_new = !is_renamed || !ns_has_links(ns, file);
    for (uint32_t at = 0; err == GFS_OK && ns_next_version(ns, file, &at, &object, &version);) {
        err = version.is_current ? version_order(service, &object, is_new) : GFS_OK;
    }
}

static void add_markers(struct service *service, const struct vacated *vacated)
{
    if (vacated->is_tree) {
        version_mark_tree(service, vacated);
        return;
    }
    enum gfs_err ignored =
        version_add_marker(service, &vacated->object, vacated->uid, vacated->gid);
    (void)ignored;
}

static void restore_id(struct service *service, const struct versions_after *after)
{
    struct namespace *ns = service_ns(service);
    struct inode *file = NULL;
    if (ns_inode(ns, after->relabeled, &file) == GFS_OK &&
        version_id_compare(ns_identify(ns, file).id, after->identity.id) != 0) {
        enum gfs_err ignored = ns_identity_fix(ns, file, &after->identity, service_wall_ms(),
                                               service_changes(service));
        (void)ignored;
        service_save(service);
    }
}

static void update_twins(struct service *service, const struct versions_after *after)
{
    struct namespace *ns = service_ns(service);
    struct inode *file = NULL;
    struct inode *twin = NULL;
    struct ns_object object;
    enum gfs_err err = ns_inode(ns, after->twinned.inode, &file);
    if (err != GFS_OK || ns_change(ns, file) == after->twinned.change) {
        return;
    }
    for (uint32_t at = 0;
         err == GFS_OK && (twin = ns_version_next_twin(ns, file, &at, &object)) != NULL;) {
        const struct ns_version_change change = version_change_of(service, &object);
        err = ns_version_update_twin(&change, file, twin);
        service_save(service);
    }
}

void service_versions_end(struct service *service, const struct request *request,
                          const struct versions_after *after)
{
    if (!after->applies) {
        return;
    }
    if (after->relabeled != 0) {
        restore_id(service, after);
    }
    for (uint32_t i = 0; i < after->vacated_count; i++) {
        add_markers(service, &after->vacated[i]);
    }
    for (size_t i = 0; i < REQUEST_PATHS_MAX && after->moved[i].inode != 0; i++) {
        order_arrival(service, after->moved[i].inode, after->moved[i].change, after->renames);
    }
    if (after->twinned.inode != 0) {
        update_twins(service, after);
    }
    struct inode *file = NULL;
    if (after->creates && request->result.inode != 0 &&
        ns_inode(service_ns(service), request->result.inode, &file) == GFS_OK) {
        order_arrival(service, request->result.inode, 0, false);
        const struct version_writer writer = {.writes = true,
                                              .only_created = true,
                                              .restores = after->restores,
                                              .id = ns_identify(service_ns(service), file).id};
        version_set_writer(service, request->result.inode, after->client, writer);
    }
}
