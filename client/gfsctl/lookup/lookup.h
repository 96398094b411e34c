/* lookup: what a name in the cluster refers to: patterns, links, directory entries, and the kind of
 * a file's content. Public header of client/gfsctl/lookup. Layer 7. */
#ifndef CLIENT_GFSCTL_LOOKUP_MODULE_H
#define CLIENT_GFSCTL_LOOKUP_MODULE_H

#include "content.h"
#include "entries.h"
#include "glob.h"
#include "links.h"

#endif
