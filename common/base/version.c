#include "version.h"

#include "build_version.h"

const char *version_number(void)
{
    return BUILD_VERSION;
}

const char *version_with_commit(void)
{
    return BUILD_VERSION " (commit " BUILD_COMMIT ")";
}
