#include "metadata.h"

#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/process/process.h"
#include "master/cluster/group/group.h"
#include "master/fs/image/images.h"

void metadata_release(struct metadata *metadata)
{
    opwindow_free(metadata->window);
    ns_free(metadata->ns);
    metadata->window = NULL;
    metadata->ns = NULL;
}

enum gfs_err metadata_load(struct metadata *metadata, int64_t now_ms, char *ret_detail)
{
    struct image_stat stat = {0};
    uint64_t begun_ms = loop_now_ms();
    metadata_release(metadata);
    metadata->loads++;
    ret_detail[0] = '\0';
    enum gfs_err err = ns_new(&metadata->options, &metadata->ns);
    if (err == GFS_OK) {
        err = opwindow_new(metadata->options.seed, &metadata->window);
    }
    if (err == GFS_OK) {
        ram_use_huge_pages(true);
        err = image_load(metadata->kv, metadata->ns, metadata->window, now_ms, ret_detail, &stat);
        ram_use_huge_pages(false);
    }
    if (err == GFS_OK) {
        log_event(LOG_INFO, "loaded", "keys=%llu inodes=%llu chunks=%llu ms=%llu",
                  (unsigned long long)stat.keys, (unsigned long long)stat.inodes,
                  (unsigned long long)stat.chunks, (unsigned long long)(loop_now_ms() - begun_ms));
    } else if (err != GFS_ERR_NOT_FOUND) {
        metadata_release(metadata);
    }
    return err;
}

static void load_for_follower(struct metadata *metadata, int64_t now_ms)
{
    char detail[IMAGE_DETAIL_BYTES];
    enum gfs_err err = metadata_load(metadata, now_ms, detail);
    if (err == GFS_ERR_NOT_FOUND) {
        metadata_release(metadata);
    } else if (err != GFS_OK) {
        metadata->damaged = err != GFS_ERR_NO_MEMORY;
        log_event(LOG_ERROR, "standby_cold", "err=%s detail=\"%s\" action=\"%s\"",
                  gfs_err_name(err), detail,
                  metadata->damaged ? "copies the leader's database" : "again");
    }
}

void metadata_follow(struct metadata *metadata, struct group_news *news, int64_t now_ms)
{
    struct changes changes;
    char detail[IMAGE_DETAIL_BYTES] = "";
    enum gfs_err err = GFS_OK;
    while (err == GFS_OK && metadata->ns != NULL && group_news_next(news, &changes)) {
        err = follow_changes(metadata->ns, metadata->window, &changes, now_ms, detail);
    }
    if (err != GFS_OK) {
        log_event(LOG_ERROR, "standby_differs", "err=%s detail=\"%s\" action=\"loads anew\"",
                  gfs_err_name(err), detail);
        metadata_release(metadata);
    }
    if (metadata->ns == NULL && !metadata->damaged) {
        load_for_follower(metadata, now_ms);
    }
}
