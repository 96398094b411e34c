#include "setup_check.h"

#include "common/auth/auth.h"
#include "common/base/base.h"
#include "common/mounts/mounts.h"
#include "gfs_object.h"

static bool read_delegation(const struct options *options, struct auth_delegation *ret_delegation)
{
    char detail[AUTH_DETAIL_BYTES];
    struct auth *auth = NULL;
    struct auth_subject subject;
    if (auth_new(options->credential, &auth, detail) != GFS_OK) {
        log_plain("gfs-s3: %s", detail);
        return false;
    }
    auth_get_subject(auth, &subject);
    auth_free(auth);
    if (!auth_delegates(&subject)) {
        log_plain("gfs-s3: %s cannot act for users; issue one that can: gfsctl security issue "
                  "CA_DIR --role gateway s3 --caller-uids 1000-199999,2000000000-2147483647 "
                  "--directory %s",
                  options->credential, options->root);
        return false;
    }
    *ret_delegation = subject.delegation;
    return true;
}

/* The master may be too old, or may want a credential only for this. */
static bool check_keys(struct gfs *fs)
{
    struct gfs_access_key key = {.struct_size = sizeof(key)};
    enum gfs_err err = gfs_access_key_get(fs, "none", &key);
    if (err == GFS_ERR_ACCESS || err == GFS_ERR_UNSUPPORTED) {
        log_plain("gfs-s3: %s", gfs_last_error());
        return false;
    }
    return true;
}

/* As nobody, like the scan for lifecycle rules. `directory`: the credential's. */
static bool check_root(const struct gateway *gateway, const char *directory)
{
    const char *root = gateway->options.root;
    const struct gfs_call call = {.struct_size = sizeof(call), .flags = GFS_CALL_FOLLOW};
    struct gfs_listing *listing = NULL;
    enum gfs_err err = gfs_list_at(gateway->fs, 0, root, NULL, 1, &listing, &call);
    gfs_free(listing);
    if (err == GFS_ERR_ACCESS && !mounts_is_within(gateway->options.root, directory)) {
        log_plain("gfs-s3: --root %s is outside %s, the only directory that %s can reach", root,
                  directory, gateway->options.credential);
        return false;
    }
    if (err == GFS_ERR_NOT_DIR || err == GFS_ERR_SYMLINK_LOOP) {
        log_plain("gfs-s3: --root %s is not a directory in the cluster", root);
        return false;
    }
    if (err == GFS_ERR_BAD_PATH || err == GFS_ERR_NAME_TOO_LONG) {
        log_plain("gfs-s3: --root: %s", gfs_last_error());
        return false;
    }
    bool is_missing = err == GFS_ERR_NOT_FOUND && gateway->has_credential; /* else we make it */
    if (is_missing || err == GFS_ERR_ACCESS) {
        log_event(LOG_WARN, "s3_root",
                  "hint=\"the root is missing, or not everybody can list it; an "
                  "administrator runs: gfsctl mkdir -p %s && gfsctl chmod 1777 %s\"",
                  root, root);
    }
    return true;
}

bool setup_check(const struct gateway *gateway)
{
    struct auth_delegation delegation = {.directory = "/"};
    return (!gateway->has_credential || read_delegation(&gateway->options, &delegation)) &&
           check_keys(gateway->fs) && check_root(gateway, delegation.directory);
}
