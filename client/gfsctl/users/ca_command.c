/* gfsctl ca: the certificate authority in the masters. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/lib/ca/ca.h"
#include "cluster_names.h"
#include "common/process/process.h"
#include "gfs_object.h"
#include "users.h"

#define RENEW_MS       30000U
#define POLL_US        250000U
#define PATIENCE_POLLS 40U /* before it names what a rotation waits for */
#define NAMED_MAX      10U
#define ROW            "%-24s  %-11s  %-32s  %-19s  %-9s  %s\n"

/* ---- import ---- */

static enum ctl_exit add_names(void *arg, struct roster *roster)
{
    const struct roster *imported = arg;
    for (size_t i = 0; i < imported->count; i++) {
        const struct roster_entry *entry = &imported->entries[i];
        if (roster_by_name(roster, entry->kind, entry->name) == NULL) {
            roster_set(roster, entry->kind, entry->name, &entry->ids);
        }
    }
    return CTL_OK;
}

static enum gfs_err send_import(struct gfs *fs, Gfs__CaImportRequest request,
                                struct auth_issued *issued, size_t count)
{
    Gfs__CaCredential *records = ctl_alloc((count + 1) * sizeof(*records));
    request.credentials = (Gfs__CaCredential **)ctl_alloc((count + 1) * sizeof(void *));
    for (size_t i = 0; i < count; i++) {
        gfs__ca_credential__init(&records[i]);
        records[i].serial = issued[i].serial;
        records[i].subject = auth_subject_to_wire(&issued[i].subject);
        records[i].until_s = issued[i].until_s;
        records[i].revoked_s = issued[i].revoked_s;
        request.credentials[request.n_credentials++] = &records[i];
    }
    enum gfs_err err = ca_call(fs, GFS_MSG_CA_IMPORT, &request.base, NULL);
    for (size_t i = 0; i < count; i++) {
        free(records[i].subject);
    }
    free((void *)request.credentials);
    free(records);
    return err;
}

enum ctl_exit ca_import_directory(const struct ctl *ctl, const char *dir)
{
    Gfs__CaImportRequest request = GFS__CA_IMPORT_REQUEST__INIT;
    char detail[AUTH_DETAIL_BYTES], *names = ctl_join(dir, "names");
    struct auth_issued *issued = NULL;
    struct roster roster = {0};
    size_t count = 0;
    enum ctl_exit result = CTL_OK;
    struct stat st;
    bool has_lists = stat(dir, &st) == 0 && S_ISDIR(st.st_mode);
    if (gfs_credential_end_ms(ctl->fs) == 0) { /* the key must not travel without TLS */
        result = ctl_fail(ctl, "this needs credentials; see gfsctl help security");
    } else if ((has_lists && (auth_list(dir, &issued, &count, detail) != GFS_OK ||
                              !roster_read(names, false, &roster, detail))) ||
               auth_ca_read(dir, &request.certificate, &request.key, detail) != GFS_OK) {
        result = ctl_fail(ctl, "%s", detail);
    } else if (!ca_is_ours(ctl->fs, request.certificate)) {
        result = ctl_fail(ctl, "%s is not the CA of this cluster", dir);
    } else {
        result = ca_report(ctl, send_import(ctl->fs, request, issued, count));
    }
    if (result == CTL_OK) {
        result = cluster_names_edit(ctl, add_names, &roster);
    }
    if (request.key.len > 0) {
        explicit_bzero(request.key.data, request.key.len);
    }
    free(request.key.data);
    free(request.certificate.data);
    roster_release(&roster);
    free(issued);
    free(names);
    return result;
}

static enum ctl_exit run_import(const struct ctl *ctl)
{
    return ca_import_directory(ctl, ctl->args[1]);
}

/* ---- ls, status ---- */

static const char *role_of(const Gfs__CaCredential *credential)
{
    return auth_role_name((enum auth_role)credential->subject->role);
}

static const char *state_of(const Gfs__CaCredential *credential, int64_t now_s)
{
    if (credential->revoked_s != 0) {
        return "revoked";
    }
    if (credential->awaited) {
        return "outdated";
    }
    if (credential->until_s <= now_s) {
        return "expired";
    }
    return credential->problem[0] != '\0' ? "refused" : "valid";
}

static int by_name(const void *one, const void *other)
{
    const Gfs__CaSubject *a = (*(Gfs__CaCredential *const *)one)->subject;
    const Gfs__CaSubject *b = (*(Gfs__CaCredential *const *)other)->subject;
    return a->role != b->role ? (int)b->role - (int)a->role : strcmp(a->name, b->name);
}

static void print_credentials(const struct ctl *ctl, const Gfs__CaStatus *status)
{
    struct out_list list = {0};
    if (status->n_credentials > 0) {
        qsort((void *)status->credentials, status->n_credentials, sizeof(void *), by_name);
    }
    if (!ctl->json) {
        printf(ROW, "NAME", "ROLE", "SERIAL", "UNTIL", "RENEWAL", "STATE");
    }
    for (size_t i = 0; i < status->n_credentials; i++) {
        const Gfs__CaCredential *credential = status->credentials[i];
        const char *renewal = credential->key_hash.len > 0 ? "automatic" : "manual";
        if (!ctl->json) {
            printf(ROW, OUT_SAFE(credential->subject->name), role_of(credential),
                   OUT_SAFE(credential->serial), OUT_TIME(credential->until_s * 1000), renewal,
                   state_of(credential, status->now_s));
            continue;
        }
        cJSON *object = out_object();
        out_add_text(object, "name", credential->subject->name);
        out_add_text(object, "role", role_of(credential));
        out_add_text(object, "groups",
                     credential->is_identified ? credential->present_groups
                                               : credential->subject->groups);
        out_add_text(object, "problem", credential->problem);
        out_add_text(object, "directory", credential->subject->directory);
        out_add_text(object, "serial", credential->serial);
        out_add_text(object, "token", credential->token);
        out_add_seconds(object, "until", credential->until_s * 1000);
        out_add_text(object, "renewal", renewal);
        out_add_text(object, "state", state_of(credential, status->now_s));
        out_list_add(&list, object);
    }
    if (ctl->json) {
        out_list_end(&list);
    }
}

static void print_awaited(FILE *to, const Gfs__CaStatus *status)
{
    size_t count = 0;
    for (size_t i = 0; i < status->n_credentials; i++) {
        const Gfs__CaCredential *credential = status->credentials[i];
        if (credential->awaited && count++ < NAMED_MAX) {
            fprintf(to, "%s%s %s%s", count == 1 ? "waiting for " : ", ", role_of(credential),
                    OUT_SAFE(credential->subject->name),
                    credential->key_hash.len == 0 ? " (issued by hand)" : "");
        }
    }
    if (count > 0) {
        fprintf(to, "%s; start or revoke them, or run gfsctl ca rotate --force\n",
                count > NAMED_MAX ? " and others" : "");
    }
}

static void print_status(const struct ctl *ctl, const Gfs__CaStatus *status)
{
    static const char *const phases[] = {"none", "trust", "reissue"};
    char fingerprint[2 * AUTH_SHA256_BYTES + 1], lifetime[VALUE_TEXT_BYTES];
    hex_encode(status->fingerprint.data, AUTH_SHA256_BYTES, fingerprint);
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "fingerprint", fingerprint);
        out_add_u64(object, "lifetime_s", status->lifetime_s);
        out_add_text(object, "rotation", phases[status->phase]);
        out_json(object);
        return;
    }
    value_format_duration(status->lifetime_s * VALUE_SECOND_NS, lifetime);
    printf("fingerprint  %s\nlifetime     %s\nrotation     %s\n", fingerprint, lifetime,
           phases[status->phase]);
    print_awaited(stdout, status);
}

static enum ctl_exit run_show(const struct ctl *ctl)
{
    Gfs__CaStatus *status = NULL;
    enum gfs_err err = ca_list(ctl->fs, GFS_MSG_CA_CREDENTIALS, &status);
    if (err == GFS_OK && ctl->args[0][0] == 'l') {
        print_credentials(ctl, status);
    } else if (err == GFS_OK) {
        print_status(ctl, status);
    }
    gfs__ca_status__free_unpacked(status, NULL);
    return ca_report(ctl, err);
}

/* ---- rotate, revoke, renew ---- */

static enum ctl_exit run_rotate(const struct ctl *ctl)
{
    static const char *const steps[] = {"the old CA is retired", "distributing the new CA",
                                        "reissuing all credentials"};
    Gfs__CaRotateRequest request = GFS__CA_ROTATE_REQUEST__INIT;
    Gfs__CaPhase phase = GFS__CA_PHASE__CA_STEADY;
    uint8_t op_id[GFS_UUID_BYTES];
    uuid_make(op_id);
    request.op_id = (ProtobufCBinaryData){sizeof(op_id), op_id};
    request.force = ctl_has(ctl, CTL_OPTION_ROTATE_ANYWAY);
    enum gfs_err err = ca_call(ctl->fs, GFS_MSG_CA_ROTATE, &request.base, NULL);
    for (unsigned polls = 0; err == GFS_OK; polls++) {
        Gfs__CaStatus *status = NULL;
        err = ca_list(ctl->fs, GFS_MSG_CA_CREDENTIALS, &status);
        if (err != GFS_OK) {
            break;
        }
        if (status->phase != phase) {
            phase = status->phase;
            polls = 0;
            fprintf(stderr, "%s\n", steps[phase]);
        } else if (polls == PATIENCE_POLLS) {
            print_awaited(stderr, status);
        }
        gfs__ca_status__free_unpacked(status, NULL);
        if (phase == GFS__CA_PHASE__CA_STEADY) {
            return run_show(ctl);
        }
        usleep(POLL_US);
    }
    return ca_report(ctl, err);
}

static bool warn_of_key(void *user, const struct gfs_s3_key *key)
{
    if (strcmp(key->user, user) != 0) {
        return true;
    }
    fprintf(stderr, "gfsctl: warning: the user's S3 keys still work; run gfsctl s3 key rm %s\n",
            OUT_SAFE(key->user));
    return false;
}

static enum ctl_exit run_revoke(const struct ctl *ctl)
{
    Gfs__CaStatus *status = NULL;
    size_t manual = 0;
    enum gfs_err err = ca_list(ctl->fs, GFS_MSG_CA_CREDENTIALS, &status);
    if (err != GFS_OK) {
        return ca_report(ctl, err);
    }
    for (size_t i = 0; i < status->n_credentials; i++) {
        const Gfs__CaCredential *one = status->credentials[i];
        manual += one->subject->role >= AUTH_ROLE_CHUNKSERVER && one->key_hash.len == 0 &&
                  !one->replaced && one->revoked_s == 0 && one->until_s > status->now_s;
    }
    gfs__ca_status__free_unpacked(status, NULL);
    cluster_names_keep_key_users(ctl); /* it removes their keys too */
    const char *machine = machine_of_argument(ctl->args[1]);
    err = machine != NULL ? ca_revoke_machine(ctl->fs, machine)
                          : ca_call_revoke(ctl->fs, GFS_MSG_CA_REVOKE, ctl->args[1]);
    if (err == GFS_OK && manual > 0) {
        fprintf(stderr,
                "gfsctl: warning: %s with manual renewal will not learn of this; see gfsctl ca ls, "
                "and convert each with gfsctl login TOKEN --to FILE\n",
                OUT_COUNT(manual, "server"));
    }
    if (err == GFS_OK &&
        gfs_s3_keys(ctl->fs, NULL, NULL, warn_of_key, (void *)ctl->args[1]) != GFS_OK) {
        fprintf(stderr, "gfsctl: warning: S3 keys were not checked; see gfsctl s3 key ls\n");
    }
    return ca_report(ctl, err);
}

static enum ctl_exit run_renew(const struct ctl *ctl)
{
    char detail[AUTH_DETAIL_BYTES];
    const char *masters = ctl->master != NULL ? ctl->master : getenv("GFS_MASTER");
    enum gfs_err err = renewal_run(ctl->args[1], masters != NULL ? masters : "",
                                   ctl->timeout_ms != 0 ? ctl->timeout_ms : RENEW_MS, detail);
    return err == GFS_OK ? CTL_OK : ctl_fail(ctl, "%s", detail);
}

static enum ctl_exit ca_command_run(struct ctl *ctl)
{
    static const struct {
        const char *name;
        int arg_count;
        enum ctl_exit (*run)(const struct ctl *ctl);
    } verbs[] = {
        {"status", 1, run_show},   {"ls", 1, run_show},       {"list", 1, run_show},
        {"rotate", 1, run_rotate}, {"revoke", 2, run_revoke}, {"import", 2, run_import},
        {"renew", 2, run_renew},
    };
    for (size_t i = 0; i < sizeof(verbs) / sizeof(*verbs); i++) {
        if (strcmp(verbs[i].name, ctl->args[0]) != 0 || verbs[i].arg_count != ctl->arg_count ||
            (ctl_has(ctl, CTL_OPTION_ROTATE_ANYWAY) && verbs[i].run != run_rotate)) {
            continue;
        }
        enum ctl_exit result = verbs[i].run == run_renew ? CTL_OK : connect_open(ctl);
        return result == CTL_OK ? verbs[i].run(ctl) : result;
    }
    return ctl_usage(ctl,
                     "use ca status, ls, revoke NAME, rotate [--force], import DIR or renew FILE");
}

COMMAND(
    "ca", "status|ls|revoke|rotate|import|renew [NAME]",
    "manage the cluster's certificate authority",
    "ls lists the credentials. revoke NAME revokes those of a user or machine, or the one with "
    "that serial number. revoke host:NAME means only the machine, if a user has the same name.\n\n"
    "rotate replaces the certificate authority (CA) while the cluster runs, and waits until "
    "the old one is retired. The rotation continues if this is interrupted; status shows what "
    "it waits for. With --force, machines that are down catch up when they return, and "
    "credentials that were issued by hand stop working.\n\n"
    "import DIR hands a CA of gfsctl security init to the masters. After a restore, DIR may be "
    "a master's credential. renew FILE renews a self-renewing credential now.",
    "gfsctl ca ls\n"
    "gfsctl ca revoke ann\n"
    "gfsctl ca rotate",
    (CTL_WITH(ROTATE_ANYWAY), CTL_WITH(LOCAL)), 1, 2, ctl_no_check, ca_command_run, USERS, 9);
