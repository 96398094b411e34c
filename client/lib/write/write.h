/*
 * write: bytes of a file to all replicas of its chunks, and the commit of its length. Door of
 * client/lib/write. What happens to a write when a replica fails: write_window.h. Floor 6.
 */
#ifndef CLIENT_WRITE_H
#define CLIENT_WRITE_H

#include "push_pace.h"
#include "write_window.h"
#include "writer.h"
#include "writer_view.h"

#endif
