#include "attrs.h"

#include <assert.h>

#include "inode.h"
#include "rare.h"
#include "retention_default.h"
#include "saved_table.h"

#define MODE_GROUP_EXECUTE 0010U
/* Only a file's owner may set its mtime at will. */
#define WRITTEN_BEHIND_MAX_MS 3600000

/* ---- reading ------------------------------------------------------------------------------- */

/* A regular file and a directory have no format bits in their mode. */
enum ns_file_format ns_file_format(const struct inode *inode)
{
    uint32_t bits = inode->mode & ~NS_MODE_MASK;
    if (bits != 0) {
        return (enum ns_file_format)bits;
    }
    return inode->is_dir ? NS_FORMAT_DIR : NS_FORMAT_REGULAR;
}

uint32_t ns_setid_bits(uint32_t mode)
{
    return mode & (NS_MODE_SETUID | ((mode & MODE_GROUP_EXECUTE) != 0 ? NS_MODE_SETGID : 0));
}

uint64_t ns_change(const struct namespace *ns, const struct inode *inode)
{
    uint64_t change = (uint64_t)(int64_t)inode->ctime_ms * NS_NS_PER_MS + inode->ctime_extra_ns + 1;
    return change != 0 ? change : UINT64_MAX;
}

const Gfs__RareRecord *ns_rare(const struct namespace *ns, const struct inode *inode)
{
    return rare_of(ns, inode);
}

Gfs__RareRecord ns_rare_whole(const struct namespace *ns, const struct inode *inode,
                              uint8_t buffer[NS_RARE_BUFFER_BYTES])
{
    return rare_whole(ns, inode, buffer);
}

struct ns_bytes ns_link_target(const struct namespace *ns, const struct inode *inode)
{
    const Gfs__RareRecord *rare = rare_of(ns, inode);
    return (struct ns_bytes){rare->target.data, rare->target.len};
}

enum gfs_err ns_check_data(const struct namespace *ns, const struct inode *inode, bool to_write)
{
    if (inode->mode <= NS_MODE_MASK) {
        return GFS_OK;
    }
    bool has_data = ns_file_format(inode) == NS_FORMAT_LINK &&
                    (rare_of(ns, inode)->target.len == 0 || (!to_write && inode->length_bytes > 0));
    return has_data ? GFS_OK : GFS_ERR_INVAL;
}

/* ---- times --------------------------------------------------------------------------------- */

enum gfs_err ns_time_of(int64_t seconds, uint32_t nanoseconds, struct ns_time *ret_time)
{
    if (nanoseconds >= 1000 * NS_NS_PER_MS) {
        return GFS_ERR_INVAL;
    }
    int64_t time_ms = ns_clamp_time(seconds) * 1000 + nanoseconds / NS_NS_PER_MS;
    *ret_time = (struct ns_time){ns_clamp_time(time_ms), nanoseconds % NS_NS_PER_MS};
    return GFS_OK;
}

static struct ns_time next_time(struct ns_time time)
{
    if (time.extra_ns + 1 < NS_NS_PER_MS) {
        return (struct ns_time){time.ms, time.extra_ns + 1};
    }
    return (struct ns_time){ns_clamp_time(time.ms + 1), 0};
}

void ns_stamp(struct namespace *ns, struct inode *inode, unsigned times, int64_t now_ms)
{
    assert((times & NS_STAMP_CTIME) != 0);
    assert(!saved_is_in_use(ns) || (times & NS_STAMP_UNSAVED) != 0 || saved_may_change(ns, inode));
    now_ms = ns_clamp_time(now_ms);
    ns->stamp_count = now_ms == ns->stamp_ms ? (ns->stamp_count + 1) % NS_NS_PER_MS : 0;
    ns->stamp_ms = now_ms;
    struct ns_time now = {now_ms, ns->stamp_count};
    struct ns_time ctime = next_time((struct ns_time){inode->ctime_ms, inode->ctime_extra_ns});
    if (ctime.ms < now.ms || (ctime.ms == now.ms && ctime.extra_ns < now.extra_ns)) {
        ctime = now;
    } else if (ctime.ms == now.ms) { /* as when another master set it within this millisecond */
        now = ctime;
        ns->stamp_count = now.extra_ns;
    }
    assert(ctime.ms != inode->ctime_ms || ctime.extra_ns != inode->ctime_extra_ns); /* ns_change */
    inode->ctime_ms = ctime.ms;
    inode->ctime_extra_ns = ctime.extra_ns;
    if (times == NS_STAMP_DATA && !inode->is_dir) {
        NS_OBSERVE(ns, NS_DATA_CHANGED, inode_dentry(ns, inode), NULL);
    }
    if ((times & NS_STAMP_MTIME) != 0) {
        inode->mtime_ms = now.ms;
        inode->mtime_extra_ns = now.extra_ns;
    }
    if ((times & NS_STAMP_ATIME) != 0) {
        inode->atime_ms = now.ms;
        inode->atime_extra_ns = now.extra_ns;
    }
}

static bool is_before(struct ns_time a, struct ns_time b)
{
    return a.ms < b.ms || (a.ms == b.ms && a.extra_ns < b.extra_ns);
}

void ns_stamp_write(struct namespace *ns, struct inode *inode, int64_t written_ns, int64_t now_ms)
{
    const struct ns_time written = {written_ns / NS_NS_PER_MS, (uint64_t)written_ns % NS_NS_PER_MS};
    const struct ns_time mtime = {inode->mtime_ms, inode->mtime_extra_ns};
    const struct ns_time ctime = {inode->ctime_ms, inode->ctime_extra_ns};
    bool is_plausible = written_ns > 0 && written.ms >= now_ms - WRITTEN_BEHIND_MAX_MS &&
                        written.ms < now_ms + NS_CLOCK_SKEW_MS;
    /* An mtime after the ctime or the clock is no evidence of a later write. */
    bool is_future = is_before(ctime, mtime) || mtime.ms > now_ms;
    retention_note_write(ns, inode);
    if (!is_plausible || (is_before(written, mtime) && !is_future)) {
        ns_stamp(ns, inode, NS_STAMP_DATA, now_ms);
        return;
    }
    /* Later changes in this millisecond get later times. */
    if (written.ms == now_ms && written.extra_ns < NS_NS_PER_MS / 2 &&
        (ns->stamp_ms != now_ms || ns->stamp_count < written.extra_ns)) {
        ns->stamp_ms = now_ms;
        ns->stamp_count = written.extra_ns;
    }
    ns_stamp(ns, inode, NS_STAMP_CTIME, now_ms);
    inode->mtime_ms = written.ms;
    inode->mtime_extra_ns = written.extra_ns;
    NS_OBSERVE(ns, NS_DATA_CHANGED, inode_dentry(ns, inode), NULL);
}

int64_t ns_last_stamp_ms(const struct namespace *ns)
{
    return ns->stamp_ms;
}

void ns_note_bucket_change(struct namespace *ns)
{
    ns->bucket_changes++;
}

uint64_t ns_bucket_changes(const struct namespace *ns)
{
    return ns->bucket_changes;
}
