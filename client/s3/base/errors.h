/* errors: the error codes of the S3 API. */
#ifndef S3_ERRORS_H
#define S3_ERRORS_H

#include "gfs_err.h"

enum s3_err {
    S3_OK = 0,
#define S3_ERR(name, status, code, message) S3_ERR_##name,
#include "errors.tbl"
#undef S3_ERR
};

struct s3_err_info {
    unsigned status;
    const char *code;
    const char *message;
};

/* REQUIRES: err is not S3_OK. */
const struct s3_err_info *s3_err_info(enum s3_err err);
/* The usual meaning of an error of libgfs. `missing` stands for a file that is not there. */
enum s3_err s3_err_from_gfs(enum gfs_err err, enum s3_err missing);

#endif
