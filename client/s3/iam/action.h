/* action: one action of STS or IAM. post_action.c picks it by the parameter Action. Layer 7. */
#ifndef S3_ACTION_H
#define S3_ACTION_H

#include "client/lib/admin/admin.h"
#include "client/s3/request/s3_request.h"
#include "gfs_object.h"

#define ACTION_STS_NAMESPACE "https://sts.amazonaws.com/doc/2011-06-15/"
#define ACTION_IAM_NAMESPACE "https://iam.amazonaws.com/doc/2010-05-08/"

/* Writes the contents of the result's element. Empty parameters are left out. */
typedef enum s3_err action_fn(struct request *request, const struct fields *parameters, FILE *out);

#define ACTION(name, function, api, caller, parameters) action_fn function;
#include "actions.tbl"
#undef ACTION

/* Of a call to the master. */
enum s3_err action_result(struct request *request, enum gfs_err err) GFS_MUST_CHECK;
/* As newer_ask. The reply lives as long as the request. */
enum gfs_err action_ask(struct request *request, enum gfs_msg type, const ProtobufCMessage *msg,
                        void *ret_reply) GFS_MUST_CHECK;

/* *inout_value stays if the parameter is absent. */
enum s3_err action_number(struct request *request, const struct fields *parameters,
                          const char *name, uint64_t min, uint64_t max,
                          uint64_t *inout_value) GFS_MUST_CHECK;
/* A valid identity policy without its white space; "" if the parameter is absent. */
enum s3_err action_policy(struct request *request, const struct fields *parameters,
                          const char *name, size_t max_bytes, char **ret_policy) GFS_MUST_CHECK;
void action_write_scope(FILE *out, const struct gfs_s3_key *key);

#endif
