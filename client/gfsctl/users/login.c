/* gfsctl login: one credential for a token. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "security.h"
#include "users.h"

#define TIMEOUT_MS 30000U

static bool read_subject(const char *path, struct auth_subject *ret_subject)
{
    char detail[AUTH_DETAIL_BYTES];
    struct auth_file *file = NULL;
    if (auth_file_open(path, &file, detail) != GFS_OK) {
        return false;
    }
    *ret_subject = *auth_file_subject(file);
    auth_file_free(file);
    return true;
}

/* A daemon's role and name default to those of the file, if it exists. */
static enum ctl_exit take_subject(const struct ctl *ctl, enum auth_role token_role,
                                  struct auth_subject *ret_subject)
{
    const char *role = ctl->values[CTL_OPTION_TOKEN_ROLE];
    const char *name = ctl->values[CTL_OPTION_LOGIN_NAME];
    const char *path = ctl->values[CTL_OPTION_LOGIN_FILE];
    struct auth_subject usual = {.role = token_role};
    if (token_role == AUTH_ROLE_USER && name != NULL) {
        return ctl_usage(ctl, "--name: a user's name is set by the token");
    }
    if (token_role != AUTH_ROLE_USER && path == NULL) {
        return ctl_usage(ctl, "the token is for a %s; use gfsctl join, or give --to FILE",
                         auth_role_name(token_role));
    }
    if (token_role == AUTH_ROLE_USER || !read_subject(path, &usual)) {
        gethostname(usual.name, sizeof(usual.name) - 1);
    }
    *ret_subject = (struct auth_subject){.role = usual.role};
    if (role != NULL && !auth_role_parse(role, &ret_subject->role)) {
        return ctl_usage(ctl, "--role: '%s' is not master, chunkserver, gateway or user", role);
    }
    enum ctl_exit result = security_take_user(ctl, name != NULL ? name : usual.name, ret_subject);
    return result == CTL_OK ? security_take_delegation(ctl, ret_subject) : result;
}

/* Heap. NULL: the line was printed. */
static char *choose_path(const struct ctl *ctl)
{
    const char *given = ctl->values[CTL_OPTION_LOGIN_FILE], *home = getenv("HOME");
    if (given != NULL || ctl->credential != NULL) {
        return ctl_format("%s", given != NULL ? given : ctl->credential);
    }
    if (home == NULL || home[0] == '\0') {
        ctl_fail(ctl, "$HOME is not set; give --to FILE");
        return NULL;
    }
    char *dir = ctl_join(home, ".gfs"), *path = NULL;
    if (mkdir(dir, 0700) == 0 || errno == EEXIST) {
        path = ctl_join(dir, "credential");
    } else {
        ctl_fail(ctl, "%s: %s", dir, strerror(errno));
    }
    free(dir);
    return path;
}

static void print_result(const struct ctl *ctl, const struct enrolment_file *file)
{
    const char *role = auth_role_name(file->subject.role);
    if (!ctl->json) {
        printf("%s is the credential of %s %s\n", OUT_SAFE(file->path), role, file->subject.name);
        return;
    }
    cJSON *object = out_object();
    out_add_text(object, "path", file->path);
    out_add_text(object, "role", role);
    out_add_text(object, "name", file->subject.name);
    out_json(object);
}

/* Another user's credential, which may be the only administrator's, stays as PATH.NAME. */
static enum ctl_exit fetch(const struct ctl *ctl, const struct join_token *token,
                           struct enrolment_file *file)
{
    const struct enrolment enrolment = {token, file, 1,
                                        ctl->timeout_ms != 0 ? ctl->timeout_ms : TIMEOUT_MS};
    char detail[AUTH_DETAIL_BYTES] = "the new credential cannot be read";
    struct auth_subject old = {0};
    bool has_old = token->role == AUTH_ROLE_USER && read_subject(file->path, &old);
    char *kept = ctl_format("%s.%s", file->path, old.name);
    bool is_kept = has_old && linkat(AT_FDCWD, file->path, AT_FDCWD, kept, AT_SYMLINK_FOLLOW) == 0;
    bool is_done =
        enrolment_run(&enrolment, detail) == GFS_OK && read_subject(file->path, &file->subject);
    if (is_kept && is_done && strcmp(old.name, file->subject.name) != 0) {
        fprintf(stderr, "gfsctl: the previous credential is now %s\n", OUT_SAFE(kept));
    } else if (is_kept) {
        unlink(kept);
    }
    free(kept);
    if (!is_done) {
        return ctl_fail(ctl, "%s", detail);
    }
    print_result(ctl, file);
    return CTL_OK;
}

enum ctl_exit login_run(struct ctl *ctl)
{
    struct join_token token = {0};
    struct enrolment_file file = {0};
    enum ctl_exit result = tokens_read(ctl, ctl->args[0], &token);
    if (result == CTL_OK) {
        result = take_subject(ctl, token.role, &file.subject);
    }
    if (result != CTL_OK) {
        return result;
    }
    char *path = choose_path(ctl);
    file.path = path;
    result = path != NULL ? fetch(ctl, &token, &file) : CTL_FAILED;
    free(path);
    return result;
}
