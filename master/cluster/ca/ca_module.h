/*
 * service_ca: the requests to the cluster's certificate authority. Public header of
 * master/cluster/ca. Layer 6. master/cluster/ca decides, master/cluster/ca signs, and this module
 * journals.
 */
#ifndef MASTER_SERVICE_CA_H
#define MASTER_SERVICE_CA_H

#include "issuer.h"
#include "master/core/service/core.h"

/* After a restore: takes over what is new in a record of the CA from the metadata copies. */
enum gfs_err service_ca_adopt(struct service *service, const struct change *record) GFS_MUST_CHECK;

#endif
