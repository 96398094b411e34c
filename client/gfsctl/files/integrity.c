/* integrity: snapshot, checksum, scrub. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"
#include "common/auth/auth.h"
#include "files.h"

#define SCRUB_POLL_US    100000
#define SCRUB_UUID_CHARS 36

/* A TO that ends in a slash is a directory that receives the snapshot under the source's name. */
static enum ctl_exit snapshot_target(const struct ctl *ctl, char **ret_target)
{
    struct gfs_attr attr;
    if (!ctl_ends_in_slash(ctl->args[1])) {
        *ret_target = ctl_escape(ctl->args[1], false);
        return CTL_OK;
    }
    enum gfs_err err = gfs_stat(ctl->fs, ctl->args[0], &attr);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    char *source = ctl_strip(ctl->args[0]);
    enum ctl_exit result = ctl_target(ctl, ctl->args[1], ctl_basename(source), ret_target, &attr);
    free(source);
    return result;
}

static enum ctl_exit integrity_snapshot(struct ctl *ctl)
{
    char *target = NULL;
    if (snapshot_target(ctl, &target) != CTL_OK) {
        return CTL_FAILED;
    }
    enum gfs_err err = gfs_snapshot(ctl->fs, ctl->args[0], target);
    free(target);
    if (err == GFS_OK)
        return CTL_OK;
    const char *hint = NULL;
    if (err == GFS_ERR_LOOP)
        hint = "choose a TO outside of FROM";
    else if (err == GFS_ERR_EXISTS)
        hint = "choose a TO that does not exist";
    return ctl_fail_gfs(ctl, err, hint);
}

COMMAND("snapshot", "FROM TO", "make a writable clone of a file or tree, without copying data",
        "TO must not exist, unless it ends in /: then it is a directory, created if needed, and "
        "the clone goes into it. Both sides stay writable, and a chunk is copied only when one "
        "side writes to it. FROM may be in a snapshot, which is read-only; see gfsctl snapshots.",
        "gfsctl snapshot /films /films.monday\n"
        "gfsctl snapshots create /home monday\n"
        "gfsctl snapshot /home/.snapshots/monday/ann /home/ann.monday",
        (0), 2, 2, ctl_no_check, integrity_snapshot, ORGANIZE, 5);

/* ---- checksum ---- */

/* Like sha256sum, marks a line whose name has escapes with a leading backslash. */
static void print_line(const struct ctl *ctl, const char *hex, const char *path)
{
    static const char SPECIAL[] = "\\\n\r", LETTERS[] = "\\nr";
    char *name = ctl_alloc(2 * strlen(path) + 1), *end = name;
    for (const char *c = path; *c; c++) {
        const char *special = strchr(SPECIAL, *c);
        if (special) {
            *end++ = '\\';
        }
        *end++ = *(special ? LETTERS + (special - SPECIAL) : c);
    }
    *end = '\0';
    printf("%s%s  ", strpbrk(path, SPECIAL) ? "\\" : "", hex);
    out_name_line(ctl, name);
    free(name);
}

static enum ctl_exit print_sha256(const struct ctl *ctl, struct gfs_file *file)
{
    const char *path = ctl->args[0];
    uint8_t digest[AUTH_DIGEST_BYTES] = {0};
    char hex[2 * AUTH_DIGEST_BYTES + 1];
    uint64_t size = 0;
    enum gfs_err err = GFS_OK;
    struct auth_hash *hash = auth_hash_new();
    memory_check(hash != NULL);
    for (size_t len = 1; err == GFS_OK && len > 0; size += len) {
        const void *data = NULL;
        err = gfs_read_borrow(file, UINT64_MAX, &data, &len);
        memory_check(err != GFS_OK || auth_hash_add(hash, data, len));
    }
    memory_check(auth_hash_finish(hash, digest));
    auth_hash_free(hash);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    hex_encode(digest, sizeof digest, hex);
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "path", path);
        out_add_text(object, "sha256", hex);
        out_add_u64(object, "size", size);
        out_json(object);
    } else {
        print_line(ctl, hex, path);
    }
    return CTL_OK;
}

static enum ctl_exit integrity_checksum(struct ctl *ctl)
{
    const char *path = ctl->args[0];
    uint32_t crc;
    uint64_t size;
    if (ctl_has(ctl, CTL_OPTION_SHA256)) {
        return links_read_operand(ctl, print_sha256);
    }
    char *real = links_follow(ctl, path);
    if (!real)
        return CTL_FAILED;
    enum gfs_err err = gfs_checksum(ctl->fs, real, &crc, &size);
    free(real);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    out_checksum(ctl, path, &crc, size);
    return CTL_OK;
}

COMMAND("checksum", "[--sha256] PATH...", "print the CRC-32C and size of files, or their SHA-256",
        "Combines the block checksums that the chunkservers keep, after they have verified them. "
        "The file's data is not transferred. Equal CRCs do not prove that files are equal: a "
        "record that ends with its own CRC-32C, as in disk images and databases, can change "
        "without changing the CRC of its file. Use --sha256 to compare files.",
        "gfsctl checksum /films/movie.mkv\n"
        "gfsctl checksum --sha256 /films/movie.mkv",
        (CTL_WITH(SHA256), CTL_WITH(EACH), CTL_WITH(GLOB)), 1, -1, ctl_no_check, integrity_checksum,
        COPY, 8);

/* ---- scrub ---- */

/* Whether the text looks like a server id or a prefix of one. */
static bool scrub_is_id(const char *text)
{
    size_t len = strlen(text);
    return len > 0 && len <= SCRUB_UUID_CHARS && strspn(text, "0123456789abcdefABCDEF-") == len;
}

static enum ctl_exit integrity_check_scrub(struct ctl *ctl)
{
    if (ctl_has(ctl, CTL_OPTION_COMPARE)) {
        if (ctl->arg_count > 0 && *ctl->args[0] != '/') {
            return ctl_usage(ctl, "--compare takes a path, such as /data or ./data");
        }
        return CTL_OK;
    }
    if (ctl->arg_count == 0) {
        return ctl_usage(ctl, "give a chunkserver, a path or --compare");
    }
    const char *what = ctl->args[0];
    const char *colon = strrchr(what, ':');
    const char *port = colon ? colon + 1 : "";
    bool is_port = strlen(port) < 6 && strspn(port, "0123456789") == strlen(port) &&
                   atoi(port) > 0 && atoi(port) <= 65535;
    if (*what == '/' || scrub_is_id(what) || (is_port && colon != what))
        return CTL_OK;
    return ctl_usage(ctl, "'%s' is neither a path nor a chunkserver's ADDR:PORT or id", what);
}

/* The server's address, if it is one that the master knows. */
static enum ctl_exit scrub_server_addr(struct ctl *ctl, const char *server, char ret_addr[64])
{
    struct gfs_server_info *servers;
    size_t count;
    enum gfs_err err = gfs_servers(ctl->fs, &servers, &count);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    size_t hits = 0;
    for (size_t i = 0; i < count; i++) {
        bool is_at = !strcmp(servers[i].addr, server);
        if (!is_at && strncasecmp(servers[i].id, server, strlen(server)))
            continue;
        /* If several servers have had this address, pick the one that is up. */
        if (!is_at || hits == 0 || servers[i].up)
            snprintf(ret_addr, 64, "%s", servers[i].addr);
        hits += !is_at || hits == 0;
    }
    gfs_free(servers);
    if (hits == 1)
        return CTL_OK;
    return hits == 0
               ? ctl_fail(ctl, "%s: not a chunkserver of this cluster; see gfsctl servers", server)
               : ctl_fail(ctl, "%s: several chunkservers match; give more digits of the id",
                          server);
}

/* Bad data was found: that is worth an exit status, though it is being repaired. */
static enum ctl_exit scrub_found(const struct ctl *ctl, const char *what, uint64_t bad,
                                 const char *noun)
{
    if (bad == 0)
        return CTL_OK;
    return ctl_fail(ctl, "%s: %" PRIu64 " bad %s%s found; their repair has begun, see gfsctl stat",
                    what, bad, noun, bad == 1 ? "" : "s");
}

static enum ctl_exit scrub_wait(struct ctl *ctl, const char *addr, struct gfs_scrub *ret_scrub)
{
    struct progress progress;
    enum gfs_err err = gfs_scrub_server(ctl->fs, addr, true, ret_scrub);
    progress_begin(&progress, ctl->shows_progress, addr, UINT64_MAX);
    while (err == GFS_OK && ret_scrub->running) {
        progress_update(&progress, ret_scrub->bytes_done);
        usleep(SCRUB_POLL_US);
        err = gfs_scrub_server(ctl->fs, addr, false, ret_scrub);
    }
    progress_end(&progress, ret_scrub->bytes_done, true);
    return ctl_report(ctl, err);
}

static enum ctl_exit scrub_server(struct ctl *ctl, const char *server)
{
    struct gfs_scrub scrub = {0};
    char addr[64];
    enum ctl_exit result = scrub_server_addr(ctl, server, addr);
    if (result == CTL_OK)
        result = scrub_wait(ctl, addr, &scrub);
    if (result != CTL_OK)
        return result;
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "server", addr);
        out_add_u64(object, "chunks", scrub.chunks_done);
        out_add_u64(object, "bytes", scrub.bytes_done);
        out_add_u64(object, "bad", scrub.bad_chunks);
        out_json(object);
    } else {
        printf("%s: %s checked, %s, %" PRIu64 " bad\n", OUT_SAFE(addr),
               OUT_COUNT(scrub.chunks_done, "chunk"), OUT_SIZE(scrub.bytes_done), scrub.bad_chunks);
    }
    return scrub_found(ctl, addr, scrub.bad_chunks, "chunk");
}

static enum ctl_exit scrub_file(struct ctl *ctl, const char *path)
{
    uint64_t replicas, bad;
    enum gfs_err err = gfs_scrub_file(ctl->fs, path, &replicas, &bad);
    if (err != GFS_OK)
        return ctl_fail_gfs(ctl, err, NULL);
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "path", path);
        out_add_u64(object, "replicas", replicas);
        out_add_u64(object, "bad", bad);
        out_json(object);
    } else {
        out_name(ctl, path);
        printf(": %s checked, %" PRIu64 " bad\n", OUT_COUNT(replicas, "replica"), bad);
    }
    return scrub_found(ctl, path, bad, "replica");
}

static enum ctl_exit integrity_scrub(struct ctl *ctl)
{
    if (ctl_has(ctl, CTL_OPTION_COMPARE)) {
        return compare_run(ctl);
    }
    const char *what = ctl->args[0];
    return *what == '/' ? scrub_file(ctl, what) : scrub_server(ctl, what);
}

COMMAND("scrub", "SERVER|PATH | --compare [PATH]", "verify checksums, or compare replicas, now",
        "Checks all chunks of a chunkserver, or all replicas of a file. Bad replicas are repaired "
        "from a good one. SERVER is an id, the unique beginning of an id, or an address. Exit "
        "status 1 if something bad was found. Chunkservers also do this slowly in the background "
        "(option scrub-rate).\n"
        "With --compare, compares the replicas of every file below PATH (default: /), and repairs "
        "those that a majority contradicts. Without a majority it changes nothing. Exit status 1 "
        "if a difference remains, or if a replica could not be compared.",
        "gfsctl scrub 10.0.0.2:7401\n"
        "gfsctl scrub /films/movie.mkv\n"
        "gfsctl scrub --compare",
        (CTL_WITH(COMPARE)), 0, 1, integrity_check_scrub, integrity_scrub, MONITOR, 8,
        .paths = CTL_PATHS_UNLESS_SERVER);
