/* os: addresses, local files, threads and the resources of a process. Public header of
 * common/base/os. Layer 2. */
#ifndef COMMON_BASE_OS_MODULE_H
#define COMMON_BASE_OS_MODULE_H

#include "addr.h"
#include "cores.h"
#include "dir_next.h"
#include "errno_to.h"
#include "ip.h"
#include "known_hosts.h"
#include "mountinfo.h"
#include "ram.h"
#include "secret_file.h"
#include "text_file.h"
#include "thread_background.h"
#include "thread_start.h"
#include "whole_file.h"

#endif
