/* Calls of gfs.h on the cluster itself: options of the master, events. */
#include "admin.pb-c.h"
#include "client/lib/reply/reply_module.h"

#define ADMIN_PAGE 1000u

/* ---- options ------------------------------------------------------------------------------- */

enum gfs_err gfs_options(struct gfs *fs, struct gfs_option **ret_options, size_t *ret_count)
{
    Gfs__OptionsRequest msg = GFS__OPTIONS_REQUEST__INIT;
    struct reply_list list = {0};
    enum gfs_err err =
        reply_ask(fs, GFS_MSG_OPTIONS, &msg.base, "options", NULL, reply_options, &list);
    if (err != GFS_OK)
        return err;
    *ret_options = list.items;
    *ret_count = list.count;
    return GFS_OK;
}

enum gfs_err gfs_set_option(struct gfs *fs, const char *name, const char *value,
                            struct gfs_option_change *ret_change)
{
    struct gfs_option_change change = {0};
    if (name == NULL || *name == '\0')
        return failure_set(GFS_ERR_INVAL, "set: the option's name is missing");
    Gfs__SetOptionRequest msg = GFS__SET_OPTION_REQUEST__INIT;
    msg.name = (char *)(uintptr_t)name;
    msg.value = (char *)(uintptr_t)(value != NULL ? value : "");
    msg.unset = value == NULL;
    enum gfs_err err = reply_ask(fs, GFS_MSG_SET_OPTION, &msg.base, value != NULL ? "set" : "unset",
                                 name, reply_option_change, &change);
    if (err == GFS_OK && ret_change != NULL)
        *ret_change = change;
    return err;
}

/* ---- events -------------------------------------------------------------------------------- */

enum gfs_err gfs_events(struct gfs *fs, uint64_t *from, uint32_t last,
                        struct gfs_event **ret_events, size_t *ret_count)
{
    Gfs__EventsRequest msg = GFS__EVENTS_REQUEST__INIT;
    struct reply_list list = {0};
    msg.from = *from;
    msg.limit = ADMIN_PAGE;
    msg.last = *from == 0 ? last : 0;
    enum gfs_err err =
        reply_ask(fs, GFS_MSG_EVENTS, &msg.base, "events", NULL, reply_events, &list);
    if (err != GFS_OK)
        return err;
    *ret_events = list.items;
    *ret_count = list.count;
    *from = list.next;
    return GFS_OK;
}
