/*
 * exchange: one request to the leader. Layer 4.
 *
 * A guest first asks all masters for the chain of authorities, without trusting them, and checks
 * the chain against the pin. The request goes over a second connection, which requires a master's
 * certificate from that chain.
 */
#ifndef COMMON_ENROLMENT_EXCHANGE_H
#define COMMON_ENROLMENT_EXCHANGE_H

#include <stdatomic.h>

#include "ca.pb-c.h"
#include "enrolment.h"
#include "master_link.h"

struct exchange {
    struct master_link *link;               /* with a valid credential; NULL: as a guest */
    const char *masters[MASTER_LINK_LISTS]; /* each may be NULL or "" */
    const uint8_t *pin;                     /* NULL: those of existing[0], or else of files[0] */
    /* Each must be of the same cluster, since it will be replaced; may be NULL. */
    struct auth_file *existing[AUTH_ENROL_MAX];
    struct auth_file *files[AUTH_ENROL_MAX];
    Gfs__CaProof *proofs[AUTH_ENROL_MAX]; /* in msg; filled from the files */
    size_t count;
    enum gfs_msg type;
    const ProtobufCMessage *msg;
    bool only_asks;           /* it expects no certificate */
    bool redirects;           /* of a renewal: masters[0] replaces the list in the file */
    uint32_t timeout_ms;      /* 0: one attempt */
    const atomic_bool *stops; /* may be NULL */
};

/* The grant has a certificate for each proof, or none. */
enum gfs_err exchange_run(const struct exchange *exchange, Gfs__CaGrant **ret_grant,
                          char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
/* known_masters stay in the file if they are host names, or if the grant lists none. */
enum gfs_err exchange_store(struct auth_file *file, const Gfs__CaGrant *grant, size_t index,
                            const char *known_masters,
                            char ret_detail[AUTH_DETAIL_BYTES]) GFS_MUST_CHECK;
void exchange_free_grant(Gfs__CaGrant *grant);

#endif
