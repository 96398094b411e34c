#include "data_key.h"

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/auth/auth.h"
#include "common/base/base.h"
#include "common/seal/seal.h"
#include "daemon.h"

#define KEYS_MAX       16u /* wrapping keys of a file */
#define WRAPPED_BYTES  (SEAL_KEY_BYTES + SEAL_EXTRA_BYTES)
#define KEY_FILE_BYTES (2 * WRAPPED_BYTES + 32)
#define KEY_FORMAT     "format=2\nkey="
#define KEY_FORMAT_OLD "format=1\nkey=" /* of releases without per-chunk keys */

#define KEY_ADVICE "give --data-key or --data-key-command"

_Static_assert(KEY_FILE_BYTES < DATA_KEY_TEXT_BYTES, "the text fits");

static const struct seal_place key_place = {"gfs data key", 12};

struct wrapping {
    uint8_t keys[KEYS_MAX][SEAL_KEY_BYTES];
    size_t count;
};

static enum gfs_err fail(enum gfs_err err, const char *path, const char *what, char *ret_detail)
{
    snprintf(ret_detail, DATA_KEY_DETAIL_BYTES, "%.160s: %s", path, what);
    return err;
}

/* ---- wrapping keys --------------------------------------------------------------------------- */

static enum gfs_err read_lines(FILE *from, const char *name, struct wrapping *ret_keys,
                               char *ret_detail)
{
    char buffer[TEXT_LINE_BYTES], *line, *key;
    struct text_file file = {.stream = from, .buffer = buffer, .buffer_bytes = sizeof(buffer)};

    setvbuf(from, NULL, _IONBF, 0); /* its buffer would be freed with the keys in it */
    while (!file.problem && ret_keys->count < KEYS_MAX && (line = text_file_next(&file))) {
        text_split_words(line, 1, &key);
        if (!text_parse_hex(key, ret_keys->keys[ret_keys->count++], SEAL_KEY_BYTES)) {
            file.problem = "not a key";
        }
    }
    explicit_bzero(buffer, sizeof(buffer));
    if (file.problem) {
        snprintf(ret_detail, DATA_KEY_DETAIL_BYTES,
                 "%.160s, line %u: %s; expected 64 hexadecimal digits (openssl rand -hex 32)", name,
                 file.line_number, file.problem);
        return GFS_ERR_CREDENTIAL;
    }
    return ret_keys->count > 0 ? GFS_OK
                               : fail(GFS_ERR_CREDENTIAL, name, "no key found", ret_detail);
}

static enum gfs_err read_file(const char *path, struct wrapping *ret_keys, char *ret_detail)
{
    FILE *file = fopen(path, "re");
    enum gfs_err err;
    struct stat st;

    if (!file || fstat(fileno(file), &st) < 0) {
        err = fail(GFS_ERR_LOCAL, path, strerror(errno), ret_detail);
    } else if (!secret_file_is_private(&st)) {
        err = fail(GFS_ERR_CREDENTIAL, path,
                   "others may read this key: chmod 600 it" SECRET_FILE_HINT, ret_detail);
    } else {
        err = read_lines(file, path, ret_keys, ret_detail);
    }
    if (file)
        fclose(file);
    return err;
}

static enum gfs_err run_command(const char *command, struct wrapping *ret_keys, char *ret_detail)
{
    const char *name = "--data-key-command"; /* the command may have a password in it */
    FILE *out = popen(command, "re");
    enum gfs_err err;

    if (!out)
        return fail(GFS_ERR_LOCAL, name, strerror(errno), ret_detail);
    err = read_lines(out, name, ret_keys, ret_detail);
    if (pclose(out) != 0)
        err = fail(GFS_ERR_CREDENTIAL, name, "the command for the data key failed", ret_detail);
    return err;
}

/* ---- DATA/KEY -------------------------------------------------------------------------------- */

static enum gfs_err write_key(const char *path, const uint8_t key[SEAL_KEY_BYTES],
                              const struct wrapping *keys, char *ret_detail)
{
    char text[KEY_FILE_BYTES] = KEY_FORMAT;
    uint8_t wrapped[WRAPPED_BYTES];
    size_t used = strlen(text);
    struct seal *seal;
    enum gfs_err err = seal_new(keys->keys[0], &seal);

    if (err)
        return fail(err, path, gfs_err_text(err), ret_detail);
    err = seal_close(seal, &key_place, key, SEAL_KEY_BYTES, wrapped);
    seal_free(seal);
    if (err)
        return fail(err, path, gfs_err_text(err), ret_detail);
    hex_encode(wrapped, sizeof(wrapped), text + used);
    used += 2 * sizeof(wrapped);
    text[used++] = '\n';
    return whole_file_replace(path, 0600, text, used)
               ? GFS_OK
               : fail(GFS_ERR_LOCAL, path, strerror(errno), ret_detail);
}

static bool unwrap(const uint8_t by[SEAL_KEY_BYTES], const uint8_t wrapped[WRAPPED_BYTES],
                   uint8_t ret_key[SEAL_KEY_BYTES])
{
    struct seal *seal;
    bool opens;

    if (seal_new(by, &seal) != GFS_OK)
        return false;
    opens = seal_open(seal, &key_place, wrapped, WRAPPED_BYTES, ret_key) == GFS_OK;
    seal_free(seal);
    return opens;
}

enum gfs_err data_key_export(const char *dir, char ret_text[DATA_KEY_TEXT_BYTES])
{
    char path[WHOLE_FILE_PATH_BYTES];

    snprintf(path, sizeof(path), "%.4000s/" DAEMON_KEY_NAME, dir);
    FILE *file = fopen(path, "re");
    if (!file) {
        return GFS_ERR_LOCAL;
    }
    size_t len = fread(ret_text, 1, KEY_FILE_BYTES, file);
    bool has_failed = ferror(file) != 0;
    fclose(file);
    ret_text[len > 0 && ret_text[len - 1] == '\n' ? len - 1 : len] = '\0';
    return has_failed ? GFS_ERR_LOCAL : GFS_OK;
}

/* ret_is_current: the text has today's format, and the first of the keys opens it. */
static enum gfs_err open_text(const char *name, const char *text, const struct wrapping *keys,
                              uint8_t ret_key[SEAL_KEY_BYTES], bool *ret_is_current,
                              char *ret_detail)
{
    uint8_t wrapped[WRAPPED_BYTES];
    bool is_old = strncmp(text, KEY_FORMAT_OLD, strlen(KEY_FORMAT_OLD)) == 0;

    if ((!is_old && strncmp(text, KEY_FORMAT, strlen(KEY_FORMAT)) != 0) ||
        !text_parse_hex(text + strlen(KEY_FORMAT), wrapped, WRAPPED_BYTES))
        return fail(GFS_ERR_BAD_FORMAT, name, "damaged, or written by a later release", ret_detail);
    for (size_t i = 0; i < keys->count; i++) {
        if (unwrap(keys->keys[i], wrapped, ret_key)) {
            *ret_is_current = i == 0 && !is_old;
            return GFS_OK;
        }
    }
    return fail(GFS_ERR_CREDENTIAL, name,
                "it was encrypted with another data key than those given; its data cannot be read "
                "without that key",
                ret_detail);
}

static enum gfs_err read_key(const char *dir, const char *path, const struct wrapping *keys,
                             bool dry_run, uint8_t ret_key[SEAL_KEY_BYTES], char *ret_detail)
{
    char text[DATA_KEY_TEXT_BYTES];
    bool is_current = false;

    if (data_key_export(dir, text) != GFS_OK) {
        return fail(GFS_ERR_LOCAL, path, strerror(errno), ret_detail);
    }
    enum gfs_err err = open_text(path, text, keys, ret_key, &is_current, ret_detail);
    if (err == GFS_ERR_CREDENTIAL && keys->count == 0) {
        return fail(err, path, "this directory is encrypted: " KEY_ADVICE, ret_detail);
    }
    return err || dry_run || is_current ? err : write_key(path, ret_key, keys, ret_detail);
}

static enum gfs_err read_wrapping(const struct data_key_wanted *wanted, struct wrapping *ret_keys,
                                  char *ret_detail)
{
    if (!wanted->file[0] && !wanted->command[0]) {
        return GFS_OK;
    }
    auth_shelter_keys();
    return wanted->file[0] ? read_file(wanted->file, ret_keys, ret_detail)
                           : run_command(wanted->command, ret_keys, ret_detail);
}

enum gfs_err data_key_import(const struct data_key_wanted *wanted, const char *name,
                             const char *text, struct seal **ret_seal,
                             char ret_detail[DATA_KEY_DETAIL_BYTES])
{
    struct wrapping keys = {0};
    uint8_t key[SEAL_KEY_BYTES];
    enum gfs_err err = read_wrapping(wanted, &keys, ret_detail);

    if (!err) {
        err = keys.count > 0
                  ? open_text(name, text, &keys, key, &(bool){false}, ret_detail)
                  : fail(GFS_ERR_CREDENTIAL, name, "it is encrypted: " KEY_ADVICE, ret_detail);
    }
    if (!err && seal_new(key, ret_seal) != GFS_OK) {
        err = fail(GFS_ERR_NO_MEMORY, name, gfs_err_text(GFS_ERR_NO_MEMORY), ret_detail);
    }
    explicit_bzero(&keys, sizeof(keys));
    explicit_bzero(key, sizeof(key));
    return err;
}

/* For a directory that is to hold its first data. */
static enum gfs_err make_key(const struct data_key_wanted *wanted, const char *path,
                             const struct wrapping *keys, bool dry_run,
                             uint8_t ret_key[SEAL_KEY_BYTES], char *ret_detail)
{
    char content[WHOLE_FILE_PATH_BYTES];
    enum gfs_err err;

    snprintf(content, sizeof(content), "%.4000s/%s", wanted->dir, wanted->content);
    if (access(content, F_OK) == 0 || errno != ENOENT)
        return fail(GFS_ERR_LOCAL, wanted->dir,
                    "it holds unencrypted data, and encryption needs a new directory; see "
                    "docs/reference/encryption.md",
                    ret_detail);
    if (dry_run) {
        return GFS_OK;
    }
    err = daemon_dir_make(wanted->dir, ret_detail);
    if (err)
        return err;
    if (getrandom(ret_key, SEAL_KEY_BYTES, 0) != SEAL_KEY_BYTES)
        return fail(GFS_ERR_LOCAL, path, "no random bytes", ret_detail);
    return write_key(path, ret_key, keys, ret_detail);
}

/* dry_run: writes nothing and returns no seal. */
static enum gfs_err open_key(const struct data_key_wanted *wanted, bool dry_run,
                             struct seal **ret_seal, char *ret_detail)
{
    char path[WHOLE_FILE_PATH_BYTES];
    struct wrapping keys = {0};
    uint8_t key[SEAL_KEY_BYTES];
    enum gfs_err err = GFS_OK;
    bool is_there, is_encrypted = false;

    *ret_seal = NULL;
    snprintf(path, sizeof(path), "%.4000s/" DAEMON_KEY_NAME, wanted->dir);
    is_there = access(path, F_OK) == 0;
    /* If the check fails the key may still exist: replacing it would lose all data. */
    if ((!is_there && errno != ENOENT) || daemon_dir_is_encrypted(wanted->dir, &is_encrypted))
        return fail(GFS_ERR_LOCAL, wanted->dir, strerror(errno), ret_detail);
    err = read_wrapping(wanted, &keys, ret_detail);
    if (!err && !is_there && is_encrypted)
        err = fail(GFS_ERR_LOCAL, path,
                   "missing: the directory is encrypted with this key; bring the file back",
                   ret_detail);
    if (!err && !is_there && keys.count == 0)
        return GFS_OK;
    if (!err)
        err = is_there ? read_key(wanted->dir, path, &keys, dry_run, key, ret_detail)
                       : make_key(wanted, path, &keys, dry_run, key, ret_detail);
    if (!err && !dry_run) {
        err = seal_new(key, ret_seal);
        if (err)
            fail(err, path, gfs_err_text(err), ret_detail);
    }
    explicit_bzero(&keys, sizeof(keys));
    explicit_bzero(key, sizeof(key));
    return err;
}

enum gfs_err data_key_open(const struct data_key_wanted *wanted, struct seal **ret_seal,
                           char ret_detail[DATA_KEY_DETAIL_BYTES])
{
    enum gfs_err err = open_key(wanted, false, ret_seal, ret_detail);

    if (!err && *ret_seal) {
        seal_install(*ret_seal);
    }
    return err;
}

enum gfs_err data_key_check(const struct data_key_wanted *wanted,
                            char ret_detail[DATA_KEY_DETAIL_BYTES])
{
    struct seal *none;

    return open_key(wanted, true, &none, ret_detail);
}
