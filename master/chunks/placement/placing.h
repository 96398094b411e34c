/*
 * placing: where replicas and parts go, what a file must survive, and what is in the way. Public
 * header of the core of master/chunks/placement. Layer 5.
 */
#ifndef MASTER_CHUNKS_PLACING_H
#define MASTER_CHUNKS_PLACING_H

#include "forecast.h"
#include "part_placement.h"
#include "placement.h"
#include "safety.h"
#include "shortage.h"
#include "space.h"
#include "spread.h"
#include "topology.h"

#endif
