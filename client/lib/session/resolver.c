#include "resolver.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "common/loop/loop.h"

#define RESOLVER_PAUSE_MS 1000u
#define RESOLVER_RUNNING  UINT64_MAX

struct resolver {
    struct loop_task task; /* first, so that the task is the resolver */
    struct loop *loop;
    char *list;
    resolver_done_fn *done;
    void *arg;
    _Atomic uint64_t next_ms; /* no lookup starts before this time */
};

static void look_up(struct loop_task *task)
{
    struct resolver *resolver = (struct resolver *)task;
    char unusable[MASTERS_TEXT_BYTES];
    struct masters fresh;
    if (masters_parse(resolver->list, &fresh, unusable) == GFS_OK) {
        resolver->done(resolver->arg, &fresh);
    }
    atomic_store(&resolver->next_ms, loop_now_ms() + RESOLVER_PAUSE_MS);
}

enum gfs_err resolver_new(const char *list, resolver_done_fn *done, void *arg,
                          struct resolver **ret_resolver)
{
    if (!masters_has_names(list)) {
        *ret_resolver = NULL;
        return GFS_OK;
    }
    struct resolver *resolver = calloc(1, sizeof(*resolver));
    if (resolver == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    resolver->list = strdup(list);
    resolver->done = done;
    resolver->arg = arg;
    enum gfs_err err =
        resolver->list != NULL ? loop_new("gfs-names", &resolver->loop) : GFS_ERR_NO_MEMORY;
    if (err == GFS_OK) {
        err = loop_start(resolver->loop);
    }
    if (err != GFS_OK) {
        resolver_free(resolver);
        return err;
    }
    *ret_resolver = resolver;
    return GFS_OK;
}

void resolver_refresh(struct resolver *resolver)
{
    if (resolver == NULL) {
        return;
    }
    uint64_t next_ms = atomic_load(&resolver->next_ms);
    if (loop_now_ms() >= next_ms &&
        atomic_compare_exchange_strong(&resolver->next_ms, &next_ms, RESOLVER_RUNNING)) {
        resolver->task.fn = look_up;
        loop_post(resolver->loop, &resolver->task);
    }
}

void resolver_free(struct resolver *resolver)
{
    if (resolver == NULL) {
        return;
    }
    loop_free(resolver->loop);
    free(resolver->list);
    free(resolver);
}
