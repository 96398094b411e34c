/*
 * process: what makes a program a daemon: options, the data directory and its lock, ids, the limit
 * on open files, the log. Door of common/process. Floor 4.
 */
#ifndef COMMON_PROCESS_H
#define COMMON_PROCESS_H

#include "config.h"
#include "config_file.h"
#include "conn_limit.h"
#include "credential.h"
#include "daemon.h"
#include "data_key.h"
#include "descriptors.h"
#include "log.h"
#include "reload.h"
#include "startup_check.h"
#include "uuid.h"

#endif
