/* pages: what a master shows over HTTP. Floor 7. */
#ifndef MASTER_PAGES_H
#define MASTER_PAGES_H

#include "common/http/http.h"
#include "master.h"
#include "master/cluster/web/web.h"
#include "masters_seen.h"

/* The arg of all master_pages. */
struct pages {
    struct master *master;
    struct web web;
    struct masters_seen masters;
};

/* All on the loop of the master. */
extern const struct http_page master_pages[];
extern const size_t master_page_count;

#endif
