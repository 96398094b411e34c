/*
 * Opening and closing files. Permissions are checked once, at the open. The client gets a proof of
 * that, an HMAC under the session's secret, which a later leader accepts in their place.
 */
#include <endian.h>
#include <stdio.h>
#include <string.h>

#include "common/audit/audit.h"
#include "master/fs/retention/retention_module.h"
#include "master/fs/wait/wait.h"
#include "sessions_shell.h"

#define PROOF_BYTES 16U

/* ---- proofs -------------------------------------------------------------------------------- */

/* Without credentials there are no permissions to prove: *ret_key is NULL. */
static enum gfs_err make_key(const struct session *session, struct auth_hmac **ret_key)
{
    *ret_key = session->record.owner != 0 ? auth_hmac_new(session->record.secret) : NULL;
    return session->record.owner != 0 && *ret_key == NULL ? GFS_ERR_NO_MEMORY : GFS_OK;
}

static enum gfs_err sign(const struct auth_hmac *key, ProtobufCBinaryData text,
                         uint8_t ret_proof[AUTH_HMAC_BYTES])
{
    memset(ret_proof, 0, AUTH_HMAC_BYTES);
    return key == NULL || auth_hmac(key, text.data, text.len, ret_proof) ? GFS_OK
                                                                         : GFS_ERR_NO_MEMORY;
}

static enum gfs_err verify(const struct auth_hmac *key, ProtobufCBinaryData text,
                           ProtobufCBinaryData given)
{
    uint8_t proof[AUTH_HMAC_BYTES];
    enum gfs_err err = sign(key, text, proof);
    if (err != GFS_OK || key == NULL) {
        return err;
    }
    unsigned differs = given.len != PROOF_BYTES;
    for (size_t i = 0; given.len == PROOF_BYTES && i < PROOF_BYTES; i++) {
        differs |= (unsigned)(proof[i] ^ given.data[i]); /* in constant time */
    }
    return differs != 0 ? GFS_ERR_ACCESS : GFS_OK;
}

enum gfs_err session_make_proof(struct op *op, const struct session *session,
                                ProtobufCBinaryData text, ProtobufCBinaryData *ret_proof)
{
    struct auth_hmac *key = NULL;
    uint8_t *proof = op_alloc(op, AUTH_HMAC_BYTES, 1);
    enum gfs_err err = proof != NULL ? make_key(session, &key) : GFS_ERR_NO_MEMORY;
    if (err == GFS_OK) {
        err = sign(key, text, proof);
    }
    auth_hmac_free(key);
    *ret_proof = (ProtobufCBinaryData){err == GFS_OK ? PROOF_BYTES : 0, proof};
    return err;
}

enum gfs_err session_check_proof(const struct session *session, ProtobufCBinaryData text,
                                 ProtobufCBinaryData proof)
{
    struct auth_hmac *key = NULL;
    enum gfs_err err = make_key(session, &key);
    if (err == GFS_OK) {
        err = verify(key, text, proof);
    }
    auth_hmac_free(key);
    return err;
}

static ProtobufCBinaryData open_text(uint64_t handle, uint64_t inode, unsigned access,
                                     uint64_t ret_words[3])
{
    ret_words[0] = htole64(handle);
    ret_words[1] = htole64(inode);
    ret_words[2] = htole64(access);
    return (ProtobufCBinaryData){3 * sizeof(*ret_words), (uint8_t *)ret_words};
}

/* ---- opening ------------------------------------------------------------------------------- */

static enum gfs_err add_file(struct op *op, struct session *session, uint64_t handle, uint64_t id,
                             unsigned access)
{
    struct service *service = op->service;
    enum gfs_err err = session_open_file(service_sessions(service), session, handle, id, access);
    struct inode *inode = NULL;
    /* A reclaimed file may be gone; requests through its handle then get STALE_HANDLE. */
    if (err == GFS_OK && ns_inode(service_ns(service), id, &inode) == GFS_OK) {
        ns_hold(service_ns(service), inode);
    } else if (err == GFS_ERR_NO_FILES) {
        op_set_detail(op,
                      "the session has %u open files, all sessions %u; see the master's options "
                      "session_open_files_max and open_files_max",
                      session->open_count,
                      sessions_counters(service_sessions(service))->open_files);
    } else if (err == GFS_ERR_BAD_HANDLE) {
        op_set_detail(op, "handle %llu is 0, or has been used before", (unsigned long long)handle);
    }
    return err;
}

static bool may_open(const struct request *request, const struct inode *inode, unsigned access,
                     bool created)
{
    const struct namespace *ns = request->ns;
    if (request->open_file != NULL || (created && ns_owns(ns, &request->user, inode))) {
        return true; /* the former is a repetition, or refused for its handle */
    }
    return ns_may_open(ns, &request->user, inode, (access & OPEN_READ) != 0,
                       (access & OPEN_WRITE) != 0);
}

static enum gfs_err check_open(struct op *op, const struct request *request,
                               const struct inode *inode, unsigned access, bool created)
{
    struct inode_attr attr;
    if (request->session == NULL || access == 0) {
        return op_refuse(op, GFS_ERR_INVAL,
                         "a file is opened in a session, for reading, writing or both");
    }
    if (!may_open(request, inode, access, created)) {
        return GFS_ERR_ACCESS;
    }
    /* A file in the trash can be read, for views of the past. */
    if (!created && ns_is_removed(request->ns, inode) &&
        (access != OPEN_READ || !ns_is_kept(request->ns, inode))) {
        return GFS_ERR_STALE_HANDLE;
    }
    ns_attr(request->ns, inode, &attr);
    if (access == OPEN_READ) {
        return GFS_OK;
    }
    enum gfs_err err = attr.type == INODE_DIR ? GFS_ERR_IS_DIR
                                              : service_check_write(op->service, inode, op->detail);
    if (err == GFS_OK && !created &&
        !sessions_recall_delegations(service_sessions(op->service), attr.inode, request->session)) {
        return op_refuse(op, GFS_ERR_BUSY, SESSION_RECALL_TEXT);
    }
    return err;
}

enum gfs_err service_open_file(struct op *op, const struct request *request, struct inode *inode,
                               unsigned access, bool created, ProtobufCBinaryData *ret_proof)
{
    uint64_t words[3];
    ProtobufCBinaryData proof = {0};
    enum gfs_err err = check_open(op, request, inode, access, created);
    if (err == GFS_OK) {
        err =
            session_make_proof(op, request->session,
                               open_text(request->context->handle, inode_id(inode), access, words),
                               &proof);
    }
    if (err == GFS_OK) {
        err = add_file(op, request->session, request->context->handle, inode_id(inode), access);
    }
    if (err == GFS_OK) {
        *ret_proof = proof;
    }
    return err;
}

bool service_may_delegate_writes(const struct service *service)
{
    return ns_format_allows(service_ns(service), RECORD_FORMAT_5) &&
           service_options(service)->audit != AUDIT_ALL;
}

bool session_may_delegate(const struct service *service)
{
    return service_may_delegate_writes(service) && session_pace_ms(service) == 0;
}

static uint64_t delegate_within(const struct request *request, const struct inode *dir)
{
    for (; dir != NULL; dir = ns_parent(request->ns, dir)) {
        session_delegate_below(request->session, inode_id(dir));
    }
    return session_delegation_epoch(request->session);
}

uint64_t service_delegate_listing(struct op *op, const struct request *request,
                                  const struct inode *dir)
{
    bool is_granted = request->session != NULL && request->follower == NULL &&
                      session_may_delegate(op->service) &&
                      inode_id(dir) >> GFS_SNAPSHOTS_SHIFT == 0 &&
                      !ns_is_removed(request->ns, dir) &&
                      session_hold_delegations(service_sessions(op->service), request->session);
    return is_granted ? delegate_within(request, dir) : 0;
}

uint64_t service_delegate_file(struct op *op, const struct request *request)
{
    const struct inode *file = request->file.inode;
    if (!session_may_delegate(op->service) || request->file.id >> GFS_SNAPSHOTS_SHIFT != 0 ||
        ns_file_format(file) != NS_FORMAT_REGULAR || ns_is_removed(request->ns, file) ||
        !session_delegate(service_sessions(op->service), request->session, request->file.id)) {
        return 0;
    }
    struct inode_attr attr;
    ns_attr(request->ns, file, &attr);
    if (attr.nlink > 1) {
        session_delegate_below(request->session, 0);
    }
    return delegate_within(request, ns_parent(request->ns, file));
}

enum gfs_err session_reclaim_files(struct op *op, struct session *session,
                                   Gfs__OpenFile *const *files, size_t count)
{
    struct auth_hmac *key = NULL;
    enum gfs_err err = make_key(session, &key);
    for (size_t i = 0; err == GFS_OK && i < count; i++) {
        const Gfs__OpenFile *file = files[i];
        unsigned access = open_access_of(file->read, file->write);
        uint64_t words[3];
        err = verify(key, open_text(file->handle, file->inode, access, words), file->proof);
        if (err == GFS_OK) {
            err = add_file(op, session, file->handle, file->inode, access);
        } else if (err == GFS_ERR_ACCESS) {
            op_set_detail(op, "the proof of handle %llu is wrong",
                          (unsigned long long)file->handle);
        }
    }
    auth_hmac_free(key);
    return err;
}

/* ---- closing ------------------------------------------------------------------------------- */

void session_close_file(struct service *service, struct session *session, uint64_t handle)
{
    const struct open_file *file = session_file(service_sessions(service), session, handle);
    bool could_write = file != NULL && (file->access & OPEN_WRITE) != 0;
    uint64_t id = session_release_file(service_sessions(service), session, handle);
    struct inode *inode = NULL;
    if (could_write && !sessions_has_writer(service_sessions(service), id) &&
        ns_inode(service_ns(service), id, &inode) == GFS_OK) {
        FOR_MODULES_WITH (writers_closed) {
            module->writers_closed(service, inode);
        }
    }
    ns_reservation_end(service_ns(service), id, session->record.id, handle);
    if (id == 0 || session_has_open(service_sessions(service), session, id)) {
        return;
    }
    FOR_MODULES_WITH (file_closed) {
        module->file_closed(service, session->record.id, id);
    }
    if (!sessions_is_open(service_sessions(service), id) &&
        ns_inode(service_ns(service), id, &inode) == GFS_OK) {
        ns_unhold(service_ns(service), inode);
        if (ns_is_removed(service_ns(service), inode)) {
            service_wait_check(service);
        }
    }
}
