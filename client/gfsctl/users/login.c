/* gfsctl login: one credential for a token. */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "device_flow.h"
#include "security.h"
#include "users.h"

#define TIMEOUT_MS 30000U
#define POLL_MS    20U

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

/* 0: it is no sign-in. */
static int64_t sign_in_end_ms(const char *path)
{
    char detail[AUTH_DETAIL_BYTES];
    struct auth *auth = NULL;
    int64_t end_s =
        auth_new(path, &auth, detail) == GFS_OK && auth_is_sign_in(auth) ? auth_until_s(auth) : 0;
    auth_free(auth);
    return end_s * 1000;
}

static void print_result(const struct ctl *ctl, const struct enrolment_file *file)
{
    const char *role = auth_role_name(file->subject.role);
    int64_t end_ms = ctl_has(ctl, CTL_OPTION_OIDC) ? sign_in_end_ms(file->path) : 0;
    if (!ctl->json) {
        printf("%s is the credential of %s %s\n", OUT_SAFE(file->path), role, file->subject.name);
        if (end_ms != 0) {
            printf("The sign-in expires at %s; then run gfsctl login --oidc again.\n",
                   OUT_TIME(end_ms));
        }
        return;
    }
    cJSON *object = out_object();
    out_add_text(object, "path", file->path);
    out_add_text(object, "role", role);
    out_add_text(object, "name", file->subject.name);
    if (end_ms != 0) {
        out_add_seconds(object, "expires", end_ms);
    }
    out_json(object);
}

static uint32_t timeout_of(const struct ctl *ctl)
{
    return ctl->timeout_ms != 0 ? ctl->timeout_ms : TIMEOUT_MS;
}

/* Logins into one home directory take turns, where its file system allows. Returns an fd, or -1. */
static int lock_directory(const struct ctl *ctl, const char *path)
{
    char *copy = ctl_format("%s", path);
    int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    free(copy);
    for (uint32_t polls = timeout_of(ctl) / POLL_MS; fd >= 0 && polls > 0; polls--) {
        if (flock(fd, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK) {
            break;
        }
        usleep(POLL_MS * 1000);
    }
    return fd;
}

/* Links the file to PATH.NAME, or PATH.NAME.2 and so on. Heap. NULL: that failed. */
static char *keep(const char *path, const char *name)
{
    char resolved[AUTH_PATH_BYTES];
    if (realpath(path, resolved) == NULL) {
        return NULL;
    }
    for (unsigned number = 1;; number++) {
        char *kept = ctl_format(number == 1 ? "%s.%s" : "%s.%s.%u", resolved, name, number);
        if (link(resolved, kept) == 0) {
            return kept;
        }
        bool is_taken = errno == EEXIST;
        free(kept);
        if (!is_taken) {
            return NULL;
        }
    }
}

/* gfsctl init and join make this link, and need its target at every start. */
static bool links_to_machine(const char *path, const struct auth_subject *subject)
{
    struct stat st;
    return strncmp(subject->name, "admin@", strlen("admin@")) == 0 && lstat(path, &st) == 0 &&
           S_ISLNK(st.st_mode);
}

/* Another user's credential is kept: it may be the only administrator's. */
static enum ctl_exit fetch(const struct ctl *ctl, const struct join_token *token,
                           struct enrolment_file *file)
{
    const struct enrolment enrolment = {ctl->arg_count > 0 ? token : NULL, file, 1,
                                        timeout_of(ctl)};
    char detail[AUTH_DETAIL_BYTES] = "the new credential cannot be read";
    struct auth_subject old = {0};
    bool has_old = token->role == AUTH_ROLE_USER && read_subject(file->path, &old);
    if (has_old && links_to_machine(file->path, &old)) {
        return ctl_fail(ctl,
                        "%s links to the credential of this machine's administrator; give --to "
                        "FILE, or remove the link",
                        file->path);
    }
    Gfs__OidcLoginRequest msg = GFS__OIDC_LOGIN_REQUEST__INIT;
    msg.id_token = NULL;
    if (ctl_has(ctl, CTL_OPTION_OIDC) &&
        (msg.id_token = device_flow_token(ctl, &enrolment)) == NULL) {
        return CTL_FAILED;
    }
    char *kept = has_old ? keep(file->path, old.name) : NULL;
    enum gfs_err err = msg.id_token != NULL ? enrolment_sign_in(&enrolment, msg, NULL, detail)
                                            : enrolment_run(&enrolment, detail);
    free(msg.id_token);
    bool is_done = err == GFS_OK && read_subject(file->path, &file->subject);
    if (kept != NULL && is_done && strcmp(old.name, file->subject.name) != 0) {
        fprintf(stderr, "gfsctl: the previous credential is now %s\n", OUT_SAFE(kept));
    } else if (kept != NULL) {
        unlink(kept);
    }
    free(kept);
    if (!is_done) {
        return ctl_fail(ctl, "%s", detail);
    }
    print_result(ctl, file);
    return CTL_OK;
}

static enum ctl_exit login_run(struct ctl *ctl)
{
    struct join_token token = {.role = AUTH_ROLE_USER};
    struct enrolment_file file = {0};
    enum ctl_exit result = ctl->arg_count > 0 ? tokens_read(ctl, ctl->args[0], &token) : CTL_OK;
    bool is_public =
        memcmp(token.secret, (uint8_t[sizeof(token.secret)]){0}, sizeof(token.secret)) == 0;
    if (result == CTL_OK && !ctl_has(ctl, CTL_OPTION_OIDC) &&
        (is_public || CTL_HAS_ANY(ctl, CTL_WITH(PROVIDER), CTL_WITH(ID_TOKEN)))) {
        return ctl_usage(ctl, "give a token of gfsctl token create, or add --oidc");
    }
    if (result == CTL_OK) {
        result = take_subject(ctl, token.role, &file.subject);
    }
    if (result != CTL_OK) {
        return result;
    }
    char *path = choose_path(ctl);
    if (path == NULL) {
        return CTL_FAILED;
    }
    int lock_fd = token.role == AUTH_ROLE_USER ? lock_directory(ctl, path) : -1;
    file.path = path;
    result = fetch(ctl, &token, &file);
    if (lock_fd >= 0) {
        close(lock_fd);
    }
    free(path);
    return result;
}

COMMAND(
    "login", "TOKEN|- | --oidc [TOKEN]", "get a credential with a token, or sign in",
    "Creates a private key, has the cluster certify it, and stores both with the masters' "
    "addresses in ~/.gfs/credential. The credential renews itself whenever it is used. With -, the "
    "token is read from standard input. Repeating a login does not use the token again.\n\n"
    "With --oidc, you confirm a code at the cluster's identity provider, and the credential lasts "
    "12 hours at most. Only the first such login needs a TOKEN, from gfsctl oidc token.\n\n"
    "With --to and a machine's token, it fetches the credential of one daemon. If FILE is a "
    "credential of gfsctl security issue, that one becomes self-renewing.",
    "gfsctl login TOKEN\n"
    "gfsctl login TOKEN --role chunkserver --name node4 --to chunkserver.cred",
    (CTL_WITH(LOGIN_FILE), CTL_WITH(TOKEN_ROLE), CTL_WITH(LOGIN_NAME), CTL_WITH(CALLER_UIDS),
     CTL_WITH(CALLER_GIDS), CTL_WITH(DIRECTORY), CTL_WITH(KEEP_ROOT), CTL_WITH(LOCAL),
     CTL_WITH(OIDC), CTL_WITH(PROVIDER), CTL_WITH(ID_TOKEN)),
    0, 1, ctl_no_check, login_run, USERS, 7);
