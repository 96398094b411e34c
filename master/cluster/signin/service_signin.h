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
/* Why the last fetch of its keys has failed; "": it has not. */
const char *service_signin_problem(const struct service *service, const Gfs__Account *provider);
/* A copy without the salt, in the op's memory. NULL: op->err is set. */
Gfs__Account *service_signin_copy(struct op *op, const Gfs__Account *account);
/* For a decision that changes nothing. The cluster need not have a CA. */
struct signin_step service_signin_step(struct service *service, char *ret_detail);

#endif
