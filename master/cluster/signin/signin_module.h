/* signin: the requests about accounts. Public header of master/cluster/signin. Layer 6. */
#ifndef MASTER_SIGNIN_MODULE_H
#define MASTER_SIGNIN_MODULE_H

#include "master/core/service/core.h"

/* After a restore: takes over what is new in a record of an account from the metadata copies. */
enum gfs_err service_signin_adopt(struct service *service,
                                  const struct change *record) GFS_MUST_CHECK;
/* The names of the providers whose sign-ins may fail, in the op's memory. Returns their number. */
size_t service_signin_failing(struct op *op, char ***ret_names);

#endif
