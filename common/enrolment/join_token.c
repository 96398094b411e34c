/*
 * A token is "gfs1-" and the base64url of: CRC-32C of the rest, role, pin, secret, masters.
 * Layer 4.
 */
#include <ctype.h>
#include <endian.h>
#include <string.h>

#include "common/masters/masters.h"
#include "enrolment.h"

#define PREFIX  "gfs1-"
#define BOM     "\xef\xbb\xbf"
#define DAMAGED "the token is incomplete or mistyped; copy it again"

static const char DIGITS[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

struct packed {
    uint32_t crc;
    uint8_t role;
    uint8_t pin[AUTH_SHA256_BYTES];
    uint8_t secret[JOIN_TOKEN_SECRET_BYTES];
    char masters[AUTH_MASTERS_BYTES];
};
#define FIXED_BYTES offsetof(struct packed, masters)
_Static_assert(sizeof(PREFIX) + sizeof(struct packed) * 4 / 3 < JOIN_TOKEN_TEXT_BYTES, "it fits");

static uint32_t checksum(const struct packed *packed, size_t bytes)
{
    const size_t skip = sizeof(packed->crc);
    return htole32(crc32c(0, (const uint8_t *)packed + skip, bytes - skip));
}

void join_token_base64url(const uint8_t *data, size_t bytes, char *ret_text)
{
    for (size_t bit = 0; bit < 8 * bytes; bit += 6) {
        unsigned pair =
            (unsigned)data[bit / 8] << 8 | (bit / 8 + 1 < bytes ? data[bit / 8 + 1] : 0);
        *ret_text++ = DIGITS[pair >> (10 - bit % 8) & 63];
    }
    *ret_text = '\0';
}

void join_token_format(const struct join_token *token, char ret_text[JOIN_TOKEN_TEXT_BYTES])
{
    struct packed packed = {.role = (uint8_t)token->role};
    uint8_t data[sizeof(packed)];
    size_t bytes = FIXED_BYTES + strlen(token->masters);
    memcpy(packed.pin, token->pin, sizeof(packed.pin));
    memcpy(packed.secret, token->secret, sizeof(packed.secret));
    memcpy(packed.masters, token->masters, bytes - FIXED_BYTES);
    packed.crc = checksum(&packed, bytes);
    memcpy(data, &packed, sizeof(data));
    join_token_base64url(data, bytes, stpcpy(ret_text, PREFIX));
}

const char *join_token_parse(const char *text, struct join_token *ret_token)
{
    struct packed packed = {0};
    size_t bytes = 0;
    unsigned value = 0, bits = 0;
    text += strncmp(text, BOM, strlen(BOM)) == 0 ? strlen(BOM) : 0;
    text += strspn(text, " \t\r\n");
    if (strncmp(text, PREFIX, strlen(PREFIX)) != 0) {
        return "that is not a token; gfsctl token create prints one, which begins with " PREFIX;
    }
    for (text += strlen(PREFIX); *text != '\0'; text++) {
        const char *digit = strchr(DIGITS, *text);
        if (isspace((unsigned char)*text)) {
            continue;
        }
        if (digit == NULL || bytes == FIXED_BYTES + AUTH_MASTERS_BYTES - 1) {
            return DAMAGED;
        }
        value = value << 6 | (unsigned)(digit - DIGITS);
        bits += 6;
        if (bits >= 8) {
            bits -= 8;
            ((uint8_t *)&packed)[bytes++] = (uint8_t)(value >> bits);
        }
    }
    if (bytes <= FIXED_BYTES || packed.crc != checksum(&packed, bytes) ||
        packed.role > AUTH_ROLE_MASTER || !masters_is_valid(packed.masters)) {
        return DAMAGED;
    }
    ret_token->role = (enum auth_role)packed.role;
    memcpy(ret_token->pin, packed.pin, sizeof(packed.pin));
    memcpy(ret_token->secret, packed.secret, sizeof(packed.secret));
    memcpy(ret_token->masters, packed.masters, sizeof(packed.masters));
    return NULL;
}

void join_token_id(const struct join_token *token, char ret_id[AUTH_TOKEN_ID_CHARS + 1])
{
    uint8_t hash[AUTH_SHA256_BYTES] = {0};
    auth_sha256(token->secret, sizeof(token->secret), hash);
    hex_encode(hash, AUTH_TOKEN_ID_CHARS / 2, ret_id);
}
