/* audit_value: the attributes or policy values that a request sets, as text. Floor 4. */
#ifndef COMMON_AUDIT_VALUE_H
#define COMMON_AUDIT_VALUE_H

#include "common/rpc/rpc.h"

#define AUDIT_VALUE_BYTES 2048u /* the longest access control list fits */

/* "uid=7 gid=7"; "" for other requests. */
void audit_value_of(const struct rpc_request *request, char ret_text[AUDIT_VALUE_BYTES]);

#endif
