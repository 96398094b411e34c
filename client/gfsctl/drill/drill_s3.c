#include "drill_s3.h"

#include <arpa/inet.h>
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "common/auth/auth.h"

#define KEY_BYTES      64U /* a block of SHA-256 */
#define TEXT_MAX_BYTES 256U
#define HEX_BYTES      (2 * AUTH_SHA256_BYTES + 1)
#define RESPONSE_BYTES 65536U
#define TIMEOUT_S      30
#define SCOPE          "us-east-1/s3/aws4_request"
#define SIGNED_HEADERS "host;x-amz-content-sha256;x-amz-date"

static void hash_padded(const uint8_t key[KEY_BYTES], uint8_t pad, const void *text, size_t len,
                        uint8_t ret_digest[AUTH_SHA256_BYTES])
{
    uint8_t input[KEY_BYTES + TEXT_MAX_BYTES];
    assert(len <= TEXT_MAX_BYTES);
    for (size_t i = 0; i < KEY_BYTES; i++) {
        input[i] = key[i] ^ pad;
    }
    memcpy(input + KEY_BYTES, text, len);
    (void)auth_sha256(input, KEY_BYTES + len, ret_digest);
}

/* Replaces the key by the text's HMAC. auth_hmac takes no key as long as the first one. */
static void derive(uint8_t key[KEY_BYTES], const char *text)
{
    uint8_t inner[AUTH_SHA256_BYTES] = {0};
    hash_padded(key, 0x36, text, strlen(text), inner);
    hash_padded(key, 0x5c, inner, sizeof inner, key);
    memset(key + AUTH_SHA256_BYTES, 0, KEY_BYTES - AUTH_SHA256_BYTES);
}

/* With Signature Version 4. */
static char *format_request(const char *gateway, const struct gfs_access_key *key,
                            const struct drill_s3_request *request)
{
    char stamp[32], day[16], hex[HEX_BYTES];
    uint8_t digest[AUTH_SHA256_BYTES] = {0}, secret[KEY_BYTES] = {0};
    struct tm now;
    gmtime_r(&(time_t){time(NULL)}, &now);
    (void)strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%SZ", &now);
    (void)strftime(day, sizeof day, "%Y%m%d", &now);
    char *canonical = ctl_format("%s\n%s\n%s\nhost:%s\nx-amz-content-sha256:UNSIGNED-PAYLOAD\n"
                                 "x-amz-date:%s\n\n" SIGNED_HEADERS "\nUNSIGNED-PAYLOAD",
                                 request->method, request->path, request->query, gateway, stamp);
    (void)auth_sha256(canonical, strlen(canonical), digest);
    hex_encode(digest, AUTH_SHA256_BYTES, hex);
    char *to_sign = ctl_format("AWS4-HMAC-SHA256\n%s\n%s/" SCOPE "\n%s", stamp, day, hex);
    const char *const steps[] = {day, "us-east-1", "s3", "aws4_request", to_sign};
    (void)snprintf((char *)secret, sizeof secret, "AWS4%s", key->secret_key);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        derive(secret, steps[i]);
    }
    hex_encode(secret, AUTH_SHA256_BYTES, hex);
    free(canonical);
    free(to_sign);
    return ctl_format("%s %s?%s HTTP/1.0\r\nHost: %s\r\nx-amz-date: %s\r\n"
                      "x-amz-content-sha256: UNSIGNED-PAYLOAD\r\nContent-Length: %zu\r\n"
                      "Authorization: AWS4-HMAC-SHA256 Credential=%s/%s/" SCOPE
                      ", SignedHeaders=" SIGNED_HEADERS ", Signature=%s\r\n\r\n%s",
                      request->method, request->path, request->query, gateway, stamp,
                      strlen(request->body), key->access_key, day, hex, request->body);
}

char *drill_s3_send(const char *gateway, const struct gfs_access_key *key,
                    const struct drill_s3_request *request)
{
    const struct sockaddr_in addr = {
        .sin_family = AF_INET,
        .sin_port = htons((uint16_t)strtoul(strrchr(gateway, ':') + 1, NULL, 10)),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };
    const struct timeval timeout = {.tv_sec = TIMEOUT_S};
    char response[RESPONSE_BYTES + 1] = "";
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return NULL;
    }
    char *text = format_request(gateway, key, request);
    bool is_answered = setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) == 0 &&
                       connect(fd, (const struct sockaddr *)&addr, sizeof addr) == 0 &&
                       write(fd, text, strlen(text)) > 0 &&
                       recv(fd, response, RESPONSE_BYTES, MSG_WAITALL) > 0;
    free(text);
    close(fd);
    const char *end = strstr(response, "\r\n\r\n");
    return is_answered && end != NULL && response[strlen("HTTP/1.1 ")] == '2'
               ? ctl_escape(end + strlen("\r\n\r\n"), false)
               : NULL;
}
