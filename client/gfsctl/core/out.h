/*
 * out: what gfsctl prints. Names are bytes: on a terminal, control bytes and bytes that are not
 * UTF-8 are shown as \xHH; to a pipe names go as they are. In JSON they become U+FFFD, and the
 * member NAME_hex beside NAME then gives the exact bytes.
 */
#ifndef GFSCTL_OUT_H
#define GFSCTL_OUT_H

#include <cjson/cJSON.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "ctl.h"

#define OUT_SIZE_TEXT_BYTES 32
#define OUT_TIME_TEXT_BYTES 40

/* Prints a name to stdout by the rule above. */
void out_name(const struct ctl *ctl, const char *name);
/* The same, and a newline. */
void out_name_line(const struct ctl *ctl, const char *name);

/* A peer's text, escaped for use as an argument of printf. Lives until the end of the block. */
#define OUT_SAFE(text) out_safe((char[OUT_SAFE_BYTES]){""}, text)
#define OUT_SAFE_BYTES 8192
const char *out_safe(char buffer[OUT_SAFE_BYTES], const char *text);

/* "1 file", "2 files", "2 directories". Lives until the end of the block. */
#define OUT_COUNT(count, noun) out_count((char[OUT_COUNT_BYTES]){""}, count, noun)
#define OUT_COUNT_BYTES        64
const char *out_count(char buffer[OUT_COUNT_BYTES], uint64_t count, const char *noun);

/* "e3069283 9 /path", or its JSON. crc NULL: only JSON is printed, without the CRC. */
void out_checksum(const struct ctl *ctl, const char *path, const uint32_t *crc,
                  uint64_t size_bytes);

/* By --color, else on a terminal, unless $NO_COLOR says otherwise. */
bool out_has_color(const struct ctl *ctl);
#define OUT_COLOR_DIR "\x1b[1;34m"
#define OUT_COLOR_OFF "\x1b[0m"

/* "1.5 GiB". Lives until the end of the block. */
#define OUT_SIZE(bytes) out_size(bytes, (char[OUT_SIZE_TEXT_BYTES]){""})
const char *out_size(uint64_t bytes, char ret_text[OUT_SIZE_TEXT_BYTES]);
/* "2026-01-31 12:00:00" of the local time zone. Lives until the end of the block. */
#define OUT_TIME(time_ms) out_time(time_ms, (char[OUT_TIME_TEXT_BYTES]){""})
const char *out_time(int64_t time_ms, char ret_text[OUT_TIME_TEXT_BYTES]);
const char *out_type(const struct gfs_attr *attr);
/* As in find -type. */
char out_type_letter(const struct gfs_attr *attr);
const char *out_replica_state(enum gfs_replica_state state);

/* JSON: these end the program when memory is out, so that no object is silently short. */
cJSON *out_object(void);
cJSON *out_array(void);
void out_add(cJSON *object, const char *key, cJSON *take_value);
void out_append(cJSON *array, cJSON *take_value);
/* These three return the new, empty value, which its parent owns. */
cJSON *out_add_object(cJSON *object, const char *key);
cJSON *out_add_array(cJSON *object, const char *key);
cJSON *out_append_object(cJSON *array);
void out_add_u64(cJSON *object, const char *key, uint64_t value); /* exact, unlike a double */
void out_add_i64(cJSON *object, const char *key, int64_t value);
void out_add_seconds(cJSON *object, const char *key, int64_t time_ms);
void out_add_id(cJSON *object, const char *key, uint64_t id); /* 16 hex digits */
void out_add_lines(cJSON *object, const char *key, const char *const *lines, size_t count);
void out_add_gids(cJSON *object, const uint32_t *gids, size_t count);
void out_add_replicas(cJSON *object, const struct gfs_replica *replicas, size_t count);
void out_add_faults(cJSON *object, const char *key, const struct gfs_policy *policy);
/* Nothing if there are none. */
void out_add_snapshots(cJSON *object, uint64_t count, uint64_t held_bytes);
/* mode ("0640"), uid, gid */
void out_add_owner(cJSON *object, const struct gfs_attr *attr);
/* With --at: adds changed_since for a file. */
void out_add_changed(cJSON *object, const struct ctl *ctl, const struct gfs_attr *attr);
void out_add_text(cJSON *object, const char *key, const char *text); /* with key_hex if needed */
/* Prints the value and a newline, and frees it. */
void out_json(cJSON *take_value);
void out_json_to(FILE *to, cJSON *take_value);

/* An array printed element by element, so that a long listing needs no memory. */
struct out_list {
    bool begun;
};
void out_list_add(struct out_list *list, cJSON *take_value);
void out_list_end(struct out_list *list);

/* Ends the program quietly, as SIGPIPE would have. */
void out_reader_gone(void);
/* Sleeps, but ends the program likewise if stdout's reader goes away. */
void out_pause(int pause_ms);
/* Flushes stdout. A closed pipe ends the program quietly, as SIGPIPE would have. */
enum ctl_exit out_finish(const struct ctl *ctl);

#endif
