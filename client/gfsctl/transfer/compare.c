#include "compare.h"

#include <stdlib.h>
#include <string.h>

bool compare_size_and_time(const struct copy_job *job)
{
    return job->there.kind == job->file.kind && job->there.size_bytes == job->file.size_bytes &&
           file_time_matches(job->there.mtime, job->file.mtime);
}

bool compare_is_unchanged(const struct copy_job *job)
{
    return compare_size_and_time(job) && job->file.ctime_ms <= job->there.ctime_ms;
}

static bool are_same_links(const struct side *from, const struct side *to,
                           const struct copy_job *job)
{
    char *there = to->ops->read_link(SIDE_SILENT(to), job->to);
    char *here = there ? from->ops->read_link(SIDE_SILENT(from), job->from) : NULL;
    bool are_same = here && strcmp(here, there) == 0;
    free(here);
    free(there);
    return are_same;
}

static bool are_same_files(const struct side *from, const struct side *to,
                           const struct copy_job *job)
{
    uint8_t here[GFS_FINGERPRINT_BYTES], there[GFS_FINGERPRINT_BYTES];
    return to->ops->fingerprint(to, job->to, there) &&
           from->ops->fingerprint(from, job->from, here) && memcmp(here, there, sizeof here) == 0;
}

/* If only the mtime differs (touched, or an interrupted copy did not set it), fingerprints are
 * cheaper than sending the file again. */
bool compare_contents(const struct side *from, const struct side *to, const struct copy_job *job,
                      bool ignores_time)
{
    if (job->there.kind != job->file.kind || job->there.size_bytes != job->file.size_bytes) {
        return false;
    }
    if (job->file.kind == SIDE_OTHER) {
        return job->there.format == job->file.format && job->there.rdev == job->file.rdev;
    }
    if (job->file.kind == SIDE_LINK) {
        return are_same_links(from, to, job);
    }
    return job->file.size_bytes == 0 || (!ignores_time && compare_is_unchanged(job)) ||
           are_same_files(from, to, job);
}

/* A user may be allowed to replace a file, and not to read it or to see its chunks. */
enum gfs_err compare_check_replicas(const struct ctl *ctl, const char *path,
                                    const struct side_entry *entry)
{
    enum gfs_err err = entry->may_be_lost ? gfs_check_replicas(ctl->fs, path) : GFS_OK;
    return err == GFS_ERR_ACCESS ? GFS_OK : err;
}
