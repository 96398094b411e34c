/* SETXATTR: not served yet. */
#include "names.h"

static enum gfs_err apply(struct op *op, struct request *request)
{
    (void)op;
    (void)request;
    return GFS_ERR_UNSUPPORTED;
}

const struct request_type request_setxattr = {.apply = apply};
