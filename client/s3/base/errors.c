#include "errors.h"

#include <assert.h>

static const struct s3_err_info ERRORS[] = {
#define S3_ERR(name, status, code, message) [S3_ERR_##name] = {status, code, message},
#include "errors.tbl"
#undef S3_ERR
};

const struct s3_err_info *s3_err_info(enum s3_err err)
{
    assert(err != S3_OK && err < sizeof(ERRORS) / sizeof(ERRORS[0]));
    return &ERRORS[err];
}

enum s3_err s3_err_from_gfs(enum gfs_err err, enum s3_err missing)
{
    switch (err) {
    case GFS_OK:
        return S3_OK;
    case GFS_ERR_NOT_FOUND:
    case GFS_ERR_NOT_DIR:
    case GFS_ERR_IS_DIR:
    case GFS_ERR_STALE_HANDLE:
    case GFS_ERR_SYMLINK_LOOP:
        return missing;
    case GFS_ERR_ACCESS:
    case GFS_ERR_PERM:
    case GFS_ERR_IN_SNAPSHOT:
        return S3_ERR_ACCESS_DENIED;
    case GFS_ERR_STANDBY:
        return S3_ERR_STANDBY;
    case GFS_ERR_RETAINED:
        return S3_ERR_OBJECT_LOCKED;
    case GFS_ERR_PRECONDITION:
        return S3_ERR_PRECONDITION_FAILED;
    case GFS_ERR_QUOTA:
        return S3_ERR_QUOTA_EXCEEDED;
    case GFS_ERR_NO_SPACE:
        return S3_ERR_INSUFFICIENT_STORAGE;
    case GFS_ERR_ATTRS_FULL:
        return S3_ERR_INSUFFICIENT_XATTR_MEMORY;
    case GFS_ERR_TOO_LARGE:
        return S3_ERR_ENTITY_TOO_LARGE;
    case GFS_ERR_NAME_TOO_LONG:
        return S3_ERR_KEY_TOO_LONG;
    case GFS_ERR_BUSY:
    case GFS_ERR_NO_MEMORY:
        return S3_ERR_SLOW_DOWN;
    case GFS_ERR_OUTDATED:
        return S3_ERR_SERVICE_UNAVAILABLE;
    default:
        return gfs_err_class(err) == GFS_ERR_CLASS_RETRY ? S3_ERR_SERVICE_UNAVAILABLE
                                                         : S3_ERR_INTERNAL_ERROR;
    }
}
