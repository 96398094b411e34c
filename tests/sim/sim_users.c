/* sim_users: what certificates would say, of the seeds that have credentials. See sim.h. */
#include <stdio.h>
#include <string.h>

#include "common/auth/auth.h"
#include "sim_int.h"

#define USERS_ONE_IN 4u
#define USERS_KEY_MS 5000u
#define USERS_HOSTS  256u

/* Constant, but for the taken client. */
static const struct auth_subject MASTER = {.role = AUTH_ROLE_MASTER, .name = "master"};
static const struct auth_subject ANN = {.name = "ann",
                                        .groups = AUTH_GROUP_ADMIN,
                                        .ids = {.has_uid = true, .uid = 1}};
static const struct auth_subject EVE = {.name = "eve", .ids = {.has_uid = true, .uid = 2}};
static uint8_t taken[GFS_UUID_BYTES];
static bool is_taken;

bool sim_has_users(void)
{
    return sim->options.seed % USERS_ONE_IN == 0;
}

uint64_t sim_token_key_ms(uint64_t usual_s)
{
    return sim->options.seed / USERS_ONE_IN % 2 ? USERS_KEY_MS : usual_s * 1000;
}

/* Named after the server's id: most are alone on their host, now and then two share one. */
static const struct auth_subject *host_of(const uint8_t id[GFS_UUID_BYTES])
{
    static struct auth_subject hosts[USERS_HOSTS];
    struct auth_subject *host = &hosts[id[0]];

    if (!host->name[0]) {
        host->role = AUTH_ROLE_CHUNKSERVER;
        snprintf(host->name, sizeof(host->name), "host%u", id[0]);
    }
    return host;
}

const struct auth_subject *sim_user(enum gfs_role role, const uint8_t id[GFS_UUID_BYTES])
{
    if (role != GFS_ROLE_CLIENT)
        return role == GFS_ROLE_MASTER ? &MASTER : host_of(id);
    return is_taken && memcmp(id, taken, GFS_UUID_BYTES) == 0 ? &EVE : &ANN;
}

void sim_user_take_over(const uint8_t id[GFS_UUID_BYTES])
{
    is_taken = id != NULL;
    if (id)
        memcpy(taken, id, GFS_UUID_BYTES);
}
