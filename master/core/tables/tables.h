/*
 * tables: the containers that the master's state is kept in (slabs, hash indexes), and the list of
 * changes that an operation makes durable. Door of master/core/tables. Floor 5, pure.
 */
#ifndef MASTER_TABLES_H
#define MASTER_TABLES_H

#include "changes.h"
#include "index.h"
#include "lease_types.h"
#include "record_kind.h"
#include "records.h"
#include "slab.h"
#include "worklist.h"

#endif
