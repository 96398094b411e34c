#include "sized.h"

#include <string.h>
#include <sys/param.h>

void sized_take(const void *given, void *ret_own, size_t own_bytes)
{
    memset(ret_own, 0, own_bytes);
    memcpy(ret_own, given, MIN(own_bytes, *(const size_t *)given));
}

void sized_give(const void *own, size_t own_bytes, void *ret_given)
{
    size_t given_bytes = ret_given != NULL ? *(size_t *)ret_given : 0;
    if (given_bytes >= sizeof(size_t)) {
        memset(ret_given, 0, given_bytes);
        memcpy(ret_given, own, MIN(given_bytes, own_bytes));
        *(size_t *)ret_given = given_bytes;
    }
}
