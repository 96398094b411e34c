#include "ca.h"

#include <stdlib.h>

#include "client/lib/admin/admin.h"
#include "client/lib/session/session.h"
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
