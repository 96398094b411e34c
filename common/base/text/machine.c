#include "machine.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>
#include <string.h>

bool machine_name_is_valid(const char *name)
{
    size_t len = 0;
    while (len < MACHINE_NAME_BYTES - 1 && name[len] > ' ' && name[len] <= '~') {
        len++;
    }
    return name[len] == '\0';
}

void machine_name(const char *name, const char *addr, char ret_name[MACHINE_NAME_BYTES])
{
    if (name != NULL && name[0] != '\0') {
        snprintf(ret_name, MACHINE_NAME_BYTES, "%s", name);
    } else if (addr[0] == '[') {
        snprintf(ret_name, MACHINE_NAME_BYTES, "%.*s", (int)strcspn(addr + 1, "]"), addr + 1);
    } else {
        snprintf(ret_name, MACHINE_NAME_BYTES, "%.*s", (int)strcspn(addr, ":"), addr);
    }
}

const char *machine_of_argument(const char *argument)
{
    size_t len = strlen(MACHINE_PREFIX);
    return strncmp(argument, MACHINE_PREFIX, len) == 0 ? argument + len : NULL;
}

const char *rack_of_argument(const char *argument)
{
    size_t len = strlen(RACK_PREFIX);
    return strncmp(argument, RACK_PREFIX, len) == 0 ? argument + len : NULL;
}

bool machine_is_word(const char *name)
{
    char ip[MACHINE_NAME_BYTES];
    struct in6_addr parsed;
    snprintf(ip, sizeof(ip), "%.*s", (int)strcspn(name, "-%"),
             name); /* a port or zone may follow */
    return name[0] != '\0' && inet_pton(AF_INET, ip, &parsed) != 1 &&
           inet_pton(AF_INET6, ip, &parsed) != 1;
}

bool machine_is_called(const char *machine, const char *addr, const char *name)
{
    char ip[MACHINE_NAME_BYTES];
    machine_name(NULL, addr, ip);
    bool was_listed_by_ip = machine_is_word(machine) &&
                            (!isalpha((unsigned char)machine[0]) || strchr(machine, ':') != NULL);
    return strcmp(machine, name) == 0 || (was_listed_by_ip && strcmp(ip, name) == 0);
}
