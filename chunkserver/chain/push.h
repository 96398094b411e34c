/*
 * push: data that clients push, kept until a mutation needs it and sent on along the chain of
 * replicas. Door of chunkserver/chain: the buffer, a failure's way back to the client. Floor 6.
 */
#ifndef CHUNKSERVER_PUSH_H
#define CHUNKSERVER_PUSH_H

#include "chain.h"
#include "chunkserver/server/server.h"
#include "pushbuf.h"

/* PUSH. */
extern const struct cs_part chain_part;

/* The request's remaining time, less a margin for our own reply; at least 1. */
uint32_t cs_time_left_ms(const struct rpc_request *request);

#endif
