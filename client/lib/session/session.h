/*
 * session: a connection to a cluster and calls to its master, with their retries, error texts and
 * attributes. Door of client/lib/session. Floor 6.
 */
#ifndef CLIENT_SESSION_H
#define CLIENT_SESSION_H

#include "acks.h"
#include "attr.h"
#include "call.h"
#include "context.h"
#include "failure.h"
#include "fs.h"
#include "leader.h"
#include "sized.h"

#endif
