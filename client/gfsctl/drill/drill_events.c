#include "drill_events.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define EVENTS_KINDS_MAX  48
#define EVENTS_TEXT_BYTES 2048

struct events_count {
    char name[64];
    unsigned times;
};

typedef void events_each(void *arg, const struct gfs_event *event);

static void count_one(void *arg, const struct gfs_event *event)
{
    struct events_count *counts = arg;
    size_t i = 0;
    while (i < EVENTS_KINDS_MAX - 1 && counts[i].times > 0 &&
           strcmp(counts[i].name, event->name) != 0)
        i++;
    snprintf(counts[i].name, sizeof counts[i].name, "%s", event->name);
    counts[i].times++;
}

/* Visits all events from *from on; the callback `each` may be NULL. */
static void events_walk(struct drill_cluster *cluster, uint64_t *from, events_each *each, void *arg)
{
    struct gfs_event *events;
    size_t count = 1;
    while (count > 0 && gfs_events(cluster->fs, from, 0, &events, &count) == GFS_OK) {
        for (size_t i = 0; i < count && each != NULL; i++)
            each(arg, &events[i]);
        gfs_free(events);
    }
}

uint64_t drill_events_mark(struct drill_cluster *cluster)
{
    uint64_t from = 0;
    events_walk(cluster, &from, NULL, NULL);
    return from;
}

struct events_search {
    const char *name;
    char about[32];
    bool found;
};

static void search_one(void *arg, const struct gfs_event *event)
{
    struct events_search *search = arg;
    search->found |=
        strcmp(event->name, search->name) == 0 && strstr(event->text, search->about) != NULL;
}

bool drill_events_has(struct drill_cluster *cluster, uint64_t mark, const char *name,
                      uint64_t handle)
{
    struct events_search search = {.name = name};
    snprintf(search.about, sizeof search.about, "handle=%016" PRIx64, handle);
    events_walk(cluster, &mark, search_one, &search);
    return search.found;
}

void drill_events_tell(struct drill_cluster *cluster, uint64_t mark, struct drill_report *report)
{
    struct events_count counts[EVENTS_KINDS_MAX] = {0};
    char text[EVENTS_TEXT_BYTES] = "";
    size_t len = 0;
    events_walk(cluster, &mark, count_one, counts);
    for (size_t i = 0; i < EVENTS_KINDS_MAX && counts[i].times > 0 && len < sizeof text - 100; i++)
        len += (size_t)snprintf(text + len, sizeof text - len, "%s%u %s", len ? ", " : "",
                                counts[i].times, counts[i].name);
    if (len > 0)
        drill_did(report, "gfsctl events, what the service did by itself: %s", text);
}
