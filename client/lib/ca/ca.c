#include "ca.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/admin/admin.h"
#include "client/lib/session/session.h"
#include "common/base/base.h"
#include "common/enrolment/enrolment.h"
#include "common/process/process.h"

#define FEATURE "certificate authority"

enum gfs_err ca_call(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                     Gfs__CaStatus **ret_status)
{
    return newer_request(fs, type, msg, "ca", NULL, FEATURE, ret_status);
}

enum gfs_err ca_call_revoke(struct gfs *fs, enum gfs_msg type, const char *name)
{
    Gfs__CaRevokeRequest request = GFS__CA_REVOKE_REQUEST__INIT;
    uint8_t op_id[GFS_UUID_BYTES];
    uuid_make(op_id);
    request.op_id = (ProtobufCBinaryData){sizeof(op_id), op_id};
    request.name = (char *)name;
    return ca_call(fs, type, &request.base, NULL);
}

static bool is_whole(const Gfs__CaStatus *status)
{
    for (size_t i = 0; i < status->n_credentials; i++) {
        const Gfs__CaSubject *subject = status->credentials[i]->subject;
        if (subject == NULL || subject->role > AUTH_ROLE_MASTER) {
            return false;
        }
    }
    return status->fingerprint.len == AUTH_SHA256_BYTES &&
           (unsigned)status->phase <= GFS__CA_PHASE__CA_REISSUE;
}

enum gfs_err ca_list(struct gfs *fs, enum gfs_msg type, Gfs__CaStatus **ret_status)
{
    Gfs__CaListRequest request = GFS__CA_LIST_REQUEST__INIT;
    Gfs__CaStatus *page = NULL, *all = NULL;
    uint8_t scratch[1024];
    ProtobufCBufferSimple pages = PROTOBUF_C_BUFFER_SIMPLE_INIT(scratch); /* concatenation merges */
    enum gfs_err err = GFS_OK;
    do {
        Gfs__CaStatus *previous = page;
        err = ca_call(fs, type, &request.base, &page);
        if (err != GFS_OK) {
            break;
        }
        if (previous != NULL) {
            page->names_version = previous->names_version;
        }
        gfs__ca_status__free_unpacked(previous, NULL);
        size_t before = pages.len, bytes = gfs__ca_status__pack_to_buffer(page, &pages.base);
        if (pages.len != before + bytes) {
            err = failure_set(GFS_ERR_NO_MEMORY, "ca: out of memory");
        }
        request.after = page->next;
    } while (err == GFS_OK && page->next[0] != '\0');
    gfs__ca_status__free_unpacked(page, NULL);
    if (err == GFS_OK) {
        all = gfs__ca_status__unpack(NULL, pages.len, pages.data);
    }
    PROTOBUF_C_BUFFER_SIMPLE_CLEAR(&pages);
    if (all == NULL || !is_whole(all)) {
        gfs__ca_status__free_unpacked(all, NULL);
        return err != GFS_OK ? err : failure_set(GFS_ERR_PROTO, "ca: the reply is malformed");
    }
    *ret_status = all;
    return GFS_OK;
}

static bool is_user(const Gfs__CaSubject *subject, const char *name)
{
    return subject != NULL && subject->role == AUTH_ROLE_USER && strcmp(subject->name, name) == 0;
}

/* Without a valid credential of a daemon, the name would mean a user who has only S3 keys. */
static bool means_only_machine(const Gfs__CaStatus *issued, const Gfs__CaStatus *tokens,
                               const char *name)
{
    bool has_daemon = false, has_user = false;
    for (size_t i = 0; i < issued->n_credentials; i++) {
        const Gfs__CaCredential *one = issued->credentials[i];
        const char *at = strrchr(one->subject->name, '@');
        has_daemon |= one->subject->role != AUTH_ROLE_USER && one->revoked_s == 0 &&
                      strcmp(at != NULL ? at + 1 : one->subject->name, name) == 0;
        has_user |= is_user(one->subject, name);
    }
    for (size_t i = 0; i < tokens->n_tokens; i++) {
        has_user |= is_user(tokens->tokens[i]->subject, name);
    }
    return has_daemon && !has_user;
}

/* Masters up to 0.5.0 know only the plain name, so that is sent wherever it is unambiguous. */
enum gfs_err ca_revoke_machine(struct gfs *fs, const char *name)
{
    Gfs__CaStatus *issued = NULL, *tokens = NULL;
    char marked[sizeof MACHINE_PREFIX + AUTH_NAME_BYTES];
    snprintf(marked, sizeof marked, MACHINE_PREFIX "%s", name);
    enum gfs_err err = ca_list(fs, GFS_MSG_CA_CREDENTIALS, &issued);
    err = err == GFS_OK ? ca_list(fs, GFS_MSG_CA_TOKENS, &tokens) : err;
    if (err == GFS_OK) {
        assert(issued != NULL && tokens != NULL);
        err = ca_call_revoke(fs, GFS_MSG_CA_REVOKE,
                             means_only_machine(issued, tokens, name) ? name : marked);
    }
    gfs__ca_status__free_unpacked(issued, NULL);
    gfs__ca_status__free_unpacked(tokens, NULL);
    return err;
}

bool ca_is_ours(const struct gfs *fs, ProtobufCBinaryData certificate)
{
    Gfs__CaAuthority authority = {.certificate = certificate}, *list = &authority;
    const Gfs__CaChain chain = {.authorities = &list, .n_authorities = 1};
    char detail[AUTH_DETAIL_BYTES];
    struct auth_file *file = NULL;
    size_t first = 0;
    bool is_ours = auth_file_open(auth_path(fs->auth), &file, detail) == GFS_OK &&
                   auth_file_find(file, &chain, &first);
    auth_file_free(file);
    return is_ours;
}

bool ca_issued_credential(const char *option)
{
    char path[AUTH_PATH_BYTES], masters[AUTH_MASTERS_BYTES];
    enrolment_find_credential(option, path);
    return enrolment_masters(path, masters);
}

bool ca_renews_on_schedule(const struct gfs *fs)
{
    return auth_renews_on_schedule(fs->auth);
}

bool ca_is_sign_in(const struct gfs *fs)
{
    return auth_is_sign_in(fs->auth);
}

int64_t ca_warning_s(const struct gfs *fs)
{
    return auth_warning_s(fs->auth);
}
