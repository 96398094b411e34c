#include "need.h"

#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

#define NEED_TRIES    100u
#define NEED_PAUSE_MS 10

void *need_memory(size_t bytes)
{
    static const char text[] = "out of memory; exiting\n";
    for (unsigned tries = 0; tries < NEED_TRIES; tries++) {
        void *memory = malloc(bytes);
        if (memory != NULL) {
            return memory;
        }
        (void)poll(NULL, 0, NEED_PAUSE_MS);
    }
    ssize_t written = write(STDERR_FILENO, text, sizeof(text) - 1);
    (void)written;
    abort();
}
