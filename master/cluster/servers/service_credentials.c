/* Chunkservers that are down because of their credential. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/auth/auth.h"
#include "common/process/process.h"
#include "servers_module.h"

#define DENIALS_PER_S 100u /* anybody can cause them, and each is a task for the loop */

static void note_fault(struct service *service, struct registry_server *server, const char *fault)
{
    bool is_new = server->credential_fault[0] == '\0';
    snprintf(server->credential_fault, sizeof(server->credential_fault), "%s", fault);
    if (is_new) {
        service_event(service, EVENT_CHUNKSERVER_CREDENTIAL_INVALID, "server=%s addr=%s why=\"%s\"",
                      server->id, server->addr, fault);
    }
}

void service_check_credential(struct service *service, struct registry_server *server)
{
    if (server->up || server->forgotten || server->credential_fault[0] != '\0' ||
        server->credential_until_s == 0 || service_wall_ms() / 1000 < server->credential_until_s) {
        return;
    }
    char at[AUTH_TIME_BYTES], fault[REGISTRY_FAULT_MAX_BYTES];
    auth_format_time(server->credential_until_s, at);
    struct auth *auth = service_options(service)->auth;
    bool has_ca = auth != NULL && auth_schedule(auth).version != 0;
    snprintf(fault, sizeof(fault), "its certificate or CA expired at %s: %s", at,
             has_ca
                 ? "start the server; if it stays down, run gfsctl ca renew FILE there"
                 : "renew it (gfsctl security renew), and copy the new credential to the server");
    note_fault(service, server, fault);
}

/* Notes whether a server that is down has refused this master because of its own clock. */
static void service_check_clock(struct service *service, struct registry_server *server,
                                const char *refusal)
{
    char *fault = server->credential_fault;
    bool was_wrong = strncmp(fault, AUTH_WRONG_CLOCK, strlen(AUTH_WRONG_CLOCK)) == 0;
    int ahead_h = auth_refusal_clock(refusal, fault, sizeof(server->credential_fault));
    if (ahead_h != 0 && !was_wrong) {
        service_event(service, EVENT_CLOCK_DIFFERS,
                      "addr=%s ahead_hours=%d hint=\"set the clock there or here\"", server->addr,
                      ahead_h);
    } else if (ahead_h == 0 && was_wrong) {
        fault[0] = '\0';
    }
}

struct denial {
    struct loop_task task;
    struct service *service;
    uint8_t id[GFS_UUID_BYTES];
    char why[AUTH_DETAIL_BYTES];
};

/* The peer has proven nothing. Its failure is shown only if both id and host name are those of a
 * server that is down, and never changes what the master does. */
static void denial_task(struct loop_task *task)
{
    struct denial *denial = (struct denial *)task;
    struct registry_server *server = registry_find(service_registry(denial->service), denial->id);
    if (server != NULL && !server->up && !server->forgotten) {
        char whose[AUTH_DETAIL_BYTES], fault[REGISTRY_FAULT_MAX_BYTES];
        size_t len = (size_t)snprintf(whose, sizeof(whose), "the certificate of chunkserver %s ",
                                      server->host);
        if (strncmp(denial->why, whose, len) == 0) {
            snprintf(fault, sizeof(fault), AUTH_REFUSED "%.180s", denial->why + len);
            note_fault(denial->service, server, fault);
        }
    }
    free(denial);
}

/* Any thread. Notes a server whose certificate was refused. */
void service_on_denied(void *arg, const struct rpc_denied *denied)
{
    struct service *service = arg;
    static struct per_second limit;
    uint32_t left_out;
    if (denied->server_id == NULL ||
        !per_second_take(&limit, loop_now_ms() / 1000, DENIALS_PER_S, &left_out)) {
        return;
    }
    struct denial *denial = malloc(sizeof(*denial));
    if (denial == NULL) {
        return; /* the server tries again */
    }
    *denial = (struct denial){.task.fn = denial_task, .service = service};
    memcpy(denial->id, denied->server_id, GFS_UUID_BYTES);
    snprintf(denial->why, sizeof(denial->why), "%s", denied->why);
    loop_post(service_loop(service), &denial->task);
}

const char *service_next_probe(const struct service *service, size_t *inout_cursor)
{
    while (*inout_cursor < service_registry(service)->count) {
        struct registry_server *server = service_registry(service)->servers[(*inout_cursor)++];
        if (server->up ? !server->is_reached : !server->forgotten) {
            server->probes += server->up && server->probes == 0;
            return server->addr;
        }
    }
    return NULL;
}

void service_note_probe(struct service *service, const char *addr, enum gfs_err err,
                        const char *detail)
{
    for (size_t i = 0; i < service_registry(service)->count; i++) {
        struct registry_server *server = service_registry(service)->servers[i];
        if (server->forgotten || strcmp(server->addr, addr) != 0) {
            continue;
        }
        if (!server->up) {
            service_check_clock(service, server, detail);
        } else if (err != GFS_ERR_CONN && err != GFS_ERR_TIMEOUT) {
            server->is_reached = true;
            server->probes = 0;
        } else if (slow_is_being_probed(server)) {
            server->probes++;
        }
    }
}
