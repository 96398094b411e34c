/* upgrade: how far an upgrade has come, and the command that finishes it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "client/gfsctl/core/core.h"
#include "cluster.h"
#include "common/base/base.h"
#include "common/objects/objects.h"
#include "common/process/process.h"
#include "gfs_inode.h"
#include "gfs_object.h"
#include "gfs_upgrade.h"

#define ROW "%-12s %-22s %s\n"

struct report {
    struct gfs_upgrade_status status;
    struct gfs_master *masters;
    struct gfs_server_info *servers;
    gfs_version_text *master_versions, *server_versions;
    size_t master_count, server_count;
};

#define OLDER_LEADER "the leading master runs an older release; upgrade it"

/* Such a master reports on the upgrade to its own release. */
static bool is_of_older_leader(const struct gfs_upgrade_status *status)
{
    return status->newest_format < DAEMON_FORMAT_MASTER_MAX;
}

static enum gfs_err report_load(struct gfs *fs, struct report *report)
{
    struct gfs_upgrade_status *status = &report->status;
    enum gfs_err err = gfs_upgrade_status(fs, status, sizeof(*status));
    if (err == GFS_ERR_UNSUPPORTED) {
        err = gfs_metadata_format(fs, &status->format);
    }
    if (is_of_older_leader(status)) { /* the leader is upgraded last */
        status->is_finished = false;
        snprintf(status->obstacle, sizeof(status->obstacle), OLDER_LEADER);
    }
    if (err == GFS_OK) {
        err = gfs_masters_with_versions(fs, &report->masters, &report->master_versions,
                                        &report->master_count);
    }
    if (err == GFS_OK) {
        err = gfs_servers_with_versions(fs, &report->servers, &report->server_versions,
                                        &report->server_count);
    }
    return err;
}

/* Into the array, or as a row if that is NULL. */
static void show_daemon(cJSON *array, const char *role, const char *addr, const char *version)
{
    if (array != NULL) {
        cJSON *object = out_append_object(array);
        out_add_text(object, "role", role);
        out_add_text(object, "addr", addr);
        out_add_text(object, "version", version);
    } else if (strcmp(version, VERSION_NUMBER_EARLY) == 0) {
        printf(ROW, role, OUT_SAFE(addr), "0.3.0 or older");
    } else {
        printf(ROW, role, OUT_SAFE(addr), version[0] != '\0' ? OUT_SAFE(version) : "unknown");
    }
}

static void show_daemons(cJSON *array, const struct report *report)
{
    for (size_t i = 0; i < report->master_count; i++) {
        show_daemon(array, "master", report->masters[i].addr, report->master_versions[i]);
    }
    for (size_t i = 0; i < report->server_count; i++) {
        show_daemon(array, "chunkserver", report->servers[i].addr, report->server_versions[i]);
    }
}

static void report_json(const struct report *report)
{
    cJSON *object = out_object();
    cJSON *daemons = out_array();
    show_daemons(daemons, report);
    out_add(object, "finished", cJSON_CreateBool(report->status.is_finished));
    out_add_u64(object, "format", report->status.format);
    out_add_text(object, "obstacle", report->status.obstacle);
    out_add(object, "daemons", daemons);
    out_json(object);
}

static void report_print(const struct report *report)
{
    printf(ROW, "ROLE", "ADDRESS", "VERSION");
    show_daemons(NULL, report);
    if (report->status.is_finished) {
        puts("\nNo upgrade is pending: all features are available.");
        return;
    }
    puts("\nThe upgrade is not finished: a downgrade is possible, and some new features are off.");
    if (report->status.obstacle[0] != '\0') {
        printf("It cannot be finished yet: %s.\n", OUT_SAFE(report->status.obstacle));
    } else {
        puts("To switch them on for good, run: gfsctl upgrade finish");
    }
}

/* ---- buckets ---- */

typedef enum gfs_err bucket_fn(struct gfs *fs, uint64_t bucket);

/* After the upgrade a bucket without a sharing record is private, and no gateway may have seen this
 * one. */
static enum gfs_err record_sharing(struct gfs *fs, uint64_t bucket)
{
    return gfs_setxattr_at(fs, bucket, "", SHARING_XATTR, SHARING_FOUND, strlen(SHARING_FOUND),
                           GFS_XATTR_CREATE, NULL);
}

/* Whether the error concerns only one bucket or object, which then stays as it is. */
static bool is_skipped(enum gfs_err err)
{
    return err == GFS_ERR_EXISTS || err == GFS_ERR_NOT_FOUND || err == GFS_ERR_STALE_HANDLE ||
           err == GFS_ERR_NOT_DIR || err == GFS_ERR_ATTRS_FULL || err == GFS_ERR_RETAINED;
}

struct binding {
    struct gfs *fs;
    char *last_key;
    enum gfs_err err;
};

static void bind_acl(void *arg, const struct gfs_object_entry *entry)
{
    struct binding *binding = arg;
    const ProtobufCBinaryData acl = {entry->xattr_bytes, (uint8_t *)entry->xattr};
    free(binding->last_key);
    binding->last_key = ctl_format("%s", entry->key);
    if (binding->err == GFS_OK && object_acl_is_unbound(acl)) {
        enum gfs_err err = gfs_setxattr_at(binding->fs, entry->attr->inode, "", BUCKET_ACL_XATTR,
                                           OBJECT_BIND_ACL, strlen(OBJECT_BIND_ACL), 0, NULL);
        binding->err = is_skipped(err) ? GFS_OK : err;
    }
}

static enum gfs_err bind_acls_below(struct gfs *fs, uint64_t dir)
{
    struct binding binding = {.fs = fs};
    for (bool more = true; more && binding.err == GFS_OK;) {
        const struct gfs_object_query query = {.struct_size = sizeof(query),
                                               .after = binding.last_key,
                                               .xattr = BUCKET_ACL_XATTR};
        char *after = binding.last_key;
        binding.last_key = NULL;
        enum gfs_err err = gfs_list_objects(fs, dir, &query, bind_acl, &binding, &more, NULL);
        binding.err = err != GFS_OK ? err : binding.err;
        free(after);
    }
    free(binding.last_key);
    return binding.err;
}

/* The ACLs that the previous release wrote would hold in any bucket to which their files move. */
static enum gfs_err bind_acls(struct gfs *fs, uint64_t bucket)
{
    struct gfs_inode_attr versions = {.struct_size = sizeof(versions)};
    enum gfs_err err = bind_acls_below(fs, bucket);
    if (err == GFS_OK) {
        err = gfs_stat_at(fs, bucket, GFS_OBJECT_PRIVATE_DIR "/" BUCKET_VERSIONS_DIR, &versions,
                          NULL);
    }
    return err == GFS_OK ? bind_acls_below(fs, versions.inode) : err;
}

static enum gfs_err visit_buckets_in(struct gfs *fs, const char *root, bucket_fn *visit)
{
    const struct gfs_call call = {.struct_size = sizeof(call), .flags = GFS_CALL_FOLLOW};
    char name[256] = "";
    enum gfs_err err = GFS_OK;
    for (bool is_at_end = false; err == GFS_OK && !is_at_end;) {
        struct gfs_listing *listing = NULL;
        err = gfs_list_at(fs, 0, root, name, 0, &listing, &call);
        is_at_end = err != GFS_OK || !gfs_listing_more(listing);
        for (size_t i = 0; err == GFS_OK && i < gfs_listing_count(listing); i++) {
            struct gfs_inode_attr dir = {.struct_size = sizeof(dir)};
            snprintf(name, sizeof(name), "%s", gfs_listing_entry(listing, i, &dir));
            if (S_ISDIR(dir.mode)) {
                err = visit(fs, dir.inode);
                err = is_skipped(err) ? GFS_OK : err;
            }
        }
        gfs_free(listing);
    }
    return err == GFS_ERR_NOT_FOUND || err == GFS_ERR_NOT_DIR ? GFS_OK : err;
}

/* Finds the first directory of a key that sorts after `done`. */
struct next_root {
    char done[sizeof((struct gfs_s3_key){0}.directory)];
    char next[sizeof((struct gfs_s3_key){0}.directory)];
};

static bool consider_key(void *arg, const struct gfs_s3_key *key)
{
    struct next_root *root = arg;
    if (key->is_usable && strcmp(key->directory, root->done) > 0 &&
        (root->next[0] == '\0' || strcmp(key->directory, root->next) < 0)) {
        memcpy(root->next, key->directory, sizeof(root->next));
    }
    return true;
}

static enum gfs_err visit_buckets(struct gfs *fs, bucket_fn *visit)
{
    struct next_root root = {0};
    enum gfs_err err = visit_buckets_in(fs, "/buckets", visit);
    while (err == GFS_OK) {
        root.next[0] = '\0';
        err = gfs_s3_keys(fs, NULL, NULL, consider_key, &root);
        if (err != GFS_OK || root.next[0] == '\0') {
            break;
        }
        err = strcmp(root.next, "/buckets") != 0 ? visit_buckets_in(fs, root.next, visit) : GFS_OK;
        memcpy(root.done, root.next, sizeof(root.done));
    }
    return err;
}

static enum ctl_exit upgrade_run(struct ctl *ctl)
{
    if (ctl->arg_count > 0) {
        struct gfs_upgrade_status status;
        enum gfs_err err = gfs_upgrade_status(ctl->fs, &status, sizeof(status));
        if (err == GFS_OK && is_of_older_leader(&status)) {
            return ctl_fail(ctl, OLDER_LEADER);
        }
        if (err == GFS_OK && status.format < SHARING_FORMAT &&
            gfs_credential_end_ms(ctl->fs) != 0) {
            err = visit_buckets(ctl->fs, record_sharing);
        }
        if (err == GFS_OK) {
            err = gfs_upgrade_finish(ctl->fs);
        }
        if (err != GFS_OK) {
            return ctl_fail_gfs(ctl, err, NULL);
        }
        err = visit_buckets(ctl->fs, bind_acls);
        if (err != GFS_OK) {
            return ctl_fail_gfs(
                ctl, err, "some ACLs of objects are not converted yet; run the command again");
        }
        if (!ctl->json) {
            puts("The upgrade is finished: all features are available.");
            return CTL_OK;
        }
    }
    struct report report = {0};
    enum gfs_err err = report_load(ctl->fs, &report);
    if (err == GFS_OK && ctl->json) {
        report_json(&report);
    } else if (err == GFS_OK) {
        report_print(&report);
    }
    gfs_free(report.masters);
    gfs_free(report.servers);
    return ctl_report(ctl, err);
}

COMMAND("upgrade", "[finish]", "show the daemons' versions, or finish an upgrade",
        "An upgraded cluster keeps the previous release's formats, so that you can downgrade, and "
        "refuses the features that need newer ones. finish switches them on, and cannot be undone. "
        "It fails while a master, a chunkserver, a mount or an S3 gateway runs an older release. A "
        "new cluster does not need it.",
        "gfsctl upgrade\n"
        "gfsctl upgrade finish",
        (0), 0, 1, ctl_check_action, upgrade_run, ADMINISTER, 7);
