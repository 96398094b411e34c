/* operation: one call of the S3 API. operations.tbl lists them, and route.c picks one. */
#ifndef S3_OPERATION_H
#define S3_OPERATION_H

#include "request.h"

enum operation_flags {
    OPERATION_XML_BODY = 1,  /* the body is parsed into request->xml */
    OPERATION_NO_BUCKET = 2, /* the bucket is not looked up, and need not exist */
    /* It goes on unless the action is certain to be refused, and completes the check itself: with
     * object_stat or object_open, or with access_check for each key. */
    OPERATION_AUTHORIZES = 4,
    OPERATION_UNSIGNED = 16, /* it needs no signature, or finds one in the body and checks access */
    /* x-amz-checksum-* headers are about the object, not about the body. */
    OPERATION_OBJECT_CHECKSUM = 32,
};

struct operation {
    uint32_t flags;
    /* Optional. Unless the body has this root, `finish` does not run. */
    const char *xml_root;
    /* Optional. Runs before the body is asked for, and may set request->sink. */
    enum s3_err (*begin)(struct request *request);
    /* Runs once the whole body has arrived and its length, checksums and signatures are right. */
    enum s3_err (*finish)(struct request *request);
};

/* Defines operation_NAME, which has no `begin`. */
#define OPERATION_DEFINE(name, function, operation_flags) \
    const struct operation operation_##name = {.flags = (operation_flags), .finish = (function)}

#define OPERATION(name, function, method, target, selector, action) \
    extern const struct operation operation_##function;
#include "operations.tbl"
#undef OPERATION

#endif
