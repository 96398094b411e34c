#include "cipher.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/base.h"
#include "common/process/process.h"
#include "common/seal/seal.h"

#define KEY_NAME  "key"
#define COPY_NAME "key.copy"
#define NEW_ARCHIVE_ADVICE \
    "back up into a new directory with --passphrase-file, or add --unencrypted"

struct key_file {
    uint8_t salt[GFS_UUID_BYTES];
    uint8_t check[GFS_UUID_BYTES + SEAL_EXTRA_BYTES]; /* the salt, sealed */
};

static const struct seal_place KEY_PLACE = {KEY_NAME, sizeof KEY_NAME};

static void derive(struct tree *archive, const struct key_file *file)
{
    uint8_t key[SEAL_KEY_BYTES];
    memory_check(auth_passphrase_key(archive->passphrase, file->salt, sizeof file->salt, key) &&
                 seal_new(key, &archive->seal) == GFS_OK);
    explicit_bzero(key, sizeof key);
}

static bool warn_or_refuse(const struct tree *tree, bool is_warning, const char *why)
{
    (void)ctl_fail(tree->ctl, "%s%s: %s", is_warning ? "warning: " : "", tree->path, why);
    return is_warning;
}

static bool refuse(const struct tree *tree, const char *why)
{
    return warn_or_refuse(tree, false, why);
}

/* False: errno. EBADMSG: it is too short. */
static bool read_key(const struct tree *archive, const char *name, struct key_file *ret_file)
{
    char *path = ctl_join(archive->store, name);
    FILE *stream = fopen(path, "re");
    int error = stream != NULL ? EBADMSG : errno;
    bool is_whole = stream != NULL && fread(ret_file, sizeof *ret_file, 1, stream) == 1;
    if (stream != NULL) {
        (void)fclose(stream);
    }
    free(path);
    errno = error;
    return is_whole;
}

static bool unlock(struct tree *archive, const struct key_file *file)
{
    uint8_t salt[sizeof file->salt];
    seal_free(archive->seal);
    derive(archive, file);
    return seal_open(archive->seal, &KEY_PLACE, file->check, sizeof file->check, salt) == GFS_OK;
}

static bool open_key(struct tree *archive, struct key_file *ret_file)
{
    struct key_file copy;
    bool has_key = read_key(archive, KEY_NAME, ret_file);
    int error = errno;
    bool has_copy = read_key(archive, COPY_NAME, &copy);
    if (!has_key && !has_copy) {
        return error == ENOENT ||
               refuse(archive, error == EBADMSG
                                   ? "its key file is damaged; restore from another copy"
                                   : strerror(error));
    }
    if (archive->passphrase == NULL) {
        return refuse(archive, "is encrypted; give --passphrase-file");
    }
    if (has_key && unlock(archive, ret_file)) {
        return true;
    }
    if (!has_copy || !unlock(archive, &copy)) {
        return refuse(archive, "wrong passphrase");
    }
    *ret_file = copy;
    return warn_or_refuse(archive, true,
                          "its key file is damaged, so the copy is used; check the disk");
}

bool cipher_open(struct tree *archive)
{
    return open_key(archive, &(struct key_file){0});
}

/* Each run replaces both files, so the hard-linked copies of an archive do not share them. */
static bool write_key(const struct run *run, const struct key_file *file)
{
    static const char *const NAMES[] = {KEY_NAME, COPY_NAME};
    bool is_done = true;
    for (size_t i = 0; is_done && !run->is_dry && i < sizeof NAMES / sizeof *NAMES; i++) {
        char *path = ctl_join(run->target.store, NAMES[i]);
        /* A full disk must not stop a run that would make space. */
        is_done = whole_file_replace(path, 0600, file, sizeof *file) ||
                  (errno == ENOSPC && manifest_exists(run->target.store)) ||
                  data_give_up(run->ctl, path);
        free(path);
    }
    return is_done;
}

static bool create_key(struct run *run)
{
    struct key_file file;
    uuid_make(file.salt);
    derive(&run->target, &file);
    memory_check(seal_close(run->target.seal, &KEY_PLACE, file.salt, sizeof file.salt,
                            file.check) == GFS_OK);
    return write_key(run, &file);
}

enum coverage { COVERS_NONE, COVERS_SOME, COVERS_ALL };

/* How many of a cluster's chunkservers encrypt. */
static bool find_coverage(const struct tree *tree, enum coverage *ret_coverage)
{
    struct gfs_server_info *servers = NULL;
    size_t count = 0, holding = 0, encrypting = 0;
    if (!data_check(tree->ctl, gfs_servers(tree->ctl->fs, &servers, &count))) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (servers[i].duty == GFS_SERVER_DRAINING && servers[i].drain.drained) {
            continue;
        }
        holding++;
        /* It comes first, and the list may be cut off. */
        size_t len = strcspn(servers[i].labels, ",");
        uint64_t label = 0;
        encrypting += label_parse(servers[i].labels, len, &label) && label == LABEL_ENCRYPTED;
    }
    gfs_free(servers);
    *ret_coverage = COVERS_NONE;
    if (encrypting > 0) {
        *ret_coverage = encrypting == holding ? COVERS_ALL : COVERS_SOME;
    }
    return true;
}

bool cipher_prepare_target(struct run *run, bool is_new)
{
    struct tree *target = &run->target;
    enum coverage coverage = COVERS_NONE;
    struct key_file file;
    if (!open_key(target, &file)) {
        return false;
    }
    if (target->seal != NULL) {
        return write_key(run, &file);
    }
    if (ctl_has(run->ctl, CTL_OPTION_UNENCRYPTED)) {
        return true;
    }
    if (!find_coverage(&run->source, &coverage)) {
        return false;
    }
    if (is_new && target->passphrase != NULL && coverage != COVERS_NONE) {
        return create_key(run);
    }
    if (coverage != COVERS_ALL) {
        return true;
    }
    run->stays_clear = !is_new;
    return warn_or_refuse(target, !is_new,
                          is_new ? "the cluster is encrypted; give --passphrase-file to encrypt "
                                   "the archive too, or add --unencrypted"
                                 : "is not encrypted, but the cluster is; " NEW_ARCHIVE_ADVICE);
}

bool cipher_check_cluster(const struct run *run)
{
    enum coverage from = COVERS_NONE, to = COVERS_NONE;
    if (ctl_has(run->ctl, CTL_OPTION_UNENCRYPTED)) {
        return true;
    }
    if (run->source.store != NULL) {
        return run->source.seal == NULL ||
               (find_coverage(&run->target, &to) &&
                (to != COVERS_NONE ||
                 refuse(&run->target, "the archive is encrypted, but this cluster is not; give its "
                                      "chunkservers a data key, or add --unencrypted")));
    }
    return find_coverage(&run->source, &from) && find_coverage(&run->target, &to) &&
           (from != COVERS_ALL || to == COVERS_ALL ||
            warn_or_refuse(
                &run->target, run->updates_standby && run->round == NULL,
                run->round != NULL
                    ? "the primary is encrypted, but the standby is not; give its chunkservers a "
                      "data key, or run gfsctl replication demote --unencrypted there"
                    : "the source's cluster is encrypted, but this one is not; give its "
                      "chunkservers a data key, or add --unencrypted"));
}

bool cipher_check_file(const struct run *run, const struct run_pair *pair)
{
    if (!pair->source->encrypted || run->target.seal != NULL || run->stays_clear ||
        ctl_has(run->ctl, CTL_OPTION_UNENCRYPTED)) {
        return true;
    }
    bool is_archived = entry_is_file(pair->target) && pair->target->encrypted;
    (void)ctl_fail(run->ctl, "%s%s: requires encryption; " NEW_ARCHIVE_ADVICE,
                   is_archived ? "warning: " : "", pair->from);
    return is_archived;
}
