/* auth_squash: root squash: maps administrators to nobody, by address and name. Floor 3. */
#include <arpa/inet.h>
#include <string.h>

#include "auth_int.h"

#define ADDR_BITS   128u
#define MAPPED_BITS 96u /* prefix of an IPv4-mapped IPv6 address */
#define USER_PREFIX "user:"

/* IPv4 addresses become ::ffff:A.B.C.D, as on a dual-stack socket. */
static bool parse_addr(const char *text, uint8_t ret_addr[16], uint32_t *ret_before)
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};

    *ret_before = 0;
    if (inet_pton(AF_INET6, text, ret_addr) == 1)
        return true;
    memcpy(ret_addr, mapped, sizeof(mapped));
    *ret_before = MAPPED_BITS;
    return inet_pton(AF_INET, text, ret_addr + sizeof(mapped)) == 1;
}

/* "ADDR/BITS", or one address. */
static bool parse_network(char *text, struct auth_network *ret_network)
{
    char *slash = strchr(text, '/');
    uint32_t before, bits = 0;

    if (slash)
        *slash++ = '\0';
    if (!parse_addr(text, ret_network->addr, &before))
        return false;
    ret_network->bits = ADDR_BITS;
    if (!slash)
        return true;
    for (size_t i = 0; slash[i]; i++) {
        if (slash[i] < '0' || slash[i] > '9' || i > 2)
            return false;
        bits = bits * 10 + (uint32_t)(slash[i] - '0');
    }
    ret_network->bits = before + bits;
    return *slash && ret_network->bits <= ADDR_BITS;
}

static bool parse_one(char *text, struct auth_squash *squash)
{
    if (strncmp(text, USER_PREFIX, strlen(USER_PREFIX)) != 0)
        return parse_network(text, &squash->trusted[squash->count++]);
    text += strlen(USER_PREFIX);
    strcpy(squash->users[squash->user_count++], text);
    return auth_name_is_valid(text);
}

bool auth_squash_parse(const char *text, struct auth_squash *ret_squash)
{
    struct auth_squash squash = {.is_on = strcmp(text, "none") != 0};
    char one[sizeof(USER_PREFIX) - 1 + AUTH_NAME_BYTES];

    if (!squash.is_on || strcmp(text, "all") == 0) {
        *ret_squash = squash;
        return true;
    }
    for (;; text++) {
        size_t len = strcspn(text, ",");

        if (len >= sizeof(one) || squash.count + squash.user_count == AUTH_NETWORKS_MAX)
            return false;
        memcpy(one, text, len);
        one[len] = '\0';
        if (!parse_one(one, &squash))
            return false;
        text += len;
        if (!*text)
            break;
    }
    *ret_squash = squash;
    return true;
}

static bool is_in(const struct auth_network *network, const uint8_t addr[16])
{
    uint32_t bytes = network->bits / 8, rest = network->bits % 8;

    return memcmp(network->addr, addr, bytes) == 0 &&
           (!rest || (network->addr[bytes] ^ addr[bytes]) >> (8 - rest) == 0);
}

/* "ADDR:PORT", "[ADDR]:PORT" */
static bool is_trusted(const struct auth_squash *squash, const char *peer)
{
    const char *from = peer + (*peer == '['), *end = strrchr(peer, *peer == '[' ? ']' : ':');
    char text[INET6_ADDRSTRLEN];
    uint8_t addr[16];
    uint32_t before;

    if (!end || (size_t)(end - from) >= sizeof(text))
        return false;
    memcpy(text, from, (size_t)(end - from));
    text[end - from] = '\0';
    if (!parse_addr(text, addr, &before))
        return false;
    for (uint32_t i = 0; i < squash->count; i++) {
        if (is_in(&squash->trusted[i], addr))
            return true;
    }
    return false;
}

static bool is_named(const struct auth_squash *squash, const struct auth_subject *subject)
{
    for (uint32_t i = 0; subject->role == AUTH_ROLE_USER && i < squash->user_count; i++) {
        if (strcmp(squash->users[i], subject->name) == 0)
            return true;
    }
    return false;
}

void auth_squash(const struct auth_squash *squash, const char *peer,
                 struct auth_subject *inout_subject)
{
    static const struct auth_ids nobody;
    bool is_user =
        inout_subject->role == AUTH_ROLE_USER || inout_subject->role == AUTH_ROLE_GATEWAY;
    bool is_root = auth_is_in_group(inout_subject, AUTH_GROUP_ADMIN) ||
                   (inout_subject->ids.has_uid && inout_subject->ids.uid == 0) ||
                   inout_subject->delegation.keeps_root;

    if (!squash->is_on || !is_user || !is_root || is_trusted(squash, peer) ||
        is_named(squash, inout_subject))
        return;
    if (auth_delegates(inout_subject)) {
        inout_subject->delegation.keeps_root = false;
        return;
    }
    inout_subject->is_squashed = true;
    inout_subject->groups[0] = '\0';
    inout_subject->ids = nobody;
}
