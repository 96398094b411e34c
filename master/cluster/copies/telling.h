/*
 * telling: copies of the namespace on chunkservers: what goes where (tell.h, pure), the keys that
 * the journal has made durable (tell_inbox.h), and sealing (tell_seal.h).
 * Floor 6.
 */
#ifndef MASTER_TELLING_H
#define MASTER_TELLING_H

#include "tell.h"
#include "tell_inbox.h"
#include "tell_seal.h"

#endif
