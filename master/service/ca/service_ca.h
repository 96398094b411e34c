/*
 * service_ca: the requests to the cluster's certificate authority. Public header of
 * master/service/ca. Layer 6. master/ca decides, master/issuer signs, and this module journals.
 */
#ifndef MASTER_SERVICE_CA_H
#define MASTER_SERVICE_CA_H

#include "master/service/op/op.h"

/* After a restore: takes over what is new in a record of the CA from the metadata copies. */
enum gfs_err service_ca_adopt(struct service *service, const struct change *record) GFS_MUST_CHECK;

#endif
