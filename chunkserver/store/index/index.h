/* index: which chunks a store has, where their bytes are in the log, and how records change that.
 * Public header of chunkserver/store/index. Layer 6. */
#ifndef CHUNKSERVER_STORE_INDEX_MODULE_H
#define CHUNKSERVER_STORE_INDEX_MODULE_H

#include "store_delta.h"
#include "store_index.h"
#include "store_map.h"
#include "store_table.h"

#endif
