/* auth: who signed a request. */
#ifndef S3_AUTH_H
#define S3_AUTH_H

#include "client/s3/request/s3_request.h"
#include "key_cache.h"

/* Verifies the signature of the headers or the query, and sets request->principal, request->call
 * and request->signer. A request without one is anonymous, which is no error here. */
enum s3_err auth_request(struct request *request) GFS_MUST_CHECK;
/* The same for the fields of a POST form, with names in lower case: the signature of `policy`. */
enum s3_err auth_form(struct request *request, const struct fields *form) GFS_MUST_CHECK;
/* The same for an action of STS or IAM, which auth_request leaves anonymous. It needs a signature
 * of version 4 in the header, over this body. */
enum s3_err auth_action(struct request *request, const struct checksum *body_sha256) GFS_MUST_CHECK;

/* For a request without an end: fails if its key is no longer valid, and updates the principal. */
enum s3_err auth_refresh(struct request *request) GFS_MUST_CHECK;

/* Both set request->principal without a signature; the first after the master's SIGN_IN. */
enum s3_err auth_person(struct request *request, const char *access_key) GFS_MUST_CHECK;
void auth_act_for_key(struct request *request, const struct known_key *known);

#endif
