/*
 * op: what all handlers share: the service's state, a request in progress and its reply,
 * permissions, tokens, events, work in slices. Door of master/service/op. Floor 6.
 */
#ifndef MASTER_SERVICE_OP_ROOM_H
#define MASTER_SERVICE_OP_ROOM_H

#include "master/service/pipeline/pipeline.h"
#include "request.h"
#include "service_bin.h"
#include "service_format.h"
#include "service_keepers.h"
#include "service_lineage.h"
#include "service_op.h"
#include "service_reads.h"
#include "service_retention.h"
#include "service_session.h"
#include "service_yield.h"
#include "token_fill.h"

#endif
