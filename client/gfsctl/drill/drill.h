/*
 * drill: the command that rehearses failures. drill_acts.c has the table of drills; drill.c runs
 * them, each on a cluster of its own. Public header of client/gfsctl/drill.
 */
#ifndef GFSCTL_DRILL_H
#define GFSCTL_DRILL_H

#include "drill_cluster.h"
#include "drill_events.h"
#include "drill_load.h"
#include "drill_report.h"

struct drill {
    struct ctl *ctl;
    struct drill_report report;
    struct drill_cluster cluster;
    struct drill_load load;
    uint64_t events_mark; /* 0: not begun */
};

struct drill_act {
    const char *name;
    const char *summary;
    int masters;
    /* Called with the master running. FAILED: the drill could not run; the error was printed. */
    enum ctl_exit (*run)(struct drill *drill);
};

extern const struct drill_act drill_acts[];
extern const size_t drill_act_count;

#endif
