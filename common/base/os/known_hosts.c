#include "known_hosts.h"

#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HOSTS_ENV  "GFS_KNOWN_HOSTS" /* "name ip name ip " */
#define HOSTS_MAX  32U               /* the oldest gives way */
#define NAME_BYTES 256
#define IP_BYTES   64

static struct {
    pthread_mutex_t lock;
    struct host {
        char name[NAME_BYTES];
        char ip[IP_BYTES];
        bool is_imported;
    } list[HOSTS_MAX];
    size_t added;
} hosts = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* Under the lock. */
static struct host *find(const char *name)
{
    for (size_t i = 0; i < hosts.added && i < HOSTS_MAX; i++) {
        if (strcmp(hosts.list[i].name, name) == 0) {
            return &hosts.list[i];
        }
    }
    return NULL;
}

static void remember(const struct host *host)
{
    pthread_mutex_lock(&hosts.lock);
    struct host *known = find(host->name);
    *(known != NULL ? known : &hosts.list[hosts.added++ % HOSTS_MAX]) = *host;
    pthread_mutex_unlock(&hosts.lock);
}

int known_hosts_resolve(const char *host, struct addrinfo **ret_found)
{
    const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct host entry = {0};
    int code = getaddrinfo(host, NULL, &hints, ret_found);
    if (code == 0) {
        (void)snprintf(entry.name, sizeof(entry.name), "%s", host);
        if (getnameinfo((*ret_found)->ai_addr, (*ret_found)->ai_addrlen, entry.ip, sizeof(entry.ip),
                        NULL, 0, NI_NUMERICHOST) == 0 &&
            strcmp(entry.ip, host) != 0) {
            remember(&entry);
        }
        return 0;
    }
    pthread_mutex_lock(&hosts.lock);
    const struct host *known = find(host);
    if (known != NULL) {
        entry = *known;
    }
    pthread_mutex_unlock(&hosts.lock);
    return entry.is_imported ? getaddrinfo(entry.ip, NULL, &hints, ret_found) : code;
}

bool known_hosts_export(void)
{
    char text[HOSTS_MAX * (NAME_BYTES + IP_BYTES) + 1] = "";
    char *end = text;
    pthread_mutex_lock(&hosts.lock);
    for (size_t i = 0; i < hosts.added && i < HOSTS_MAX; i++) {
        end = stpcpy(stpcpy(stpcpy(stpcpy(end, hosts.list[i].name), " "), hosts.list[i].ip), " ");
    }
    pthread_mutex_unlock(&hosts.lock);
    return setenv(HOSTS_ENV, text, 1) == 0;
}

void known_hosts_import(void)
{
    struct host entry = {.is_imported = true};
    int bytes = 0;
    for (const char *at = getenv(HOSTS_ENV);
         at != NULL && sscanf(at, "%255s %63s%n", entry.name, entry.ip, &bytes) == 2; at += bytes) {
        remember(&entry);
    }
}
