/* drill_flip: damage to what a chunkserver keeps on disk. */
#ifndef GFSCTL_DRILL_FLIP_H
#define GFSCTL_DRILL_FLIP_H

#include "drill_cluster.h"
#include "drill_load.h"

/* Flips a bit of file i wherever it is below the directory of a chunkserver that does not run.
 * *ret_places: the number of places; finding none is a failure. */
enum ctl_exit drill_flip(struct drill_cluster *cluster, const struct drill_load *load, int server,
                         int i, uint32_t *ret_places);

#endif
