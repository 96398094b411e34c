/* parameters: those of a StorageClass, which are policies and the owner of a volume. Layer 7. */
#ifndef CSI_PARAMETERS_H
#define CSI_PARAMETERS_H

#include "call.h"

#define PARAMETERS_MAX 32

struct parameters {
    struct gfs_policy_change policy[PARAMETERS_MAX + 1]; /* with space for the quota */
    size_t policy_count;
    struct gfs_inode_attr attr;
    uint32_t which;     /* the fields of `attr` that are set */
    const char *digest; /* equal for equal parameters in any order */
};

/* Whether Kubernetes added this key by itself. */
bool parameters_is_reserved(const char *key);
/* Sorts `pairs`. */
bool parameters_parse(struct csi_call *call, Csi__Pair **pairs, size_t count,
                      struct parameters *ret_parameters);

#endif
