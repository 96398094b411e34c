/* handlers: a function for each row of methods.tbl. It fills call->reply, or fails. Layer 7. */
#ifndef CSI_HANDLERS_H
#define CSI_HANDLERS_H

#include "call.h"

#define METHOD(roles, path, request, reply, handler) bool handler(struct csi_call *call);
#include "methods.tbl"
#undef METHOD

#endif
