/* survey: counts what there is to copy while the copying goes on, so that progress has a whole. */
#ifndef GFSCTL_SURVEY_H
#define GFSCTL_SURVEY_H

#include <pthread.h>

#include "side.h"

struct survey {
    struct ctl ctl; /* silent: who copies meets the same failures, and tells them */
    const struct side *side;
    const char *path;
    bool is_running;
    pthread_t thread;
    atomic_bool is_stopped, is_complete;
    uint64_t files, bytes; /* once it is complete */
};

/* Zeroed before. Without a thread to be had it stays incomplete. */
void survey_begin(struct survey *survey, const struct ctl *ctl, const struct side *side,
                  const char *path);
/* Also of one that was not begun. */
void survey_end(struct survey *survey);

#endif
