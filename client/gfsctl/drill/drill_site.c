#include "drill_site.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "drill_inventory.h"
#include "drill_s3.h"

#define SITE_SERVERS 3
#define SITE_WAIT_S  30
#define SITE_UID     1234U
#define SITE_WORDS   8
#define SITE_RECORDS 12
#define RECORD_BYTES 200000 /* so that chunks of 1 MiB end in padding */

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

struct site {
    struct drill *drill;
    struct drill_cluster cluster;
    struct child gateway;          /* it does not run if gfs-s3 is not installed */
    char *master, *server, *admin; /* credentials */
    char *inventory, *versions;
};

static const char *const commands[][SITE_WORDS] = {
    {"mkdir", "-p", "/home/ann", "/records"},
    {"policy", "set", "/home", "goal=2", "quota_bytes=1G", "trash_s=60"},
    {"snapshot", "/events", "/home/ann/disk.img"},
    {"truncate", "9M", "/home/ann/disk.img"},
    {"ln", "/home/ann/disk.img", "/home/ann/same.img"},
    {"ln", "-s", "ann/disk.img", "/home/latest"},
    {"chown", "-R", "1234:1234", "/home/ann"},
    {"setfacl", "u:1235:r,d:g:77:rw", "/home/ann"},
    {"setfattr", "-n", "user.colour", "-v", "blue", "/home/ann/disk.img"},
    {"snapshot", "/events", "/records/ledger"},
    {"retention", "set", "/records/ledger", "for=30d", "mode=compliance"},
};

static const struct drill_s3_request uploads[] = {
    {"PUT", "/photos", "", ""},
    {"PUT", "/photos",
     "versioning=", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"},
    {"PUT", "/photos/2026/cat", "", "first version"},
    {"PUT", "/photos/2026/cat", "", "second version"},
    {"PUT", "/photos/dog", "", "deleted"},
    {"DELETE", "/photos/dog", "", ""},
};

static bool check(const struct site *site, enum gfs_err err)
{
    return err == GFS_OK || ctl_fail_gfs(site->drill->ctl, err, NULL) == CTL_OK;
}

static bool gfsctl(const struct site *site, const char *const *words)
{
    const struct drill_cluster *cluster = &site->cluster;
    struct child child;
    child_init(&child, "/proc/self", "exe", cluster->dir, "gfsctl");
    child.addr[0] = '\0';
    child.usual = WORDS("--master", cluster->master_list, "--credential", site->admin);
    if (cluster->fs == NULL) {
        child.usual = NULL;
    }
    if (interrupt_pending() || child_spawn(cluster->ctl, &child, words) != CTL_OK) {
        return false;
    }
    child_wait(&child);
    if (child.status != 0) {
        char line[CHILD_LINE_BYTES];
        child_describe_end(&child, line);
        (void)ctl_fail(cluster->ctl, "gfsctl %s failed: %s", words[0], line);
    }
    return child.status == 0;
}

/* ---- a site ---- */

static bool make_credentials(struct site *site)
{
    char *ca = ctl_join(site->cluster.dir, "ca");
    site->master = ctl_join(ca, "master-node.cred");
    site->server = ctl_join(ca, "chunkserver-node.cred");
    site->admin = ctl_join(ca, "operator.cred");
    bool is_done =
        gfsctl(site, WORDS("security", "init", ca, "drill")) &&
        gfsctl(site, WORDS("security", "issue", ca, "--role", "master", "node")) &&
        gfsctl(site, WORDS("security", "issue", ca, "--role", "chunkserver", "node")) &&
        gfsctl(site, WORDS("security", "issue", ca, "--role", "gateway", "node", "--caller-uids",
                           "1000-1999", "--directory", "/buckets")) &&
        gfsctl(site, WORDS("security", "user", "add", ca, "operator", "--groups", "admin"));
    free(ca);
    return is_done;
}

static bool site_start(struct site *site)
{
    struct drill_cluster *cluster = &site->cluster;
    if (drill_cluster_init(cluster, site->drill->ctl, site->drill->cluster.bin, 0) != CTL_OK ||
        !make_credentials(site) ||
        drill_cluster_start(cluster, 1, WORDS("--credential", site->master), site->admin) !=
            CTL_OK) {
        return false;
    }
    for (int i = 0; i < SITE_SERVERS; i++) {
        if (drill_add_server(cluster, WORDS("--credential", site->server)) != CTL_OK) {
            return false;
        }
        drill_set_options(cluster, i, NULL);
    }
    drill_set_options(cluster, DRILL_MASTER, NULL);
    bool is_up = drill_wait(cluster, drill_servers_up, &(int){SITE_SERVERS}, SITE_WAIT_S, NULL);
    return drill_expect(&site->drill->report, is_up, "an empty cluster with a new CA runs%s",
                        is_up ? "" : ": not so within the time limit");
}

static bool start_gateway(struct site *site)
{
    struct drill_cluster *cluster = &site->cluster;
    char *program = ctl_join(cluster->bin, "gfs-s3");
    char *credential = ctl_join(cluster->dir, "ca/gateway-node.cred");
    child_init(&site->gateway, cluster->bin, "gfs-s3", cluster->dir, "s3");
    site->gateway.is_gateway = true;
    site->gateway.options = WORDS("--master", cluster->master_list, "--credential", credential);
    bool is_done =
        access(program, X_OK) != 0 || drill_start_child(cluster, &site->gateway) == CTL_OK;
    site->gateway.options = NULL;
    free(program);
    free(credential);
    return is_done;
}

static void site_destroy(struct site *site)
{
    child_kill(&site->gateway);
    drill_cluster_release(&site->cluster);
    free(site->master);
    free(site->server);
    free(site->admin);
}

/* ---- its contents ---- */

static bool append_records(const struct site *site)
{
    const struct gfs_create_options options = {.chunk_size_bytes = 1U << 20};
    struct gfs_file *file = NULL;
    char *record = ctl_alloc(RECORD_BYTES);
    enum gfs_err err = gfs_create(site->cluster.fs, "/events", &options, &file);
    for (int i = 0; err == GFS_OK && i < SITE_RECORDS; i++) {
        err = gfs_append(file, memset(record, 'a' + i, RECORD_BYTES), RECORD_BYTES, NULL);
    }
    free(record);
    bool is_done = check(site, err);
    return check(site, gfs_close(file)) && is_done;
}

static bool fill(struct site *site, struct gfs_access_key *ret_key)
{
    struct gfs *fs = site->cluster.fs;
    bool is_done = append_records(site);
    for (size_t i = 0; is_done && i < sizeof commands / sizeof *commands; i++) {
        is_done = gfsctl(site, commands[i]);
    }
    is_done = is_done && check(site, gfs_mkdir_at(fs, 0, "/buckets", 01777, 0, NULL, NULL)) &&
              check(site, gfs_access_key_add(fs, "ann", SITE_UID, &(uint32_t){SITE_UID}, 1, NULL,
                                             ret_key)) &&
              start_gateway(site);
    for (size_t i = 0; is_done && site->gateway.pid && i < sizeof uploads / sizeof *uploads; i++) {
        char *body = drill_s3_send(site->gateway.addr, ret_key, &uploads[i]);
        is_done = body != NULL || ctl_fail(site->drill->ctl, "the gateway refused %s %s",
                                           uploads[i].method, uploads[i].path) == CTL_OK;
        free(body);
    }
    return is_done;
}

static bool take_inventory(struct site *site, const struct gfs_access_key *key)
{
    static const struct drill_s3_request list = {"GET", "/photos", "versions=", ""};
    if (site->gateway.pid != 0) {
        site->versions = drill_s3_send(site->gateway.addr, key, &list);
    }
    size_t len_bytes = 0;
    FILE *out = open_memstream(&site->inventory, &len_bytes);
    if (out == NULL) {
        return false;
    }
    bool is_done = check(site, drill_inventory(site->cluster.fs, "/", out));
    return fclose(out) == 0 && is_done;
}

static void compare(struct drill_report *report, const struct site *old, const struct site *new)
{
    const char *before = old->inventory, *after = new->inventory, *line = before;
    unsigned names = 0;
    for (; *before != '\0' && *before == *after; before++, after++) {
        if (*before == '\n') {
            line = before + 1;
            names++;
        }
    }
    if (*before == *after) {
        drill_expect(report, true, "all %u names have the same bytes and attributes", names);
    } else {
        drill_expect(report, false, "%.*s is the same: it had '%.30s', and has '%.30s'",
                     (int)strcspn(line, " "), line, before, after);
    }
    if (new->gateway.pid == 0) {
        drill_did(report, "gfs-s3 is not installed, so buckets and S3 keys were not tried");
        return;
    }
    drill_expect(report, new->versions != NULL, "the old S3 key works with the new gateway");
    drill_expect(report, old->versions && new->versions &&strcmp(old->versions, new->versions) == 0,
                 "the bucket lists the same versions, with the same ids and ETags");
}

static bool mirror(const struct site *site, const char *from, const char *to)
{
    char *passphrase = ctl_join(site->drill->cluster.dir, "passphrase");
    drill_did(&site->drill->report, "gfsctl mirror --archive --passphrase-file FILE %s %s", from,
              to);
    bool is_done =
        gfsctl(site, WORDS("mirror", "--archive", "--passphrase-file", passphrase, from, to));
    free(passphrase);
    return is_done;
}

enum ctl_exit drill_lose_site(struct drill *drill)
{
    struct site old = {.drill = drill}, new = {.drill = drill};
    struct gfs_access_key key = {.struct_size = sizeof key};
    char *backup = ctl_join(drill->cluster.dir, "backup");
    bool is_done = drill_write_file(&drill->cluster, "passphrase", "only a drill\n") == CTL_OK &&
                   site_start(&old) && fill(&old, &key) && take_inventory(&old, &key);
    if (is_done) {
        drill_did(&drill->report, "it gets files with owners, ACLs, links, holes, records, quotas "
                                  "and a retention, and a bucket with versions");
        is_done = mirror(&old, "gfs:/", backup);
    }
    site_destroy(&old);
    if (is_done) {
        drill_did(&drill->report, "all daemons are killed, and their disks and the CA are removed");
        is_done = site_start(&new) && mirror(&new, backup, "gfs:/") && start_gateway(&new) &&
                  take_inventory(&new, &key);
    }
    if (is_done) {
        compare(&drill->report, &old, &new);
    }
    site_destroy(&new);
    free(old.inventory);
    free(old.versions);
    free(new.inventory);
    free(new.versions);
    free(backup);
    return is_done ? CTL_OK : CTL_FAILED;
}
