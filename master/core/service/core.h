/*
 * core: what every feature of the master builds on: requests and their pipeline, replies, the way
 * into the journal, work in slices, events, and the hooks of modules. Public header of
 * master/core/service. Layer 6.
 */
#ifndef MASTER_CORE_H
#define MASTER_CORE_H

#include "module.h"
#include "pipeline.h"
#include "request.h"
#include "service.h"
#include "service_bin.h"
#include "service_op.h"
#include "service_reads.h"

#endif
