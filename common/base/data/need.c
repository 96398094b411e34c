#include "need.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#define NEED_TRIES    100u
#define NEED_PAUSE_MS 10

void *need_memory(size_t bytes)
{
    for (unsigned tries = 0; tries < NEED_TRIES; tries++) {
        void *memory = malloc(bytes);
        if (memory != NULL) {
            return memory;
        }
        (void)poll(NULL, 0, NEED_PAUSE_MS);
    }
    (void)fputs("out of memory; exiting\n", stderr);
    abort();
}
