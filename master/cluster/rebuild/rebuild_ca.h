/*
 * rebuild_ca: the certificate authority during a rebuild. Layer 6.
 *
 * Its records are on the chunkservers, which may have lost their credentials too. So it begins with
 * nothing but the key in the master's credential, and what it issues is added to the rebuilt
 * records at the end.
 */
#ifndef MASTER_REBUILD_CA_H
#define MASTER_REBUILD_CA_H

#include "master/cluster/ca/ca_module.h"

/* It stays without an authority if the credential has none. `auth` may be NULL. */
enum gfs_err rebuild_ca_init(struct issuer *issuer, struct auth *auth) GFS_MUST_CHECK;
/* True: it has answered the request. */
bool rebuild_ca_takes(struct issuer *issuer, struct rpc_request *request);
enum gfs_err rebuild_ca_save(const struct issuer *issuer, struct kv *kv) GFS_MUST_CHECK;

#endif
