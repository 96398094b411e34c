/* rebuild, and orphans: replicas kept after the master's metadata was restored. */
#include <inttypes.h>
#include <stdio.h>

#include "client/gfsctl/core/core.h"
#include "cluster.h"

/* ---- orphans ------------------------------------------------------------------------------- */

static const char *origin_text(uint32_t origin)
{
    switch (origin) {
    case GFS_ORIGIN_BACKUP:
        return "a backup";
    case GFS_ORIGIN_CHUNKSERVERS:
        return "chunkservers";
    default:
        return "its own past";
    }
}

static enum ctl_exit rebuild_orphans(struct ctl *ctl)
{
    struct gfs_orphans orphans;
    enum gfs_err err = gfs_orphans(ctl->fs, ctl->arg_count > 0, &orphans);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    if (ctl->json) {
        cJSON *object = out_object();
        out_add(object, "kept", cJSON_CreateBool(orphans.kept));
        out_add_u64(object, "replicas", orphans.replicas);
        out_add(object, "namespace_from", cJSON_CreateString(origin_text(orphans.origin)));
        if (orphans.origin != GFS_ORIGIN_OWN)
            out_add_seconds(object, "namespace_as_of", orphans.as_of_ms);
        out_json(object);
        return CTL_OK;
    }
    printf("%s without a file, %s\n", OUT_COUNT(orphans.replicas, "replica"),
           orphans.kept ? "kept until gfsctl orphans give-up" : "deleted after a delay");
    if (orphans.origin != GFS_ORIGIN_OWN) {
        printf("the namespace comes from %s of %s\n", origin_text(orphans.origin),
               OUT_TIME(orphans.as_of_ms));
    }
    return CTL_OK;
}

COMMAND("orphans", "[give-up]", "show or release chunks that belong to no file",
        "A master that was restored from a backup or rebuilt does not know about newer files, so "
        "it keeps chunks that belong to no file. Any master keeps such chunks if they are a large "
        "share of a chunkserver's chunks. give-up lets the master delete them.",
        "gfsctl orphans\n"
        "gfsctl orphans give-up",
        (0), 0, 1, ctl_check_action, rebuild_orphans, BACK_UP, 5);

/* ---- rebuild ------------------------------------------------------------------------------- */

static void rebuild_json(const struct gfs_rebuild *rebuild)
{
    cJSON *object = out_object();
    out_add(object, "rebuilding", cJSON_CreateBool(rebuild->rebuilding));
    if (rebuild->rebuilding) {
        out_add_u64(object, "servers", rebuild->servers);
        out_add_u64(object, "servers_done", rebuild->servers_done);
        out_add_u64(object, "facts", rebuild->facts);
        out_add_u64(object, "replicas", rebuild->replicas);
    } else {
        out_add_u64(object, "told", rebuild->told);
        out_add_u64(object, "waiting", rebuild->waiting);
        out_add(object, "telling_all", cJSON_CreateBool(rebuild->pass));
    }
    out_json(object);
}

static enum ctl_exit rebuild_run(struct ctl *ctl)
{
    struct gfs_rebuild rebuild;
    enum gfs_err err = gfs_rebuild(ctl->fs, ctl->arg_count > 0, &rebuild);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    if (ctl->arg_count > 0 && !rebuild.rebuilding)
        return ctl_fail(ctl, "this master is not being rebuilt");
    if (ctl->json)
        rebuild_json(&rebuild);
    else if (rebuild.rebuilding)
        printf("rebuilding: %s, %u finished: %s, %s\n", OUT_COUNT(rebuild.servers, "chunkserver"),
               rebuild.servers_done, OUT_COUNT(rebuild.facts, "record"),
               OUT_COUNT(rebuild.replicas, "replica"));
    else
        printf("%s copied to chunkservers, %" PRIu64 " pending%s\n",
               OUT_COUNT(rebuild.told, "metadata record"), rebuild.waiting,
               rebuild.pass ? "; a full copy is in progress" : "");
    return CTL_OK;
}

COMMAND("rebuild", "[go]", "show the state of the metadata export, or of a rebuild",
        "The master copies its metadata records to the chunkservers in the background. If its "
        "directory is lost, gfs-master --rebuild-from-chunkservers creates a new one from these "
        "copies. During a rebuild this command shows the progress, and go stops the wait for more "
        "chunkservers.",
        "gfsctl rebuild\n"
        "gfsctl rebuild go",
        (0), 0, 1, ctl_check_action, rebuild_run, BACK_UP, 3);
