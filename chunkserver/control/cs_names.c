/*
 * cs_names: follows addresses that change. The names in --master are resolved again while a master
 * is unreachable. Our own address is checked periodically, because nothing fails here when clients
 * cannot reach it. Lookups run on a separate loop, one at a time, because the resolver blocks.
 */
#include <stdlib.h>
#include <string.h>

#include "control_inner.h"

#define CS_NAMES_PAUSE_MS 3000u
#define CS_NAMES_OWN_MS   5000u

struct naming {
    struct loop_task task; /* to the loop of names, then to the control loop */
    struct chunkserver *cs;
    void (*changed)(struct chunkserver *cs, bool was_one); /* NULL: only our own address */
    struct masters masters;
    bool has_masters; /* they were resolved */
    char listen[ADDR_TEXT_MAX_BYTES];
    char own_addr[ADDR_TEXT_MAX_BYTES];
    enum advertise_verdict verdict; /* about own_addr */
};

/* Masters learn the address from a registration, which follows every new connection. */
static void advertise(struct chunkserver *cs, const char *addr)
{
    log_event(LOG_INFO, "address_changed", "addr=%s before=%s", addr, cs->masters.own_addr);
    strcpy(cs->masters.own_addr, addr);
    for (uint32_t i = 0; i < cs->masters.list.count; i++) {
        rpc_client_drop(cs->control.client, cs->masters.list.list[i].addr);
    }
}

static void own_named(struct chunkserver *cs, const struct naming *naming)
{
    bool keeps = naming->verdict == ADVERTISE_KEEP_OLD;
    if (naming->verdict == ADVERTISE_RESTART) {
        log_event(LOG_ERROR, "address_lost", "listen=%s addr=%s action=\"exits, to be restarted\"",
                  naming->listen, naming->own_addr);
        cs_give_up(cs);
    } else if (keeps && !cs->masters.told_kept) {
        log_event(LOG_ERROR, "address_kept",
                  "addr=%s new=%s hint=\"--advertise has moved to an address on which this server "
                  "does not listen: check --listen and restart it\"",
                  cs->masters.own_addr, naming->own_addr);
    } else if (!keeps && strcmp(naming->own_addr, cs->masters.own_addr) != 0) {
        advertise(cs, naming->own_addr);
    }
    cs->masters.told_kept = keeps;
}

static void named(struct loop_task *task)
{
    struct naming *naming = (struct naming *)task;
    struct chunkserver *cs = naming->cs;
    struct masters *list = &cs->masters.list;
    bool was_one = list->count == 1;
    char text[MASTERS_TEXT_BYTES];

    cs->masters.naming = false;
    if (naming->changed != NULL) {
        cs->masters.named_ms = loop_now_ms();
    }
    if (!cs->closed) {
        own_named(cs, naming);
    }
    if (!cs->closed && naming->has_masters && masters_renew(list, &naming->masters)) {
        masters_text(list, text);
        log_event(LOG_INFO, "masters_moved", "masters=\"%s\"", text);
        naming->changed(cs, was_one);
    }
    free(naming);
}

static void look_up(struct loop_task *task)
{
    struct naming *naming = (struct naming *)task;
    const struct cs_options *options = naming->cs->options;
    char bad[MASTERS_TEXT_BYTES];

    if (naming->changed != NULL && masters_has_names(options->master)) {
        naming->has_masters = masters_parse(options->master, &naming->masters, bad) == GFS_OK;
    }
    naming->verdict =
        advertise_renew(options->advertise, naming->listen, &naming->masters, naming->own_addr);
    naming->task.fn = named;
    loop_post(naming->cs->control.loop, &naming->task);
}

static void begin(struct chunkserver *cs, void (*changed)(struct chunkserver *cs, bool was_one))
{
    struct naming *naming = cs->masters.naming || cs->closed ? NULL : malloc(sizeof *naming);

    if (!naming)
        return; /* the next time */
    *naming = (struct naming){.task.fn = look_up,
                              .cs = cs,
                              .changed = changed,
                              .masters = cs->masters.list};
    strcpy(naming->listen, rpc_server_addr(cs->server));
    strcpy(naming->own_addr, cs->masters.own_addr);
    cs->masters.naming = true;
    loop_post(cs->masters.names, &naming->task);
}

void cs_names_look_up(struct chunkserver *cs, void (*changed)(struct chunkserver *cs, bool was_one))
{
    if (cs->masters.names != NULL && loop_now_ms() >= cs->masters.named_ms + CS_NAMES_PAUSE_MS) {
        begin(cs, changed);
    }
}

static void on_timer(struct loop_timer *timer)
{
    begin(container_of(timer, struct chunkserver, masters.own_timer), NULL);
    loop_timer_arm(timer, CS_NAMES_OWN_MS);
}

static bool may_move(const struct chunkserver *cs)
{
    return advertise_may_move(cs->options->advertise, cs->options->listen);
}

enum gfs_err cs_names_init(struct chunkserver *cs)
{
    if (!masters_has_names(cs->options->master) && !may_move(cs)) {
        return GFS_OK;
    }
    enum gfs_err err = loop_timer_init(&cs->masters.own_timer, cs->control.loop, on_timer);
    if (err == GFS_OK) {
        err = loop_new("gfs-names", &cs->masters.names);
    }
    return err == GFS_OK ? loop_start(cs->masters.names) : err;
}

void cs_names_go(struct chunkserver *cs)
{
    strcpy(cs->masters.own_addr, cs->advertise);
    if (may_move(cs)) {
        loop_timer_arm(&cs->masters.own_timer, CS_NAMES_OWN_MS);
    }
}

void cs_names_release(struct chunkserver *cs)
{
    loop_timer_release(&cs->masters.own_timer);
    loop_free(cs->masters.names);
    cs->masters.names = NULL;
}
