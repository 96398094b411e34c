/* masters: who keeps the metadata. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "client/gfsctl/core/core.h"
#include "cluster.h"
#include "gfs_inode.h"
#include "gfs_upgrade.h"

#define ID_TEXT_BYTES  17
#define REMOVE_RETRIES 5

/* Every master that answers has a term, unless it is the only one or has no metadata. */
static bool is_down(const struct gfs_master *master)
{
    return master->term == 0 && strcmp(master->state, "up") != 0 &&
           strcmp(master->role, "new") != 0;
}

static void master_human(const struct gfs_master *master, const char *id)
{
    printf("%-16s %-22s ", id[0] != '\0' ? id : "-", OUT_SAFE(master->addr));
    if (is_down(master)) {
        printf("%-9s %6s %12s %8s", "down", "-", "-", "-");
    } else {
        printf("%-9s %6" PRIu64 " %12" PRIu64 " %8" PRIu64, OUT_SAFE(master->role), master->term,
               master->index, master->lag);
    }
    if (is_down(master) && master->age_ms == 0) { /* only a leader keeps track */
        printf(" %7s %s\n", "-", OUT_SAFE(master->state));
    } else {
        printf(" %7" PRIu64 " %s\n", master->age_ms, OUT_SAFE(master->state));
    }
}

static void master_json(struct out_list *list, const struct gfs_master *master, const char *id,
                        const char *version)
{
    cJSON *object = out_object();
    out_add_text(object, "id", id);
    out_add_text(object, "addr", master->addr);
    out_add_text(object, "role", master->role);
    out_add_u64(object, "term", master->term);
    out_add_u64(object, "index", master->index);
    out_add_u64(object, "lag", master->lag);
    out_add_u64(object, "age_ms", master->age_ms);
    out_add_text(object, "state", master->state);
    out_add_text(object, "version", version);
    out_list_add(list, object);
}

static enum ctl_exit masters_list(struct ctl *ctl)
{
    struct gfs_master *masters;
    size_t count;
    struct out_list list = {0};
    gfs_version_text *versions;
    enum gfs_err err = gfs_masters_with_versions(ctl->fs, &masters, &versions, &count);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    if (!ctl->json)
        printf("%-16s %-22s %-9s %6s %12s %8s %7s %s\n", "ID", "ADDR", "ROLE", "TERM", "INDEX",
               "LAG", "AGE_MS", "STATE");
    for (size_t i = 0; i < count; i++) {
        const struct gfs_master *master = &masters[i];
        char id[ID_TEXT_BYTES] = "";
        if (master->id != 0)
            snprintf(id, sizeof(id), "%016" PRIx64, master->id);
        if (ctl->json)
            master_json(&list, master, id, versions[i]);
        else
            master_human(master, id);
    }
    if (ctl->json)
        out_list_end(&list);
    if (count == 1 && masters[0].id == 0) /* a group has the problem in its masters' states */
        admin_warn_of_journal(ctl);
    gfs_free(masters);
    return CTL_OK;
}

static enum ctl_exit masters_format(struct ctl *ctl)
{
    uint32_t format;
    enum gfs_err err = gfs_metadata_format(ctl->fs, &format);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    printf(ctl->json ? "{\"format\":%" PRIu32 "}\n" : "%" PRIu32 "\n", format);
    return CTL_OK;
}

/* ---- changes ------------------------------------------------------------------------------- */
static enum ctl_exit masters_check(struct ctl *ctl)
{
    if (ctl->arg_count == 0) { /* any of them answers, so none has to lead */
        ctl->shadow_ms = 1;
        return CTL_OK;
    }
    if (strcmp(ctl->args[0], "format") == 0) {
        return ctl->arg_count == 1 ? CTL_OK : ctl_usage(ctl, "format takes no argument");
    }
    if (ctl->arg_count == 1 && strcmp(ctl->args[0], "transfer") == 0)
        return CTL_OK;
    if (strcmp(ctl->args[0], "add") != 0 && strcmp(ctl->args[0], "remove") != 0 &&
        strcmp(ctl->args[0], "transfer") != 0)
        return ctl_usage(ctl, "unknown action '%s'; use add, remove or transfer", ctl->args[0]);
    return ctl->arg_count == 2 ? CTL_OK
                               : ctl_usage(ctl, "%s needs the address of a master", ctl->args[0]);
}

static bool masters_leads(struct gfs *fs, const char *master)
{
    struct gfs_master *masters;
    size_t count;
    bool leads = false;
    if (gfs_masters(fs, &masters, &count) != GFS_OK)
        return false;
    for (size_t i = 0; i < count; i++) {
        char id[ID_TEXT_BYTES];
        snprintf(id, sizeof(id), "%016" PRIx64, masters[i].id);
        leads |= strcmp(masters[i].role, "leader") == 0 &&
                 (strcmp(masters[i].addr, master) == 0 || strcasecmp(id, master) == 0);
    }
    gfs_free(masters);
    return leads;
}

/* Removing the leader fails with INVAL: transfer leadership, then try again. Meanwhile the master
 * may lose or win an election. */
enum gfs_err masters_remove(struct gfs *fs, const char *master)
{
    enum gfs_err err = gfs_master_remove(fs, master);
    for (unsigned i = 0; i < REMOVE_RETRIES && err == GFS_ERR_INVAL; i++) {
        err = masters_leads(fs, master) ? gfs_master_transfer(fs, NULL) : GFS_OK;
        if (err == GFS_OK) {
            err = gfs_master_remove(fs, master);
        }
    }
    return err;
}

static enum ctl_exit masters_run(struct ctl *ctl)
{
    enum gfs_err err;
    const char *master = ctl->arg_count == 2 ? ctl->args[1] : NULL;
    if (ctl->arg_count == 0)
        return masters_list(ctl);
    if (strcmp(ctl->args[0], "format") == 0) {
        return masters_format(ctl);
    }
    if (strcmp(ctl->args[0], "add") == 0)
        err = gfs_master_add(ctl->fs, master);
    else if (strcmp(ctl->args[0], "remove") == 0)
        err = masters_remove(ctl->fs, master);
    else
        err = gfs_master_transfer(ctl->fs, master);
    /* The usual hints for these are about files and policies. */
    if (err == GFS_ERR_NOT_FOUND || err == GFS_ERR_EXISTS || err == GFS_ERR_CANNOT_MEET)
        return ctl_fail_gfs(ctl, err, "see gfsctl masters");
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    return ctl->json ? masters_list(ctl) : CTL_OK; /* as they are now */
}

COMMAND(
    "masters", "[add ADDR|remove ADDR|ID|transfer [ADDR|ID]|format]",
    "list, add or remove masters, or transfer leadership",
    "Prints one line per master; any of them can answer. INDEX is the last change in that master's "
    "database, LAG the number of changes it is behind, and AGE_MS the time since its last message. "
    "ROLE is leader, follower, candidate (in an election), learner (being added, without a vote), "
    "new (in no group yet) or down (it does not answer). STATE is up, or what is wrong with it.\n\n"
    "add adds a master that was started with a new --data, and returns when it has all metadata. "
    "remove removes a master from the group. transfer makes another master the leader. format "
    "prints the format of the metadata; above 1, older releases cannot read it.",
    "gfsctl masters\n"
    "gfsctl masters remove 10.0.0.3:7400\n"
    "gfsctl --json masters | jq -r '.[] | select(.role == \"leader\").addr'",
    (0), 0, 2, masters_check, masters_run, ADMINISTER, 6);
