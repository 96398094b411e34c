/* service_ca_impl: what the files of this module share. Layer 6. */
#ifndef MASTER_SERVICE_CA_IMPL_H
#define MASTER_SERVICE_CA_IMPL_H

#include "ca_module.h"
#include "issuer.h"

#define CA_CACHED_NAMES 251U

struct service_ca {
    struct issuer issuer;
    uint64_t noted_version; /* that this master's renewer was told of */
    uint64_t next_expiry_check_ms;
    struct ca_cached_name {
        uint32_t uid;
        uint64_t until_ms;
        char name[AUTH_NAME_BYTES];
    } cached_names[CA_CACHED_NAMES]; /* the table has no index by number */
};

/* Fails for a peer without a credential. */
enum gfs_err service_ca_begin_import(struct op *op, struct issuer_call *ret_call) GFS_MUST_CHECK;
/* Brings the lifetime and the masters' addresses up to date. */
enum gfs_err service_ca_configure(struct service *service,
                                  const struct ca_step *step) GFS_MUST_CHECK;
enum gfs_err service_ca_rotate(struct service *service, const struct ca_step *step,
                               bool force) GFS_MUST_CHECK;

#endif
