/* reply_module: sends administration requests, and converts the master's replies for the public
 * API. Public header of client/lib/reply. Layer 6. */
#ifndef CLIENT_LIB_REPLY_MODULE_H
#define CLIENT_LIB_REPLY_MODULE_H

#include "blocked.h"
#include "checked.h"
#include "newer_call.h"
#include "reply.h"

#endif
