/* Promise: what is used below each directory is as a count says, and never above a quota that was
 * not set by force. */
#include <string.h>

#include "check.h"
#include "master/fs/tree/tree.h"
#include "work.h"

#define PAGE 64u

struct use {
    uint64_t bytes, files;
};

/* The length of a file with several names counts at one of them. */
static bool is_primary(struct namespace *ns, const struct inode *dir, const struct ns_entry *entry)
{
    uint8_t path[GFS_PATH_MAX_BYTES];
    size_t name_bytes = entry->name.len_bytes;
    size_t path_bytes = ns_path(ns, entry->inode, path, sizeof(path));

    return ns_parent(ns, entry->inode) == dir && path_bytes > name_bytes &&
           path[path_bytes - name_bytes - 1] == '/' &&
           memcmp(path + path_bytes - name_bytes, entry->name.data, name_bytes) == 0;
}

static struct use count(struct namespace *ns, struct inode *dir)
{
    struct ns_entry entries[PAGE];
    char after[GFS_NAME_MAX_BYTES];
    size_t after_bytes = 0, found;
    struct use use = {0, 0};
    uint64_t bytes, files;
    bool more = true;

    while (more) {
        if (ns_list(ns, dir, after, after_bytes, entries, PAGE, &found, &more) != GFS_OK)
            sim_fail("a directory cannot be listed");
        for (size_t i = 0; i < found; i++) {
            struct inode_attr attr;

            ns_attr(ns, entries[i].inode, &attr);
            use.bytes += is_primary(ns, dir, &entries[i]) ? attr.length_bytes : 0;
            use.files++;
            if (attr.type == INODE_DIR) {
                struct use below = count(ns, entries[i].inode);

                use.bytes += below.bytes;
                use.files += below.files;
            }
        }
        if (found > 0) {
            after_bytes = entries[found - 1].name.len_bytes;
            memcpy(after, entries[found - 1].name.data, after_bytes);
        }
    }
    ns_use(ns, dir, &bytes, &files);
    if (bytes != use.bytes || files != use.files)
        sim_fail("inode %llu says %llu bytes and %llu files are below it, and there are %llu, %llu",
                 (unsigned long long)inode_id(dir), (unsigned long long)bytes,
                 (unsigned long long)files, (unsigned long long)use.bytes,
                 (unsigned long long)use.files);
    return use;
}

static void check_counts(struct namespace *ns)
{
    struct recount *recount;
    const struct recount_found *found;
    size_t count;

    if (recount_new(ns, &recount) != GFS_OK)
        return; /* the service counts just now */
    while (recount_run(recount, UINT32_MAX)) {
    }
    if (recount_found(recount, &found, &count) > 0)
        sim_fail("%016llx says %llu of kind %u, and there are %llu", (unsigned long long)found->id,
                 (unsigned long long)found->says, found->kind, (unsigned long long)found->is);
    recount_free(recount);
}

void check_use(struct namespace *ns)
{
    struct inode *root;

    if (ns_lookup(ns, "/", 1, &root) != GFS_OK)
        sim_fail("there is no root");
    (void)count(ns, root);
    check_counts(ns);
}

void check_quotas(struct namespace *ns)
{
    struct inode *dir;
    struct policy_value limit;
    struct use use;

    if (ns_lookup(ns, WORK_QUOTA_DIR, strlen(WORK_QUOTA_DIR), &dir) != GFS_OK)
        return;
    use = count(ns, dir);
    if (ns_policy(ns, dir, POLICY_QUOTA_BYTES, &limit) && use.bytes > limit.value)
        sim_fail("%llu bytes are used of a quota of %llu", (unsigned long long)use.bytes,
                 (unsigned long long)limit.value);
    if (ns_policy(ns, dir, POLICY_QUOTA_FILES, &limit) && use.files > limit.value)
        sim_fail("%llu files are used of a quota of %llu", (unsigned long long)use.files,
                 (unsigned long long)limit.value);
}
