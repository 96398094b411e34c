/*
 * service_ca: the requests to the cluster's certificate authority. Public header of
 * master/cluster/ca. Layer 6. master/cluster/ca decides, master/cluster/ca signs, and this module
 * journals.
 */
#ifndef MASTER_SERVICE_CA_H
#define MASTER_SERVICE_CA_H

#include "issuer.h"
#include "master/core/service/core.h"

struct ca_step service_ca_step(struct service *service, char *ret_detail);
/* Fails for a peer without a credential, and unless the cluster has a CA. */
enum gfs_err service_ca_begin(struct op *op, struct issuer_call *ret_call) GFS_MUST_CHECK;
/* After a restore: takes over what is new in a record of the CA from the metadata copies. */
enum gfs_err service_ca_adopt(struct service *service, const struct change *record) GFS_MUST_CHECK;
/* Rises when a user or group gets a name or other ids. */
uint64_t service_ca_names_version(const struct service *service);
/* The number itself if no user has it. It may be a second old, and is valid until the next call. */
const char *service_ca_user_name(struct service *service, uint32_t uid);

#endif
