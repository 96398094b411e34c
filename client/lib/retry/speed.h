/*
 * speed: how quickly chunkservers answered reads lately, and so which not to ask first. Floor 5,
 * pure.
 *
 * Times are per unit of work, so that short and long reads can be compared: a read is one unit and
 * one more for each SPEED_UNIT_BYTES, and earlier unanswered requests count as work too. Each
 * server has a mean and an estimated 95th percentile. Times expire after SPEED_BELIEVED_MS: a slow
 * server is then tried again, like an unknown one.
 *
 * At most SPEED_SERVERS_MAX are remembered; the least recently measured one without pending
 * requests is evicted. A server that finds no room stays unknown.
 */
#ifndef CLIENT_SPEED_H
#define CLIENT_SPEED_H

#include <stdbool.h>
#include <stdint.h>

#include "gfs_limits.h"

#define SPEED_SERVERS_MAX  256
#define SPEED_UNIT_BYTES   (128u << 10)
#define SPEED_FLOOR_US     1000u /* quicker ones are all the same */
#define SPEED_BELIEVED_MS  10000u
#define SPEED_RECENT_TIMES 30u
#define SPEED_SILENT_MS    800u
#define SPEED_SLOW_FACTOR  3u    /* slow: this many times the fastest server's time */
#define SPEED_NEAR_FACTOR  8u    /* the same, for a server on this host */
#define SPEED_PART_FACTOR  8u    /* the same, for a part that would have to be decoded */
#define SPEED_REPORT_MS    1000u /* older reads are not reported */
#define SPEED_REPLY_MAX_MS 3600000u

struct speed_times { /* per unit; 0: not known */
    uint64_t told_ms;
    uint32_t mean_us;
    uint32_t most_us; /* about 95 of 100 are quicker */
};

/* One read, to be reported to its server, which cannot see the time spent in the network. */
struct speed_report {
    uint32_t took_us; /* 0: none */
    uint32_t bytes;
};

struct speed_server {
    uint8_t id[GFS_UUID_BYTES];
    bool in_use;
    bool has_answered;
    uint32_t requests; /* not answered yet */
    uint32_t units;    /* of them */
    uint64_t owing_ms; /* since when it has had such requests */
    struct speed_times times;
    struct speed_report report;
};

struct speed {
    struct speed_server servers[SPEED_SERVERS_MAX];
    struct speed_times all; /* of any server */
};

/* What is to be remembered of a request until its answer. */
struct speed_request {
    uint64_t began_ms;
    uint32_t own_units;
    uint32_t units; /* including earlier pending requests */
    /* Its time may include a handshake, which the percentile would take hundreds of reads to
     * forget. */
    bool may_connect;
};

void speed_begin(struct speed *speed, const uint8_t server[GFS_UUID_BYTES], uint32_t bytes,
                 uint64_t now_ms, struct speed_request *ret_request);
/* Each request ends once. answered: it succeeded; an error says nothing about speed. */
void speed_end(struct speed *speed, const uint8_t server[GFS_UUID_BYTES],
               const struct speed_request *request, bool answered, uint64_t now_ms);
/* After speed_end of an answered read. */
void speed_keep_report(struct speed *speed, const uint8_t server[GFS_UUID_BYTES], uint32_t bytes,
                       uint64_t took_us);
/* The server's latest read, once. */
struct speed_report speed_take_report(struct speed *speed, const uint8_t server[GFS_UUID_BYTES],
                                      uint64_t now_ms);
/* The request is still pending: its age is a lower bound for the server's latency. */
void speed_is_late(struct speed *speed, const uint8_t server[GFS_UUID_BYTES],
                   const struct speed_request *request, uint64_t now_ms);
/* Others have answered, but its first answer has been due for SPEED_SILENT_MS. A connection that is
 * not open yet has no pings, so reads leave such a server without a budget for hedges. */
bool speed_is_silent(const struct speed *speed, const uint8_t server[GFS_UUID_BYTES],
                     uint64_t now_ms);
/* Mean time per unit; at least SPEED_FLOOR_US, which is also assumed for an unknown server. */
uint32_t speed_mean_us(const struct speed *speed, const uint8_t server[GFS_UUID_BYTES],
                       uint64_t now_ms);
/* The same, but it expires after SPEED_RECENT_TIMES its own value. For parts, which cost
 * decoding for as long as their server is avoided. */
uint32_t speed_recent_mean_us(const struct speed *speed, const uint8_t server[GFS_UUID_BYTES],
                              uint64_t now_ms);
/* Units of work requested from the server and not yet answered. */
uint32_t speed_units(const struct speed *speed, const uint8_t server[GFS_UUID_BYTES]);
/* The time within which one more read of `bytes` is almost surely answered; 0: no server has been
 * measured. */
uint64_t speed_most_us(const struct speed *speed, const uint8_t server[GFS_UUID_BYTES],
                       uint32_t bytes, uint64_t now_ms);
#endif
