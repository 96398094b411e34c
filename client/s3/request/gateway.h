/*
 * gfs-s3: the S3 API over the cluster's files (docs/reference/s3.md). Floor 7.
 *
 *   server.c --> dispatch.c --headers--> route.c --> auth.c --> bucket.c --> operation.begin
 *                    |
 *                    +-------body-----> payload.c --> a file, or XML --> operation.finish
 *
 * Each connection has a thread, so operations make blocking calls to libgfs. All state that
 * outlives a request is in the cluster; the gateway only caches access keys and buckets briefly.
 */
#ifndef S3_GATEWAY_H
#define S3_GATEWAY_H

#include <pthread.h>

#include "client/s3/base/s3_base.h"
#include "gfs_inode.h"
#include "options.h"
#include "proxies.h"

/* For s3_metrics.tbl. */
struct counters {
    _Atomic uint64_t connections;
    _Atomic uint64_t active_requests;
    _Atomic uint64_t received_bytes;
    _Atomic uint64_t sent_bytes;
    _Atomic uint64_t read_ahead_bytes;
    _Atomic uint64_t multipart_copied_bytes;
    _Atomic uint64_t expired;
    _Atomic uint64_t expiry_scans;
    _Atomic uint64_t listeners;
};

struct gateway {
    struct options options;
    struct proxies proxies;
    struct media_types media_types;
    struct gfs *fs;
    bool has_credential; /* the master checks permissions */
    struct key_cache *keys;
    struct audit *audit; /* NULL: there is no audit log */
    _Atomic uint64_t next_request_id;
    _Atomic uint64_t xml_bytes; /* of the bodies of all running requests */
    struct counters counters;
    _Atomic bool is_draining; /* running requests may finish */
    _Atomic bool is_stopping;
    _Atomic bool has_master; /* it has answered in the last seconds */
    pthread_mutex_t limited_lock;
    struct throttle *limited; /* the running requests of tenants with a rate limit */
};

#endif
