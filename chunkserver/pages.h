/* pages: what a chunkserver shows over HTTP. Floor 7. */
#ifndef CHUNKSERVER_PAGES_H
#define CHUNKSERVER_PAGES_H

#include "common/http/http.h"

#define PAGES_COUNT 4u

/* Their arg: the struct chunkserver. Any thread. */
extern const struct http_page chunkserver_pages[PAGES_COUNT];

#endif
