/* audit_line: formats one line, except for the timestamp. Floor 4. */
#ifndef COMMON_AUDIT_LINE_H
#define COMMON_AUDIT_LINE_H

#include <stddef.h>
#include <stdint.h>

#include "common/rpc/rpc.h"

/* Limit for all strings of a line together; the rest is cut. Two paths fit. */
#define AUDIT_TEXTS_BYTES (2 * GFS_PATH_MAX_BYTES + 1024)

#define AUDIT_MEMBERS_MAX 18u
/* Size of a member without its text: twice its key, quotes, a number. */
#define AUDIT_MEMBER_BYTES 64u
/* Each byte may be escaped, and shown in hex as well. */
#define AUDIT_LINE_BYTES (8 * AUDIT_TEXTS_BYTES + AUDIT_MEMBERS_MAX * AUDIT_MEMBER_BYTES)

struct audit_line {
    int64_t time_ms; /* since the epoch */
    size_t text_bytes;
    char text[AUDIT_LINE_BYTES]; /* members of an object: "who":"ann","from":... */
};

struct audit_entry {
    const char *who, *access_key, *from, *what, *bucket, *key, *result;
    uint64_t took_ms;
    bool is_denial, is_change;
};

void audit_line_entry(const struct audit_entry *entry, struct audit_line *ret_line);
void audit_line_of(const struct rpc_audit_one *one, bool hides_paths, struct audit_line *ret_line);
void audit_line_denied(const struct rpc_denied *denied, struct audit_line *ret_line);
void audit_line_credential(const char *file, enum gfs_err err, const char *why,
                           struct audit_line *ret_line);

#endif
