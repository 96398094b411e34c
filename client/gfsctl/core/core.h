/*
 * core: what all commands share: the context of a run, the connection, output, progress, patterns,
 * Ctrl-C. Door of client/gfsctl/core.
 */
#ifndef GFSCTL_CORE_ROOM_H
#define GFSCTL_CORE_ROOM_H

#include "actions.h"
#include "bwlimit.h"
#include "connect.h"
#include "ctl.h"
#include "format.h"
#include "interrupt.h"
#include "jobs.h"
#include "memory.h"
#include "number.h"
#include "option_texts.h"
#include "out.h"
#include "paths.h"
#include "profile.h"
#include "progress.h"
#include "rows.h"
#include "sink.h"

#endif
