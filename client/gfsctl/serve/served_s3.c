#include "served_s3.h"

#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/auth/auth.h"
#include "common/base/base.h"
#include "common/process/process.h"

#define ACCESS_KEY_VARIABLE "GFS_S3_ACCESS_KEY"
#define SECRET_KEY_VARIABLE "GFS_S3_SECRET_KEY"
#define DEFAULT_ROOT        "/buckets"
#define ROOT_MODE           01777U

static const char *variable(const char *name)
{
    const char *value = getenv(name);
    return value != NULL ? value : "";
}

static enum ctl_exit take_key(const struct ctl *ctl, struct gfs_s3_key *ret_key)
{
    const char *access_key = variable(ACCESS_KEY_VARIABLE), *secret = variable(SECRET_KEY_VARIABLE);
    if (access_key[0] == '\0' && secret[0] == '\0') {
        return CTL_OK;
    }
    if (access_key[0] == '\0' || secret[0] == '\0') {
        return ctl_usage(ctl, "set both " ACCESS_KEY_VARIABLE " and " SECRET_KEY_VARIABLE);
    }
    const char *why = auth_check_access_key(access_key);
    if (why != NULL) {
        return ctl_usage(ctl, ACCESS_KEY_VARIABLE ": %s", why);
    }
    why = auth_check_secret_key(secret);
    if (why != NULL) {
        return ctl_usage(ctl, SECRET_KEY_VARIABLE ": %s", why);
    }
    snprintf(ret_key->access_key, sizeof(ret_key->access_key), "%s", access_key);
    snprintf(ret_key->secret_key, sizeof(ret_key->secret_key), "%s", secret);
    return CTL_OK;
}

enum ctl_exit served_s3_init(struct served_s3 *setup, const struct ctl *ctl)
{
    /* A container may run with a uid that has no account. */
    const struct passwd *account = getpwuid(geteuid());
    bool has_name = account != NULL && auth_name_is_valid(account->pw_name);
    setup->key = (struct gfs_s3_key){
        .struct_size = sizeof(setup->key),
        .uid = geteuid(),
        .gids = {getegid()},
        .gid_count = 1,
        .is_admin = true,
    };
    snprintf(setup->key.user, sizeof(setup->key.user), "%s", has_name ? account->pw_name : "admin");
    if (!ctl_has(ctl, CTL_OPTION_S3) && ctl->bucket_count > 0) {
        return ctl_usage(ctl, "--bucket needs --s3");
    }
    for (int i = 0; i < ctl->bucket_count; i++) {
        if (!bucket_name_is_valid(ctl->buckets[i])) {
            return ctl_usage(ctl,
                             "--bucket: invalid name '%s'; use 3 to 63 lower-case letters, digits, "
                             "dots and hyphens, and one --bucket for each",
                             OUT_SAFE(ctl->buckets[i]));
        }
    }
    enum ctl_exit result = ctl_has(ctl, CTL_OPTION_S3) ? take_key(ctl, &setup->key) : CTL_OK;
    unsetenv(SECRET_KEY_VARIABLE); /* the daemons have no use for it */
    return result;
}

bool served_s3_has_work(const struct served_s3 *setup, const struct ctl *ctl)
{
    return ctl->bucket_count > 0 || setup->key.access_key[0] != '\0';
}

/* The gateway reports what is wrong with its file. */
static void find_root(const char *config, char ret_root[CONFIG_LINE_BYTES])
{
    struct config_file file = {.stream = config[0] != '\0' ? fopen(config, "re") : NULL};
    snprintf(ret_root, CONFIG_LINE_BYTES, DEFAULT_ROOT);
    if (file.stream == NULL) {
        return;
    }
    for (enum config_line line = config_file_next(&file);
         line != CONFIG_LINE_END && line != CONFIG_LINE_UNREADABLE;
         line = config_file_next(&file)) {
        if (line == CONFIG_LINE_SETTING && strcmp(file.name, "root") == 0 &&
            !config_file_unquote(file.value, ret_root)) {
            config_file_literal(file.value, ret_root);
        }
    }
    fclose(file.stream);
    for (size_t len = strlen(ret_root); len > 1 && ret_root[len - 1] == '/'; len--) {
        ret_root[len - 1] = '\0';
    }
}

/* The file names the key of the last start, so that changing the variable revokes the old key. */
static enum ctl_exit retire_old_key(const struct ctl *ctl, struct gfs *fs, const char *path,
                                    const char *access_key)
{
    char old[GFS_S3_ACCESS_KEY_MAX_BYTES + 2] = "";
    FILE *file = fopen(path, "re");
    if (file == NULL && errno != ENOENT) {
        return ctl_fail(ctl, "%s: %s", path, strerror(errno));
    }
    if (file != NULL) {
        old[fread(old, 1, sizeof(old) - 1, file)] = '\0';
        old[strcspn(old, "\r\n")] = '\0';
        fclose(file);
    }
    if (strcmp(old, access_key) == 0) {
        return CTL_OK;
    }
    enum gfs_err err = old[0] != '\0' ? gfs_s3_key_remove(fs, NULL, old) : GFS_OK;
    if (err != GFS_OK && err != GFS_ERR_NOT_FOUND) {
        return ctl_fail(ctl, "cannot remove the previous " ACCESS_KEY_VARIABLE ": %s",
                        OUT_SAFE(gfs_last_error()));
    }
    int len = snprintf(old, sizeof(old), "%s\n", access_key);
    return whole_file_replace(path, 0600, old, (size_t)len)
               ? CTL_OK
               : ctl_fail(ctl, "%s: %s", path, strerror(errno));
}

/* With credentials the buckets belong to the user of serve's credential, and so must the key. */
static enum ctl_exit find_user(struct gfs_s3_key *key, const struct ctl *ctl, struct gfs *fs)
{
    struct gfs_identity identity;
    enum gfs_err err = gfs_whoami(fs, &identity);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    if (!identity.is_proven) {
        return CTL_OK;
    }
    if (!identity.may_all || identity.uid == 0 || identity.uid == AUTH_ID_NOBODY) {
        return ctl_fail(ctl, ACCESS_KEY_VARIABLE " needs the --credential of an administrator with "
                                                 "a uid other than 0");
    }
    snprintf(key->user, sizeof(key->user), "%.64s", identity.name);
    key->uid = identity.uid;
    key->gids[0] = identity.gid_count > 0 ? identity.gids[0] : identity.uid;
    return CTL_OK;
}

static enum ctl_exit add_key(struct gfs_s3_key *key, const struct ctl *ctl, struct gfs *fs,
                             const char *home, const char *root)
{
    char *path = ctl_join(home, "s3.access-key");
    enum ctl_exit result = retire_old_key(ctl, fs, path, key->access_key);
    free(path);
    if (result != CTL_OK) {
        return result;
    }
    if (!auth_directory_is_valid(root)) {
        return ctl_fail(ctl, "a key cannot have the gateway's root, %s, as its directory",
                        OUT_SAFE(root));
    }
    struct gfs_s3_key added = {.struct_size = sizeof(added)};
    memcpy(key->directory, root, strlen(root) + 1);
    enum gfs_err err = gfs_s3_key_add(fs, NULL, key, GFS_S3_KEY_REPLACE, &added);
    explicit_bzero(key->secret_key, sizeof(key->secret_key));
    gfs_s3_key_release(&added);
    return err == GFS_OK ? CTL_OK
                         : ctl_fail(ctl, "cannot add " ACCESS_KEY_VARIABLE ": %s",
                                    OUT_SAFE(gfs_last_error()));
}

/* An existing directory stays as it is. A standby gets it from its primary. */
static enum ctl_exit make_directory(const struct ctl *ctl, struct gfs *fs, const char *path,
                                    uint32_t mode)
{
    enum gfs_err err = gfs_mkdir_at(fs, 0, path, mode, GFS_MKDIR_PARENTS, NULL, NULL);
    return err == GFS_OK || err == GFS_ERR_STANDBY
               ? CTL_OK
               : ctl_fail(ctl, "cannot create a bucket: %s", OUT_SAFE(gfs_last_error()));
}

/* A later start must also work while the cluster accepts no changes. */
static enum ctl_exit make_root(const struct ctl *ctl, struct gfs *fs, const char *root)
{
    struct gfs_attr attr;
    if (gfs_stat(fs, root, &attr) == GFS_OK && attr.type == GFS_TYPE_DIR) {
        return CTL_OK;
    }
    char *parent = ctl_format("%.*s", (int)(ctl_basename(root) - root), root);
    enum ctl_exit result = strlen(parent) > 1 ? make_directory(ctl, fs, parent, 0755) : CTL_OK;
    free(parent);
    return result == CTL_OK ? make_directory(ctl, fs, root, ROOT_MODE) : result;
}

enum ctl_exit served_s3_apply(struct served_s3 *setup, const struct ctl *ctl, struct gfs *fs,
                              const char *home, const char *config)
{
    char root[CONFIG_LINE_BYTES];
    find_root(config, root);
    bool has_key = setup->key.access_key[0] != '\0';
    enum ctl_exit result = has_key ? find_user(&setup->key, ctl, fs) : CTL_OK;
    if (result == CTL_OK) {
        result = make_root(ctl, fs, root);
    }
    /* Without credentials this mode opens a bucket to every key, but not to anonymous requests. */
    uint32_t mode = gfs_credential_end_ms(fs) == 0 ? 0755 : 0700;
    for (int i = 0; result == CTL_OK && i < ctl->bucket_count; i++) {
        char *path = ctl_join(root, ctl->buckets[i]);
        result = make_directory(ctl, fs, path, mode);
        free(path);
    }
    if (result == CTL_OK && has_key) {
        result = add_key(&setup->key, ctl, fs, home, root);
    }
    return result;
}
