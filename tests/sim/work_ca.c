/*
 * Machines enrol with one token, and the CA is rotated. Whatever is lost, repeated or crashes, the
 * token admits exactly its number of machines, and they always trust each other. See sim_ca.c.
 */
#include <string.h>

#include "ca.pb-c.h"
#include "client/lib/session/session.h"
#include "work.h"

#define MACHINES 3U
#define PAUSE_US (400 * SIM_MS)

struct machine {
    uint64_t version; /* 0: it has no credential */
    uint8_t signer, oldest, newest;
};

static struct machine machines[MACHINES + 1];
static bool has_expired; /* the token, by a clock that jumped by decades; that ends the scene */
static uint8_t secret[] = "secret";

static enum gfs_err take_grant(void *arg, const ProtobufCMessage *msg)
{
    const Gfs__CaGrant *grant = (const Gfs__CaGrant *)msg;
    if (grant->n_certificates == 0) {
        return GFS_OK;
    }
    *(struct machine *)arg = (struct machine){
        .version = grant->renewal->version,
        .signer = grant->certificates[0].data[0],
        .oldest = grant->authorities[0].data[0],
        .newest = grant->authorities[grant->n_authorities - 1].data[0],
    };
    for (const struct machine *a = machines; a < machines + MACHINES; a++) {
        for (const struct machine *b = machines; a->version != 0 && b < machines + MACHINES; b++) {
            if (b->version != 0 && (a->signer < b->oldest || a->signer > b->newest)) {
                sim_fail("authority %u signs, but a machine trusts only %u to %u", a->signer,
                         b->oldest, b->newest);
            }
        }
    }
    return GFS_OK;
}

static void expect(struct worker *worker, enum gfs_msg type, const ProtobufCMessage *msg,
                   struct machine *machine, enum gfs_err expected)
{
    const struct call call = {.type = type,
                              .msg = msg,
                              .take = machine != NULL ? take_grant : NULL,
                              .arg = machine,
                              .what = msg->descriptor->short_name};
    for (enum gfs_err err; !has_expired && (err = call_master(worker->fs, &call)) != expected;) {
        if (err == GFS_OK) {
            sim_fail("%s succeeded instead of %s", call.what, gfs_err_name(expected));
        }
        if (type == GFS_MSG_CA_ENROL && strstr(gfs_last_error(), "token expired") != NULL) {
            has_expired = true;
            return;
        }
        /* The format is raised only once all masters have been heard. */
        if (type != GFS_MSG_CA_IMPORT || err != GFS_ERR_UNSUPPORTED) {
            work_judge(worker, err, call.what, "the CA");
        }
        sim_sleep_us(PAUSE_US);
    }
    sim_sleep_us(work_draw(PAUSE_US));
}

static void enrol(struct worker *worker, uint8_t key, const char *name, enum gfs_err expected)
{
    Gfs__CaEnrolRequest request = GFS__CA_ENROL_REQUEST__INIT;
    Gfs__CaProof proof = GFS__CA_PROOF__INIT, *list = &proof;
    Gfs__CaSubject subject = GFS__CA_SUBJECT__INIT;
    subject.role = AUTH_ROLE_MASTER;
    subject.name = (char *)name;
    proof.certificate = (ProtobufCBinaryData){1, &key};
    proof.wanted = &subject;
    request.secret = (ProtobufCBinaryData){sizeof(secret), secret};
    request.proofs = &list;
    request.n_proofs = 1;
    expect(worker, GFS_MSG_CA_ENROL, &request.base, &machines[key], expected);
}

static void renew(struct worker *worker, uint8_t key)
{
    Gfs__CaRenewRequest request = GFS__CA_RENEW_REQUEST__INIT;
    Gfs__CaProof proof = GFS__CA_PROOF__INIT;
    proof.certificate = (ProtobufCBinaryData){1, &key};
    request.proof = &proof;
    request.version = machines[key].version;
    expect(worker, GFS_MSG_CA_RENEW, &request.base, &machines[key], GFS_OK);
}

static void set_up(struct worker *worker)
{
    Gfs__CaImportRequest import = GFS__CA_IMPORT_REQUEST__INIT;
    Gfs__CaTokenRequest token = GFS__CA_TOKEN_REQUEST__INIT;
    Gfs__CaSubject subject = GFS__CA_SUBJECT__INIT;
    uint8_t generation = 0, hash[AUTH_SHA256_BYTES];
    import.certificate = (ProtobufCBinaryData){1, &generation};
    expect(worker, GFS_MSG_CA_IMPORT, &import.base, NULL, GFS_OK);
    auth_sha256(secret, sizeof(secret), hash);
    subject.role = AUTH_ROLE_MASTER;
    subject.name = (char *)"any";
    token.secret_hash = (ProtobufCBinaryData){sizeof(hash), hash};
    token.subject = &subject;
    token.valid_s = AUTH_AUTHORITY_DAYS * 86400ULL;
    token.uses_max = MACHINES;
    expect(worker, GFS_MSG_CA_TOKEN_CREATE, &token.base, NULL, GFS_OK);
    enrol(worker, 0, "a", GFS_OK);
    enrol(worker, MACHINES, "a", GFS_ERR_EXISTS);
    enrol(worker, 1, "b", GFS_OK);
}

void work_ca_run(struct worker *worker)
{
    const Gfs__CaRotateRequest rotate = GFS__CA_ROTATE_REQUEST__INIT;
    if (machines[1].version == 0) {
        set_up(worker);
    }
    expect(worker, GFS_MSG_CA_ROTATE, &rotate.base, NULL, GFS_OK);
    enrol(worker, 2, "c", GFS_OK);
    enrol(worker, MACHINES, "d", GFS_ERR_ACCESS);
    /* The last machine is away for longer than a phase would take without it. */
    for (uint64_t turn = 0; !has_expired && machines[0].oldest == 0; turn++) {
        renew(worker, (uint8_t)work_draw(turn / 64 % 2 == 0 ? MACHINES - 1 : MACHINES));
    }
}

void work_ca_begin(void)
{
    memset(machines, 0, sizeof(machines));
}
