#include "bucket_name.h"

#include <arpa/inet.h>
#include <string.h>

bool bucket_name_is_valid(const char *name)
{
    size_t len_bytes = strlen(name);
    struct in_addr address;
    return len_bytes >= 3 && len_bytes <= 63 &&
           strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789.-") == len_bytes &&
           strchr(".-", name[0]) == NULL && strchr(".-", name[len_bytes - 1]) == NULL &&
           strstr(name, "..") == NULL && strstr(name, ".-") == NULL && strstr(name, "-.") == NULL &&
           inet_pton(AF_INET, name, &address) != 1;
}
