#include "credentials.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "client/gfsctl/users/users.h"
#include "client/lib/ca/ca.h"
#include "common/masters/masters.h"
#include "common/process/process.h"
#include "daemons.h"
#include "local_files.h"

#define CA_DIR        "authority"
#define DAY_S         86400
#define OWN_TOKEN_S   300
#define ENROL_MS      30000
#define DIGEST_BYTES  8
#define NAME_ID_BYTES 6

const char *credentials_any(const struct plan *plan)
{
    for (int role = 0; role < PLAN_ADMIN; role++) {
        if (plan_has_credential(plan, role)) {
            return plan->credentials[role];
        }
    }
    return NULL;
}

static struct auth_subject subject_of(const struct plan *plan, enum plan_role role)
{
    static const enum auth_role roles[PLAN_ROLES] = {AUTH_ROLE_MASTER, AUTH_ROLE_CHUNKSERVER,
                                                     AUTH_ROLE_GATEWAY, AUTH_ROLE_GATEWAY,
                                                     AUTH_ROLE_USER};
    const struct auth_ranges everyone = {.count = 1, .list = {{1, UINT32_MAX - 1}}};
    struct auth_subject subject = {.role = roles[role]};
    char service[16] = "";
    if (role != PLAN_MASTER && role != PLAN_CHUNKSERVER) {
        snprintf(service, sizeof service, "%s@", plan_role_names[role]);
    }
    snprintf(subject.name, sizeof subject.name, "%.8s%.56s", service, plan->name);
    if (subject.role == AUTH_ROLE_GATEWAY) {
        subject.delegation = (struct auth_delegation){everyone, everyone, role == PLAN_MOUNT, "/"};
    }
    if (role == PLAN_ADMIN) {
        snprintf(subject.groups, sizeof subject.groups, AUTH_GROUP_ADMIN);
        /* Root's files have the same owner here as on the machine's mount. */
        if (geteuid() == 0) {
            subject.ids = (struct auth_ids){.has_uid = true, .gid_count = 1};
        }
    }
    return subject;
}

static enum ctl_exit make_directory(const struct plan *plan, enum plan_role role)
{
    char *parent = ctl_join(plan->layout.home, "credentials");
    enum ctl_exit result = local_files_mkdir(plan->ctl, parent, 0755);
    free(parent);
    return result == CTL_OK ? local_files_mkdir(plan->ctl, plan->credential_dirs[role], 0700)
                            : result;
}

enum ctl_exit credentials_create_ca(const struct plan *plan)
{
    const struct auth_subject master = subject_of(plan, PLAN_MASTER);
    const char *path = plan->credentials[PLAN_MASTER];
    char dir[PATH_MAX], cluster[AUTH_NAME_BYTES], issued[AUTH_PATH_BYTES],
        detail[AUTH_DETAIL_BYTES];
    uint8_t id[GFS_UUID_BYTES];
    int64_t now_s = time(NULL);
    snprintf(dir, sizeof dir, "%s/credentials/" CA_DIR, plan->layout.home);
    uuid_make(id);
    hex_encode(id, NAME_ID_BYTES, stpcpy(cluster, "gfs-"));
    if (make_directory(plan, PLAN_MASTER) != CTL_OK ||
        !LOCAL_FILES_RUN(plan->ctl, "rm", "-rf", dir)) {
        return CTL_FAILED;
    }
    if (auth_authority_make(dir, cluster, detail) != GFS_OK ||
        auth_issue(dir, &master, now_s - DAY_S, now_s + INT64_C(365) * DAY_S, issued, detail) !=
            GFS_OK) {
        return ctl_fail(plan->ctl, "cannot create the certificate authority: %s", detail);
    }
    if (rename(issued, path) != 0 || !whole_file_sync_name(path)) {
        return ctl_fail(plan->ctl, "cannot write %s: %s", path, strerror(errno));
    }
    return CTL_OK;
}

/* Sets of roles are masks. */
static unsigned held_roles(const struct plan *plan)
{
    unsigned roles = 0;
    for (int role = 0; role < PLAN_ADMIN; role++) {
        roles |= (unsigned)plan_has_credential(plan, role) << role;
    }
    return roles;
}

static unsigned planned_roles(const struct plan *plan)
{
    return (unsigned)plan_has_disks(plan) << PLAN_CHUNKSERVER |
           (unsigned)(plan_get(plan, SETTING_S3) != NULL) << PLAN_S3 |
           (unsigned)plan_shares_mount(plan) << PLAN_MOUNT;
}

static uint32_t timeout_of(const struct plan *plan)
{
    return plan->ctl->timeout_ms != 0 ? plan->ctl->timeout_ms : ENROL_MS;
}

static enum ctl_exit enrol(const struct plan *plan, const struct join_token *token, unsigned roles)
{
    struct enrolment_file files[PLAN_ROLES];
    struct enrolment enrolment = {.token = token, .files = files, .timeout_ms = timeout_of(plan)};
    char detail[AUTH_DETAIL_BYTES];
    for (int role = 0; role < PLAN_ROLES; role++) {
        if ((roles >> role & 1) == 0) {
            continue;
        }
        if (make_directory(plan, role) != CTL_OK) {
            return CTL_FAILED;
        }
        files[enrolment.count++] =
            (struct enrolment_file){plan->credentials[role], subject_of(plan, role)};
    }
    enum gfs_err err = enrolment_run(&enrolment, detail);
    if (err == GFS_ERR_OTHER_CLUSTER && credentials_any(plan) != NULL) {
        return ctl_fail(plan->ctl, "%s; to change this machine's cluster, run gfsctl leave first",
                        OUT_SAFE(detail));
    }
    return err == GFS_OK ? CTL_OK : ctl_fail(plan->ctl, "%s", OUT_SAFE(detail));
}

/* Returns whether the last run had another token. */
static bool remember_token(struct plan *plan, const struct join_token *token)
{
    const char *last = plan_get(plan, SETTING_TOKEN);
    uint8_t digest[AUTH_SHA256_BYTES];
    char text[2 * DIGEST_BYTES + 1];
    if (!auth_sha256(token->secret, sizeof token->secret, digest)) {
        return true;
    }
    hex_encode(digest, DIGEST_BYTES, text);
    bool is_new = last == NULL || strcmp(last, text) != 0;
    settings_set(&plan->settings, SETTING_TOKEN, text);
    return is_new;
}

/* The master's comes last: while it lists other masters, this is unfinished. */
enum gfs_err credentials_redirect(const struct plan *plan, const char *masters,
                                  char ret_detail[AUTH_DETAIL_BYTES])
{
    enum gfs_err err = GFS_OK;
    for (int role = PLAN_ROLES - 1; err == GFS_OK && role >= 0; role--) {
        if (plan_has_credential(plan, role)) {
            err = renewal_redirect(plan->credentials[role], masters, timeout_of(plan), ret_detail);
        }
        if (role == PLAN_ADMIN && err == GFS_ERR_ACCESS) { /* the daemons do not depend on it */
            err = GFS_OK;
        }
    }
    return err;
}

static enum ctl_exit discard(const struct plan *plan, enum plan_role role)
{
    return LOCAL_FILES_RUN(plan->ctl, "rm", "-rf", plan->credential_dirs[role]) ? CTL_OK
                                                                                : CTL_FAILED;
}

/* Deletes the revoked ones, and points the others at the token's masters if they know none of
 * them. Other failures are left to the enrolment, which explains them. */
static enum ctl_exit prepare_for_token(struct plan *plan, const struct join_token *token)
{
    char detail[AUTH_DETAIL_BYTES], known[AUTH_MASTERS_BYTES];
    for (int role = 0; role < PLAN_ROLES; role++) {
        if (!enrolment_masters(plan->credentials[role], known)) {
            continue;
        }
        bool has_moved = !connect_is_same_cluster(known, token->masters);
        enum gfs_err err = has_moved ? renewal_redirect(plan->credentials[role], token->masters,
                                                        timeout_of(plan), detail)
                                     : renewal_run(plan->credentials[role], token->masters,
                                                   timeout_of(plan), detail);
        bool is_useless =
            renewal_is_revoked(err, detail) || (role == PLAN_ADMIN && err == GFS_ERR_ACCESS);
        if (connect_is_silence(err)) {
            return ctl_fail(plan->ctl, "%s; if that master is down, name another with --master",
                            OUT_SAFE(detail));
        }
        /* From here on, a master at its old address is another machine's. */
        if (is_useless && role == PLAN_MASTER && plan_has_moved(plan) &&
            daemons_set_master_aside(plan) != CTL_OK) {
            return CTL_FAILED;
        }
        if (is_useless && discard(plan, role) != CTL_OK) {
            return CTL_FAILED;
        }
        plan->restarts |= (is_useless && role != PLAN_ADMIN) || (has_moved && err == GFS_OK);
    }
    /* The masters may take it for a machine that has lost its state, and revoke the rest. */
    return credentials_any(plan) == NULL ? discard(plan, PLAN_ADMIN) : CTL_OK;
}

static enum ctl_exit follow_masters(struct plan *plan, const char *masters)
{
    char detail[AUTH_DETAIL_BYTES];
    if (!masters_is_valid(masters) || strlen(masters) >= AUTH_MASTERS_BYTES) {
        return ctl_usage(plan->ctl, "--master: invalid list; write it as HOST:PORT,HOST:PORT");
    }
    char known[AUTH_MASTERS_BYTES];
    const char *any = credentials_any(plan);
    if (any == NULL || (enrolment_masters(any, known) && connect_is_same_cluster(known, masters))) {
        return CTL_OK; /* a start must not depend on the other machines */
    }
    plan->restarts = true;
    return credentials_redirect(plan, masters, detail) == GFS_OK
               ? CTL_OK
               : ctl_fail(plan->ctl, "%s", OUT_SAFE(detail));
}

enum ctl_exit credentials_join(struct plan *plan, const struct join_token *token)
{
    const struct ctl *ctl = plan->ctl;
    bool is_new = token != NULL && remember_token(plan, token);
    if (token != NULL && token->role == AUTH_ROLE_USER) {
        return ctl_fail(ctl, "this token is for a user; use it with gfsctl login");
    }
    enum ctl_exit result = is_new                ? prepare_for_token(plan, token)
                           : ctl->master != NULL ? follow_masters(plan, ctl->master)
                                                 : CTL_OK;
    if (result != CTL_OK) {
        return result;
    }
    bool has_master = plan_has_credential(plan, PLAN_MASTER);
    unsigned held = held_roles(plan), roles = held | planned_roles(plan);
    plan->has_master_token = is_new && token->role == AUTH_ROLE_MASTER;
    if (has_master && ctl_has(ctl, CTL_OPTION_NO_MASTER)) {
        return ctl_fail(
            ctl, "this machine has a master; docs/reference/machines.md says how to remove it");
    }
    /* A start must not depend on the token, or on the other machines. */
    if (!is_new && (has_master || (held != 0 && roles == held))) {
        return CTL_OK;
    }
    if (token == NULL) {
        return ctl_fail(ctl,
                        "a new kind of daemon needs a token; get one with gfsctl token create");
    }
    if (plan->has_master_token && !ctl_has(ctl, CTL_OPTION_NO_MASTER)) {
        if (child_check_program(ctl, plan->layout.bin, "gfs-master") != CTL_OK) {
            return CTL_FAILED;
        }
        roles |= 1U << PLAN_MASTER;
    }
    if (roles != 0 && enrol(plan, token, roles) != CTL_OK) {
        return CTL_FAILED;
    }
    return held_roles(plan) != 0
               ? CTL_OK
               : ctl_usage(ctl, "this machine would run nothing; name a DIR, --s3 or --mount");
}

static enum ctl_exit make_own_token(const struct plan *plan, struct tokens_wanted wanted,
                                    struct join_token *ret_token)
{
    char text[JOIN_TOKEN_TEXT_BYTES];
    wanted.valid_s = OWN_TOKEN_S;
    wanted.uses = 1;
    return tokens_create(plan->ctl, &wanted, text) == CTL_OK
               ? tokens_read(plan->ctl, text, ret_token)
               : CTL_FAILED;
}

static enum ctl_exit enrol_self(const struct plan *plan, struct auth_subject subject,
                                unsigned roles)
{
    struct join_token token;
    return make_own_token(plan, (struct tokens_wanted){.subject = subject}, &token) == CTL_OK
               ? enrol(plan, &token, roles)
               : CTL_FAILED;
}

static bool is_from_this_recovery(const Gfs__CaStatus *tokens, const char *id, int64_t began_s)
{
    for (size_t i = 0; i < tokens->n_tokens; i++) {
        const Gfs__CaToken *token = tokens->tokens[i];
        if (strcmp(token->id, id) == 0) {
            return token->replaces && token->until_s >= began_s + CREDENTIALS_INVITATION_S;
        }
    }
    return false;
}

enum ctl_exit credentials_revoke_old(const struct plan *plan, enum plan_role role, int64_t began_s)
{
    const struct auth_subject own = subject_of(plan, role);
    struct gfs *fs = plan->ctl->fs;
    Gfs__CaStatus *credentials = NULL, *tokens = NULL;
    enum gfs_err err = ca_list(fs, GFS_MSG_CA_CREDENTIALS, &credentials);
    err = err == GFS_OK ? ca_list(fs, GFS_MSG_CA_TOKENS, &tokens) : err;
    for (size_t i = 0; err == GFS_OK && i < credentials->n_credentials; i++) {
        const Gfs__CaCredential *one = credentials->credentials[i];
        bool is_own = strcmp(one->subject->name, own.name) == 0;
        bool is_old = role == PLAN_ADMIN
                          ? is_own
                          : !is_own && !is_from_this_recovery(tokens, one->token, began_s);
        if (is_old && one->subject->role == own.role && one->revoked_s == 0) {
            err = ca_call_revoke(fs, GFS_MSG_CA_REVOKE, one->serial);
        }
    }
    gfs__ca_status__free_unpacked(credentials, NULL);
    gfs__ca_status__free_unpacked(tokens, NULL);
    return err == GFS_OK ? CTL_OK : ctl_fail_gfs(plan->ctl, err, NULL);
}

enum ctl_exit credentials_complete(const struct plan *plan)
{
    char dir[PATH_MAX], masters[AUTH_MASTERS_BYTES];
    bool is_enrolled = enrolment_masters(plan->credentials[PLAN_MASTER], masters);
    unsigned held = held_roles(plan), roles = held | planned_roles(plan);
    snprintf(dir, sizeof dir, "%s/credentials/" CA_DIR, plan->layout.home);
    if (!is_enrolled && ca_import_directory(plan->ctl, dir) != CTL_OK) {
        return CTL_FAILED;
    }
    if ((!is_enrolled || roles != held) &&
        enrol_self(plan, (struct auth_subject){.role = AUTH_ROLE_MASTER}, roles) != CTL_OK) {
        return CTL_FAILED;
    }
    if (access(dir, F_OK) == 0 && !LOCAL_FILES_RUN(plan->ctl, "rm", "-r", dir)) {
        return CTL_FAILED;
    }
    /* The token may have been used during a rebuild, which could not tell yet. */
    char detail[AUTH_DETAIL_BYTES];
    bool is_unknown =
        plan->has_master_token && plan_has_credential(plan, PLAN_ADMIN) &&
        renewal_run(plan->credentials[PLAN_ADMIN], "", timeout_of(plan), detail) == GFS_ERR_ACCESS;
    if (is_unknown && discard(plan, PLAN_ADMIN) != CTL_OK) {
        return CTL_FAILED;
    }
    if (plan_has_credential(plan, PLAN_ADMIN)) {
        return CTL_OK;
    }
    /* A recovery that was given up here has deleted the file of an earlier one. */
    if (plan->has_master_token && credentials_revoke_old(plan, PLAN_ADMIN, 0) != CTL_OK) {
        return CTL_FAILED;
    }
    return enrol_self(plan, subject_of(plan, PLAN_ADMIN), 1U << PLAN_ADMIN);
}

static int missing_masters(const struct plan *plan, int present)
{
    const char *planned = plan_get(plan, SETTING_MASTERS);
    int missing = (planned != NULL ? (int)strtol(planned, NULL, 10) : 0) - present;
    return missing > 0 ? missing : 0;
}

/* The limit counts only masters that this token has admitted. */
static enum ctl_exit save_new_token(const struct plan *plan, int masters, bool replaces,
                                    char ret_token[JOIN_TOKEN_TEXT_BYTES])
{
    const struct tokens_wanted wanted = {
        .subject.role = AUTH_ROLE_MASTER,
        .valid_s = CREDENTIALS_INVITATION_S,
        .masters_max = masters > 0 ? (uint32_t)masters : JOIN_TOKEN_NO_MASTERS,
        .replaces = replaces,
    };
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/token", plan->layout.home);
    return tokens_create(plan->ctl, &wanted, ret_token) == CTL_OK
               ? local_files_write(plan->ctl, path, 0600, ret_token)
               : CTL_FAILED;
}

/* False if the masters cannot tell: a start must not depend on it. */
static bool is_revoked(const struct plan *plan, const char *text)
{
    struct join_token token;
    char id[AUTH_TOKEN_ID_CHARS + 1];
    Gfs__CaStatus *list = NULL;
    if (join_token_parse(text, &token) != NULL ||
        ca_list(plan->ctl->fs, GFS_MSG_CA_TOKENS, &list) != GFS_OK) {
        return false;
    }
    join_token_id(&token, id);
    bool is_found = false;
    for (size_t i = 0; i < list->n_tokens; i++) {
        is_found |= list->tokens[i]->revoked && strcmp(list->tokens[i]->id, id) == 0;
    }
    gfs__ca_status__free_unpacked(list, NULL);
    return is_found;
}

enum ctl_exit credentials_invite(const struct plan *plan, const char *masters,
                                 char ret_token[JOIN_TOKEN_TEXT_BYTES])
{
    int missing = missing_masters(plan, (int)masters_count(masters));
    char path[PATH_MAX];
    struct stat st;
    snprintf(path, sizeof path, "%s/token", plan->layout.home);
    ret_token[0] = '\0';
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return save_new_token(plan, missing, false, ret_token);
    }
    bool lasts = fstat(fileno(file), &st) == 0 &&
                 time(NULL) - st.st_mtime < CREDENTIALS_INVITATION_S &&
                 fgets(ret_token, JOIN_TOKEN_TEXT_BYTES, file) != NULL;
    fclose(file);
    if (lasts && is_revoked(plan, ret_token)) {
        ret_token[0] = '\0';
    }
    if (!lasts && missing > 0 && save_new_token(plan, missing, false, ret_token) != CTL_OK) {
        ctl_fail(plan->ctl, "warning: the cluster runs without a new token for other machines");
    }
    return CTL_OK;
}

/* ---- recovery ---- */
static enum ctl_exit open_master_file(const struct plan *plan, const char *path,
                                      struct auth_file **ret_file)
{
    char detail[AUTH_DETAIL_BYTES];
    if (auth_file_open(path, ret_file, detail) != GFS_OK) {
        return ctl_fail(plan->ctl, "%s", OUT_SAFE(detail));
    }
    const Gfs__CaRenewal *renewal = auth_file_renewal(*ret_file);
    if (renewal == NULL || renewal->issuer == NULL) {
        return ctl_fail(plan->ctl,
                        "%s is not the self-renewing credential of a master, such as "
                        "credentials/master/credential in a state directory",
                        OUT_SAFE(path));
    }
    return CTL_OK;
}

enum ctl_exit credentials_check_saved(const struct plan *plan, const char *path)
{
    struct auth_file *saved = NULL, *own = NULL;
    char detail[AUTH_DETAIL_BYTES];
    const char *own_path = credentials_any(plan);
    enum ctl_exit result = open_master_file(plan, path, &saved);
    if (result == CTL_OK && own_path != NULL && auth_file_open(own_path, &own, detail) == GFS_OK &&
        strcmp(auth_file_subject(own)->cluster, auth_file_subject(saved)->cluster) != 0) {
        result =
            ctl_fail(plan->ctl, "%s and %s belong to different clusters", OUT_SAFE(path), own_path);
    }
    auth_file_free(own);
    auth_file_free(saved);
    return result;
}

/* The saved credential itself may have been revoked, or belong to a machine that comes back. */
enum ctl_exit credentials_start_over(const struct plan *plan, const char *path)
{
    struct auth_file *saved = NULL;
    char detail[AUTH_DETAIL_BYTES];
    enum ctl_exit result = open_master_file(plan, path, &saved);
    if (result == CTL_OK) {
        result = make_directory(plan, PLAN_MASTER);
    }
    if (result == CTL_OK && auth_file_derive(saved, plan->name, plan_get(plan, SETTING_LISTEN),
                                             plan->credentials[PLAN_MASTER], detail) != GFS_OK) {
        result = ctl_fail(plan->ctl, "%s", OUT_SAFE(detail));
    }
    for (int role = PLAN_MASTER + 1; result == CTL_OK && role < PLAN_ROLES; role++) {
        result = discard(plan, role);
    }
    auth_file_free(saved);
    return result;
}

enum ctl_exit credentials_reissue(const struct plan *plan, char ret_token[JOIN_TOKEN_TEXT_BYTES])
{
    const struct tokens_wanted wanted = {.subject.role = AUTH_ROLE_MASTER, .replaces = true};
    struct auth_file *file = NULL;
    struct join_token token;
    enum ctl_exit result = open_master_file(plan, plan->credentials[PLAN_MASTER], &file);
    if (result == CTL_OK) {
        result = save_new_token(plan, missing_masters(plan, 1), true, ret_token);
    }
    if (result == CTL_OK) {
        result = make_own_token(plan, wanted, &token);
    }
    if (result == CTL_OK) {
        /* The master's certificate may be from a CA that has been retired since. */
        const ProtobufCBinaryData ca = auth_file_renewal(file)->issuer->certificate;
        result = auth_sha256(ca.data, ca.len, token.pin)
                     ? enrol(plan, &token, held_roles(plan) | planned_roles(plan))
                     : ctl_fail(plan->ctl, "out of memory");
    }
    auth_file_free(file);
    return result;
}

bool credentials_make_default(const struct plan *plan)
{
    const char *home = getenv("HOME"), *admin = plan->credentials[PLAN_ADMIN];
    char dir[PATH_MAX], link[PATH_MAX], target[PATH_MAX];
    struct stat st;
    if (home == NULL || stat(home, &st) != 0 || st.st_uid != geteuid() ||
        getenv("GFS_CREDENTIAL") != NULL) {
        return false;
    }
    snprintf(dir, sizeof dir, "%s/.gfs", home);
    snprintf(link, sizeof link, "%s/.gfs/credential", home);
    if (realpath(link, target) != NULL) {
        return strcmp(target, admin) == 0;
    }
    if (errno != ENOENT || access("/etc/gfs/credential", R_OK) == 0) {
        return false;
    }
    mkdir(dir, 0700);
    unlink(link); /* at most a link to a cluster that was deleted */
    return symlink(admin, link) == 0;
}
