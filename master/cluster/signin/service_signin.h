/* service_signin: what the requests share. Layer 6. */
#ifndef MASTER_SERVICE_SIGNIN_H
#define MASTER_SERVICE_SIGNIN_H

#include "master/cluster/ca/ca_module.h"
#include "master/objects/keys/keys.h"
#include "signin.h"
#include "signin_module.h"

/* Fails unless the masters hold the CA. */
enum gfs_err service_signin_begin(struct op *op, struct signin_step *ret_step) GFS_MUST_CHECK;
/* Verifies the token, and records the sign-in. BUSY while the provider's keys are fetched. */
enum gfs_err service_signin_person(struct op *op, const char *text, const Gfs__Account **ret_person,
                                   int64_t *ret_until_s) GFS_MUST_CHECK;
/* Encrypts a client secret for the step; "" is none. */
enum gfs_err service_signin_encrypt(struct op *op, const char *secret,
                                    struct signin_step *inout_step) GFS_MUST_CHECK;
/* These two ask a provider on a thread. They return BUSY until a retry finds the answer. */
enum gfs_err service_signin_grant(struct op *op, const Gfs__OidcGrantRequest *grant,
                                  Gfs__OidcGrantReply **ret_reply) GFS_MUST_CHECK;
enum gfs_err service_signin_discover(struct op *op, const Gfs__OidcDiscoverRequest *msg,
                                     Gfs__OidcDiscovery **ret_reply) GFS_MUST_CHECK;
/* A copy without secrets, in the op's memory. NULL: op->err is set. */
Gfs__Account *service_signin_copy(struct op *op, const Gfs__Account *account);
/* The same for a listing: with the present issuer, a group's claim, and a provider's problem. */
Gfs__Account *service_signin_show(struct op *op, const Gfs__Account *account);
/* For a decision that changes nothing. The cluster need not have a CA. */
struct signin_step service_signin_step(struct service *service, char *ret_detail);

#endif
