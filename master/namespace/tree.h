/*
 * tree: directories and files, their names, attributes and chunks, snapshots, what is deleted; how
 * all of it is loaded at start. Door of master/namespace. Floor 6; all but image.c is pure.
 */
#ifndef MASTER_TREE_H
#define MASTER_TREE_H

#include "access.h"
#include "adopt.h"
#include "attrs.h"
#include "draw.h"
#include "follow.h"
#include "format.h"
#include "holes.h"
#include "image.h"
#include "key_list.h"
#include "keys.h"
#include "links.h"
#include "namespace.h"
#include "ns_limits.h"
#include "opwindow.h"
#include "origins.h"
#include "orphans.h"
#include "pending.h"
#include "policy.h"
#include "rare_parts.h"
#include "record_kind.h"
#include "record_layout.h"
#include "recount.h"
#include "reservations.h"
#include "resolve.h"
#include "retention.h"
#include "setattr.h"
#include "share.h"
#include "stripes.h"
#include "trash.h"
#include "trash_yield.h"
#include "uptime.h"
#include "version_plan.h"
#include "version_record.h"
#include "versions.h"
#include "xattr.h"

#endif
