/*
 * facts: this server's share of the master's namespace, kept in case the master's directory is
 * lost. Door of chunkserver/facts. Floor 6.
 *
 * Facts have nothing to do with chunks, so they have their own LevelDB, DIR/facts. If it is lost,
 * the master sends them again. Key: the record's key; value: stamp (8 bytes), gone (1), the
 * record's value. Key 00 holds the last completed pass (8 bytes), and key 00 01 the serial and
 * the position of the last write (8 bytes each). Jobs run on storage threads, one at a time.
 */
#ifndef CHUNKSERVER_FACTS_H
#define CHUNKSERVER_FACTS_H

#include "chunkserver/server/server.h"

extern const struct cs_part facts_part;

#endif
