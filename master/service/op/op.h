/*
 * op: what all handlers share: the state of the service, a request on its way and how it ends,
 * rights, tokens, events, work in slices. Door of master/service/op. Floor 6.
 */
#ifndef MASTER_SERVICE_OP_ROOM_H
#define MASTER_SERVICE_OP_ROOM_H

#include "service_keepers.h"
#include "service_op.h"
#include "token_fill.h"

#endif
