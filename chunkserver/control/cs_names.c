/*
 * cs_names: a master keeps its name when it moves. While one is unreachable, the names in --master
 * are resolved again, on a separate loop because the resolver blocks.
 */
#include <stdlib.h>

#include "control_inner.h"

#define CS_NAMES_PAUSE_MS 3000u

struct naming {
    struct loop_task task; /* to the loop of names, then to the control loop */
    struct chunkserver *cs;
    void (*changed)(struct chunkserver *cs, bool was_one);
    enum gfs_err err;
    struct masters fresh;
};

static void named(struct loop_task *task)
{
    struct naming *naming = (struct naming *)task;
    struct chunkserver *cs = naming->cs;
    struct masters *list = &cs->masters.list;
    bool was_one = list->count == 1;
    char text[MASTERS_TEXT_BYTES];

    cs->masters.naming = false;
    cs->masters.named_ms = loop_now_ms();
    if (!cs->closed && naming->err == GFS_OK && masters_renew(list, &naming->fresh)) {
        masters_text(list, text);
        log_event(LOG_INFO, "masters_moved", "masters=\"%s\"", text);
        naming->changed(cs, was_one);
    }
    free(naming);
}

static void look_up(struct loop_task *task)
{
    struct naming *naming = (struct naming *)task;
    char bad[MASTERS_TEXT_BYTES];

    naming->err = masters_parse(naming->cs->options->master, &naming->fresh, bad);
    naming->task.fn = named;
    loop_post(naming->cs->control.loop, &naming->task);
}

void cs_names_look_up(struct chunkserver *cs, void (*changed)(struct chunkserver *cs, bool was_one))
{
    struct cs_masters *masters = &cs->masters;
    struct naming *naming;

    if (!masters->names || masters->naming || loop_now_ms() < masters->named_ms + CS_NAMES_PAUSE_MS)
        return;
    naming = malloc(sizeof *naming);
    if (!naming)
        return; /* at the next failure */
    naming->task.fn = look_up;
    naming->cs = cs;
    naming->changed = changed;
    masters->naming = true;
    loop_post(masters->names, &naming->task);
}

enum gfs_err cs_names_init(struct chunkserver *cs)
{
    enum gfs_err err;

    if (!masters_has_names(cs->options->master))
        return GFS_OK;
    err = loop_new("gfs-names", &cs->masters.names);
    return err == GFS_OK ? loop_start(cs->masters.names) : err;
}

void cs_names_release(struct chunkserver *cs)
{
    loop_free(cs->masters.names);
    cs->masters.names = NULL;
}
