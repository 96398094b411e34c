/*
 * images: loads the tree from the database at the start, and keeps a follower's up to date. Public
 * header of master/fs/image. Layer 6.
 */
#ifndef MASTER_FS_IMAGES_H
#define MASTER_FS_IMAGES_H

#include "follow.h"
#include "image.h"

#endif
