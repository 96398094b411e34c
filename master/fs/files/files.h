/*
 * files: a file's chunks, holes and stripes; quotas, orphans and the trash; walks over a tree.
 * Public header of master/fs/files. Layer 5.
 */
#ifndef MASTER_FS_FILES_H
#define MASTER_FS_FILES_H

#include "adopt.h"
#include "holes.h"
#include "origins.h"
#include "orphans.h"
#include "record_layout.h"
#include "recount.h"
#include "reservations.h"
#include "save.h"
#include "saved_tree.h"
#include "stripes.h"
#include "trash.h"

#endif
