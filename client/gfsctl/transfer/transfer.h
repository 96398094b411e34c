/*
 * transfer: commands that move data: put, get, cat, cp, mirror. Door of client/gfsctl/transfer.
 */
#ifndef GFSCTL_TRANSFER_ROOM_H
#define GFSCTL_TRANSFER_ROOM_H

#include "client/gfsctl/core/core.h"

enum ctl_exit put_check(struct ctl *ctl);
enum ctl_exit put_run(struct ctl *ctl);
enum ctl_exit get_check(struct ctl *ctl);
enum ctl_exit get_run(struct ctl *ctl);
enum ctl_exit mirror_check(struct ctl *ctl);
enum ctl_exit mirror_run(struct ctl *ctl);
enum ctl_exit cat_run(struct ctl *ctl);
enum ctl_exit copy_run(struct ctl *ctl);

#endif
