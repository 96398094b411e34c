#include "ip.h"

#include <arpa/inet.h>
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define ADDRESS_BITS 128U
#define MAPPED_BYTES 12U

static const struct ip_address MAPPED = {.bytes = {[10] = 0xff, [11] = 0xff}};

bool ip_parse(const char *text, struct ip_address *ret_address)
{
    struct ip_address address = MAPPED;
    if (inet_pton(AF_INET, text, address.bytes + MAPPED_BYTES) != 1 &&
        inet_pton(AF_INET6, text, address.bytes) != 1) {
        return false;
    }
    *ret_address = address;
    return true;
}

static bool parse_prefix(const char *text, size_t len, struct ip_address *ret_address)
{
    char prefix[IP_TEXT_BYTES];
    if (len >= sizeof(prefix)) {
        return false;
    }
    memcpy(prefix, text, len);
    prefix[len] = '\0';
    return ip_parse(prefix, ret_address);
}

static bool is_number(const char *text, size_t max_digits)
{
    size_t digits = strspn(text, "0123456789");
    return digits > 0 && digits <= max_digits && text[digits] == '\0';
}

bool ip_parse_peer(const char *text, struct ip_address *ret_address)
{
    if (ip_parse(text, ret_address)) {
        return true;
    }
    bool has_brackets = text[0] == '[';
    const char *host = has_brackets ? text + 1 : text;
    const char *end = strchr(host, has_brackets ? ']' : ':');
    if (end == NULL) {
        return false;
    }
    const char *port = has_brackets ? end + 1 : end;
    if (port[0] != '\0' && (port[0] != ':' || !is_number(port + 1, strlen("65535")))) {
        return false;
    }
    return parse_prefix(host, (size_t)(end - host), ret_address);
}

struct ip_address ip_of_sockaddr(const struct sockaddr *sockaddr)
{
    struct ip_address address = MAPPED;
    if (sockaddr->sa_family == AF_INET6) {
        memcpy(address.bytes, &((const struct sockaddr_in6 *)sockaddr)->sin6_addr,
               sizeof(struct in6_addr));
        return address;
    }
    assert(sockaddr->sa_family == AF_INET);
    memcpy(address.bytes + MAPPED_BYTES, &((const struct sockaddr_in *)sockaddr)->sin_addr,
           sizeof(struct in_addr));
    return address;
}

bool ip_is_v4(const struct ip_address *address)
{
    return memcmp(address->bytes, MAPPED.bytes, MAPPED_BYTES) == 0;
}

void ip_format(const struct ip_address *address, char ret_text[IP_TEXT_BYTES])
{
    if (ip_is_v4(address)) {
        inet_ntop(AF_INET, address->bytes + MAPPED_BYTES, ret_text, IP_TEXT_BYTES);
    } else {
        inet_ntop(AF_INET6, address->bytes, ret_text, IP_TEXT_BYTES);
    }
}

bool ip_network_parse(const char *text, struct ip_network *ret_network)
{
    struct ip_network network = {.bits = ADDRESS_BITS};
    size_t len = strcspn(text, "/");
    if (!parse_prefix(text, len, &network.address)) {
        return false;
    }
    if (text[len] == '/') {
        const char *bits = text + len + 1;
        if (!is_number(bits, strlen("128"))) {
            return false;
        }
        bool is_written_as_v4 = strchr(text, ':') == NULL;
        network.bits =
            (uint32_t)strtoul(bits, NULL, 10) + (is_written_as_v4 ? 8 * MAPPED_BYTES : 0);
    }
    if (network.bits > ADDRESS_BITS) {
        return false;
    }
    *ret_network = network;
    return true;
}

bool ip_network_contains(const struct ip_network *network, const struct ip_address *address)
{
    uint32_t whole = network->bits / 8;
    uint32_t rest = network->bits % 8;
    return memcmp(network->address.bytes, address->bytes, whole) == 0 &&
           (rest == 0 ||
            (network->address.bytes[whole] ^ address->bytes[whole]) >> (8 - rest) == 0);
}
