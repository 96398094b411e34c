/*
 * publish_attrs: the attributes, extended attributes and link target that a file gets together with
 * its name. Floor 6.
 */
#ifndef MASTER_PUBLISH_ATTRS_H
#define MASTER_PUBLISH_ATTRS_H

#include "master/core/service/core.h"

/* It must not be moved. */
struct publish_attrs {
    bool is_prepared;
    struct ns_draft draft;
    struct ns_attr_change change;
};
/* Checks everything, permissions too, and changes nothing. publish_attrs_end must follow. */
enum gfs_err publish_attrs_prepare(struct op *op, struct request *request,
                                   struct publish_attrs *ret_attrs) GFS_MUST_CHECK;
/* Applies them if the file was published, which cannot fail, and frees them. */
void publish_attrs_end(struct op *op, const struct request *request, struct publish_attrs *attrs,
                       bool is_published, int64_t now_ms);

#endif
