/* Outages: failures that the rest of a command would hit too. */
#include <stdio.h>
#include <stdlib.h>

#include "connect.h"
#include "ctl.h"

/* The condition to wait for before the command can continue; NULL if err concerns only one file or
 * server. */
static const char *ctl_awaited(const struct ctl *ctl, enum gfs_err err)
{
    struct gfs_statfs now;
    if (connect_is_silence(err))
        return connect_answers(ctl) ? NULL : "when gfs-master runs again";
    if (err == GFS_ERR_NO_SERVERS)
        return "when enough chunkservers are usable";
    if (err == GFS_ERR_NO_REPLICA && gfs_statfs(ctl->fs, &now) == GFS_OK && now.servers_up == 0)
        return "when chunkservers run again";
    return NULL;
}

enum ctl_exit ctl_fail_rest(const struct ctl *ctl, const char *text, const char *awaited)
{
    /* One line is enough, whichever thread comes first. */
    if (atomic_exchange(ctl->given_up, true))
        return CTL_FAILED;
    char *hint = ctl_format("%s, %s", awaited, ctl->go_on);
    ctl_fail_line(ctl, GFS_OK, text, hint);
    free(hint);
    return CTL_FAILED;
}

enum ctl_exit ctl_fail_gfs(const struct ctl *ctl, enum gfs_err err, const char *hint)
{
    if (!ctl->go_on || ctl->is_silent)
        return ctl_fail_line(ctl, err, gfs_last_error(), hint);
    char *text = ctl_escape(gfs_last_error(), false); /* asking further may change it */
    const char *awaited = atomic_load(ctl->given_up) ? NULL : ctl_awaited(ctl, err);
    if (awaited)
        ctl_fail_rest(ctl, text, awaited);
    else if (!atomic_load(ctl->given_up))
        ctl_fail_line(ctl, err, text, hint);
    free(text);
    return CTL_FAILED;
}

enum ctl_exit ctl_report(const struct ctl *ctl, enum gfs_err err)
{
    return err == GFS_OK ? CTL_OK : ctl_fail_gfs(ctl, err, NULL);
}

enum ctl_exit ctl_report_with(const struct ctl *ctl, enum gfs_err err, enum gfs_err hinted,
                              const char *hint)
{
    return err == hinted ? ctl_fail_gfs(ctl, err, hint) : ctl_report(ctl, err);
}
