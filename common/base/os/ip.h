/* ip: IP addresses without a port, and networks in CIDR notation. Layer 2. */
#ifndef COMMON_IP_H
#define COMMON_IP_H

#include <stdbool.h>
#include <stdint.h>

#define IP_TEXT_BYTES 46

struct sockaddr;

/* An IPv4 address is held as ::ffff:A.B.C.D, as on a dual-stack socket. */
struct ip_address {
    uint8_t bytes[16];
};

struct ip_network {
    struct ip_address address;
    uint32_t bits; /* of all 128 */
};

/* "10.0.0.1" or "2001:db8::1" */
bool ip_parse(const char *text, struct ip_address *ret_address);
/* The same, and also "10.0.0.1:80", "[2001:db8::1]" and "[2001:db8::1]:80". */
bool ip_parse_peer(const char *text, struct ip_address *ret_address);
/* REQUIRES: its family is AF_INET or AF_INET6. */
struct ip_address ip_of_sockaddr(const struct sockaddr *sockaddr);
bool ip_is_v4(const struct ip_address *address);
void ip_format(const struct ip_address *address, char ret_text[IP_TEXT_BYTES]);

/* "ADDRESS/BITS", or one address. */
bool ip_network_parse(const char *text, struct ip_network *ret_network);
bool ip_network_contains(const struct ip_network *network, const struct ip_address *address);

#endif
