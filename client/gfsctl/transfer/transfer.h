/*
 * transfer: commands that move data: put, get, cat, cp, mirror. Door of client/gfsctl/transfer.
 */
#ifndef GFSCTL_TRANSFER_ROOM_H
#define GFSCTL_TRANSFER_ROOM_H

#include "client/gfsctl/core/core.h"

#endif
