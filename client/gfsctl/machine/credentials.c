#include "credentials.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "client/gfsctl/users/users.h"
#include "common/process/process.h"
#include "gfs_limits.h"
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

int credentials_count_masters(const char *masters)
{
    int count = 1;
    for (; *masters != '\0'; masters++) {
        count += *masters == ',';
    }
    return count;
}

/* Host names are often equal on cloned machines, so the address is the name. */
static struct auth_subject subject_of(const struct plan *plan, enum plan_role role)
{
    static const enum auth_role roles[PLAN_ROLES] = {AUTH_ROLE_MASTER, AUTH_ROLE_CHUNKSERVER,
                                                     AUTH_ROLE_GATEWAY, AUTH_ROLE_GATEWAY,
                                                     AUTH_ROLE_USER};
    const struct auth_ranges everyone = {.count = 1, .list = {{1, UINT32_MAX - 1}}};
    const char *listen = plan_get(plan, SETTING_LISTEN);
    struct auth_subject subject = {.role = roles[role]};
    char service[16] = "", ip[ADDR_TEXT_MAX_BYTES], port[8] = "";
    ports_strip(listen, ip);
    if (role != PLAN_MASTER && role != PLAN_CHUNKSERVER) {
        snprintf(service, sizeof service, "%s@", plan_role_names[role]);
    }
    if (addr_port(listen) != GFS_PORT_MASTER_DEFAULT) {
        snprintf(port, sizeof port, "-%d", (uint16_t)addr_port(listen));
    }
    snprintf(subject.name, sizeof subject.name, "%.8s%.45s%s", service, ip, port);
    if (subject.role == AUTH_ROLE_GATEWAY) {
        subject.delegation = (struct auth_delegation){everyone, everyone, role == PLAN_MOUNT, "/"};
    }
    if (role == PLAN_ADMIN) {
        snprintf(subject.groups, sizeof subject.groups, AUTH_GROUP_ADMIN);
        subject.ids = (struct auth_ids){.has_uid = true,
                                        .uid = geteuid(),
                                        .gid_count = 1,
                                        .gids = {getegid()}};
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
    auth_hex(id, NAME_ID_BYTES, stpcpy(cluster, "gfs-"));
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

static enum ctl_exit enrol(const struct plan *plan, const struct join_token *token, unsigned roles)
{
    struct enrolment_file files[PLAN_ROLES];
    struct enrolment enrolment = {.token = token,
                                  .files = files,
                                  .timeout_ms = plan->ctl->timeout_ms != 0 ? plan->ctl->timeout_ms
                                                                           : ENROL_MS};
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
    return enrolment_run(&enrolment, detail) == GFS_OK
               ? CTL_OK
               : ctl_fail(plan->ctl, "%s", OUT_SAFE(detail));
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
    auth_hex(digest, DIGEST_BYTES, text);
    bool is_new = last == NULL || strcmp(last, text) != 0;
    settings_set(&plan->settings, SETTING_TOKEN, text);
    return is_new;
}

enum ctl_exit credentials_join(struct plan *plan, const struct join_token *token)
{
    const struct ctl *ctl = plan->ctl;
    bool has_master = plan_has_credential(plan, PLAN_MASTER);
    bool is_new = token != NULL && remember_token(plan, token);
    unsigned held = held_roles(plan), roles = held | planned_roles(plan);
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
    if (token->role == AUTH_ROLE_USER) {
        return ctl_fail(ctl, "this token is for a user; use it with gfsctl login");
    }
    if (is_new && token->role == AUTH_ROLE_MASTER && !ctl_has(ctl, CTL_OPTION_NO_MASTER)) {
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

static enum ctl_exit enrol_self(const struct plan *plan, struct auth_subject subject,
                                unsigned roles)
{
    const struct tokens_wanted wanted = {.subject = subject, .valid_s = OWN_TOKEN_S, .uses = 1};
    char text[JOIN_TOKEN_TEXT_BYTES];
    struct join_token token;
    if (tokens_create(plan->ctl, &wanted, text) != CTL_OK ||
        tokens_read(plan->ctl, text, &token) != CTL_OK) {
        return CTL_FAILED;
    }
    return enrol(plan, &token, roles);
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
    if (plan_has_credential(plan, PLAN_ADMIN)) {
        return CTL_OK;
    }
    return enrol_self(plan, subject_of(plan, PLAN_ADMIN), 1U << PLAN_ADMIN);
}

enum ctl_exit credentials_invite(const struct plan *plan, int missing_masters,
                                 char ret_token[JOIN_TOKEN_TEXT_BYTES])
{
    char path[PATH_MAX];
    struct stat st;
    snprintf(path, sizeof path, "%s/token", plan->layout.home);
    ret_token[0] = '\0';
    FILE *file = fopen(path, "re");
    if (file != NULL) {
        bool lasts = fstat(fileno(file), &st) == 0 && time(NULL) - st.st_mtime < DAY_S &&
                     fgets(ret_token, JOIN_TOKEN_TEXT_BYTES, file) != NULL;
        fclose(file);
        if (lasts || missing_masters == 0) {
            return CTL_OK;
        }
    }
    /* The limit counts only masters that this token has admitted. */
    const struct tokens_wanted wanted = {
        .subject.role = AUTH_ROLE_MASTER,
        .valid_s = DAY_S,
        .masters_max = missing_masters > 0 ? (uint32_t)missing_masters : JOIN_TOKEN_NO_MASTERS,
    };
    if (tokens_create(plan->ctl, &wanted, ret_token) != CTL_OK) {
        return CTL_FAILED;
    }
    return local_files_write(plan->ctl, path, 0600, ret_token);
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
