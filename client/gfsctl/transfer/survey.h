/* survey: counts what there is to copy while the copying goes on, so that progress has a total. */
#ifndef GFSCTL_SURVEY_H
#define GFSCTL_SURVEY_H

#include <pthread.h>

#include "side.h"

struct survey {
    struct ctl ctl; /* silent: the copy hits the same failures and reports them */
    struct side side;
    const char *path;
    bool is_running;
    pthread_t thread;
    atomic_bool is_stopped, is_complete;
    uint64_t files, bytes; /* once it is complete */
};

/* Zero *survey first. If no thread can be started, the survey stays incomplete. */
void survey_begin(struct survey *survey, const struct side *side, const char *path);
/* Safe on a survey that was never begun. */
void survey_end(struct survey *survey);

#endif
