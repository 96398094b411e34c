#include "out.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/base.h"
#include "memory.h"

void out_name(const struct ctl *ctl, const char *name)
{
    char *text = ctl_escape(name, ctl->out_is_terminal);
    fputs(text, stdout);
    free(text);
}

void out_name_line(const struct ctl *ctl, const char *name)
{
    out_name(ctl, name);
    putchar('\n');
}

const char *out_safe(char buffer[OUT_SAFE_BYTES], const char *text)
{
    escape_text(buffer, OUT_SAFE_BYTES, text);
    return buffer;
}

const char *out_count(char buffer[OUT_COUNT_BYTES], uint64_t count, const char *noun)
{
    int len = (int)strlen(noun);
    bool takes_ies =
        count != 1 && len > 1 && noun[len - 1] == 'y' && !strchr("aeou", noun[len - 2]);
    const char *ending = takes_ies ? "ies" : "s";
    snprintf(buffer, OUT_COUNT_BYTES, "%" PRIu64 " %.*s%s", count, takes_ies ? len - 1 : len, noun,
             count == 1 ? "" : ending);
    return buffer;
}

bool out_has_color(const struct ctl *ctl)
{
    const char *refused = getenv("NO_COLOR"), *term = getenv("TERM");
    if (ctl->color != CTL_WHEN_AUTO)
        return ctl->color == CTL_WHEN_ALWAYS;
    return ctl->out_is_terminal && !(refused && *refused) && !(term && !strcmp(term, "dumb"));
}

void out_checksum(const struct ctl *ctl, const char *path, const uint32_t *crc, uint64_t size_bytes)
{
    char digits[16];
    snprintf(digits, sizeof digits, "%08" PRIx32, crc ? *crc : 0);
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "path", path);
        if (crc) {
            out_add_text(object, "crc32c", digits);
        }
        out_add_u64(object, "size", size_bytes);
        out_json(object);
    } else if (crc) {
        printf("%s %" PRIu64 " ", digits, size_bytes);
        out_name_line(ctl, path);
    }
}

const char *out_size(uint64_t bytes, char ret_text[OUT_SIZE_TEXT_BYTES])
{
    static const char *const units[] = {"KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    if (bytes < 1024) {
        snprintf(ret_text, OUT_SIZE_TEXT_BYTES, "%" PRIu64 " B", bytes);
        return ret_text;
    }
    double value = (double)bytes / 1024;
    size_t unit = 0;
    while (value >= 1023.95 && unit < 5) {
        value /= 1024;
        unit++;
    }
    snprintf(ret_text, OUT_SIZE_TEXT_BYTES, "%.1f %s", value, units[unit]);
    return ret_text;
}

const char *out_time(int64_t time_ms, char ret_text[OUT_TIME_TEXT_BYTES])
{
    time_t seconds = (time_t)(time_ms / 1000);
    struct tm tm;
    if (!localtime_r(&seconds, &tm) ||
        !strftime(ret_text, OUT_TIME_TEXT_BYTES, "%Y-%m-%d %H:%M:%S", &tm))
        snprintf(ret_text, OUT_TIME_TEXT_BYTES, "?");
    return ret_text;
}

static const struct out_format {
    uint32_t format;
    char letter;
    const char *name;
} out_formats[] = {
    {S_IFREG, 'f', "file"},        {S_IFDIR, 'd', "directory"}, {S_IFLNK, 'l', "link"},
    {S_IFIFO, 'p', "fifo"},        {S_IFSOCK, 's', "socket"},   {S_IFBLK, 'b', "block_device"},
    {S_IFCHR, 'c', "char_device"},
};

static const struct out_format *out_format_of(const struct gfs_attr *attr)
{
    uint32_t format = attr->type == GFS_TYPE_DIR ? S_IFDIR : attr->mode & S_IFMT;
    for (size_t i = 0; i < sizeof out_formats / sizeof *out_formats; i++) {
        if (out_formats[i].format == format) {
            return &out_formats[i];
        }
    }
    return &out_formats[0];
}

const char *out_type(const struct gfs_attr *attr)
{
    return out_format_of(attr)->name;
}

char out_type_letter(const struct gfs_attr *attr)
{
    return out_format_of(attr)->letter;
}

const char *out_replica_state(enum gfs_replica_state state)
{
    switch (state) {
    case GFS_REPLICA_OK:
        return "ok";
    case GFS_REPLICA_STALE:
        return "stale";
    case GFS_REPLICA_CORRUPT:
        return "corrupt";
    case GFS_REPLICA_INCOMING:
        return "incoming";
    case GFS_REPLICA_MISSING:
        break;
    }
    return "missing";
}

static cJSON *out_checked(cJSON *value)
{
    memory_check(value != NULL);
    return value;
}

cJSON *out_object(void)
{
    return out_checked(cJSON_CreateObject());
}

cJSON *out_array(void)
{
    return out_checked(cJSON_CreateArray());
}

void out_add(cJSON *object, const char *key, cJSON *take_value)
{
    memory_check(cJSON_AddItemToObject(object, key, out_checked(take_value)));
}

void out_append(cJSON *array, cJSON *take_value)
{
    memory_check(cJSON_AddItemToArray(array, out_checked(take_value)));
}

cJSON *out_add_object(cJSON *object, const char *key)
{
    return out_checked(cJSON_AddObjectToObject(object, key));
}

cJSON *out_add_array(cJSON *object, const char *key)
{
    return out_checked(cJSON_AddArrayToObject(object, key));
}

cJSON *out_append_object(cJSON *array)
{
    cJSON *object = out_object();
    out_append(array, object);
    return object;
}

void out_add_u64(cJSON *object, const char *key, uint64_t value)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, value);
    out_add(object, key, cJSON_CreateRaw(text));
}

void out_add_i64(cJSON *object, const char *key, int64_t value)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRId64, value);
    out_add(object, key, cJSON_CreateRaw(text));
}

void out_add_seconds(cJSON *object, const char *key, int64_t time_ms)
{
    char text[40];
    snprintf(text, sizeof text, "%s%" PRId64 ".%03d", time_ms < 0 ? "-" : "",
             time_ms < 0 ? -(time_ms / 1000) : time_ms / 1000, abs((int)(time_ms % 1000)));
    out_add(object, key, cJSON_CreateRaw(text));
}

void out_add_id(cJSON *object, const char *key, uint64_t id)
{
    char text[24];
    snprintf(text, sizeof text, "%016" PRIx64, id);
    out_add(object, key, cJSON_CreateString(text));
}

void out_add_gids(cJSON *object, const uint32_t *gids, size_t count)
{
    cJSON *array = out_add_array(object, "gids");
    for (size_t i = 0; i < count; i++) {
        out_append(array, cJSON_CreateNumber(gids[i]));
    }
}

void out_add_replicas(cJSON *object, const struct gfs_replica *replicas, size_t count)
{
    cJSON *array = out_add_array(object, "replicas");
    for (size_t i = 0; i < count; i++) {
        cJSON *item = out_append_object(array);
        out_add_text(item, "server", replicas[i].server);
        out_add_text(item, "addr", replicas[i].addr);
        out_add_text(item, "state", out_replica_state(replicas[i].state));
    }
}

void out_add_faults(cJSON *object, const char *key, const struct gfs_policy *policy)
{
    cJSON *array = out_add_array(object, key);
    for (size_t i = 0; i < policy->fault_count; i++) {
        cJSON *item = out_append_object(array);
        out_add_text(item, "path", policy->faults[i].path);
        out_add_text(item, "unmet", policy->faults[i].text);
    }
}

void out_add_snapshots(cJSON *object, uint64_t count, uint64_t held_bytes)
{
    if (count > 0) {
        cJSON *snapshots = out_add_object(object, "snapshots");
        out_add_u64(snapshots, "count", count);
        out_add_u64(snapshots, "size", held_bytes);
    }
}

void out_add_owner(cJSON *object, const struct gfs_attr *attr)
{
    char mode[8];
    snprintf(mode, sizeof mode, "%04o", attr->mode & 07777);
    out_add(object, "mode", cJSON_CreateString(mode));
    out_add_u64(object, "uid", attr->uid);
    out_add_u64(object, "gid", attr->gid);
}

void out_add_changed(cJSON *object, const struct ctl *ctl, const struct gfs_attr *attr)
{
    if (ctl->at_ms && attr->type == GFS_TYPE_FILE)
        out_add(object, "changed_since", cJSON_CreateBool(ctl_changed_since(ctl, attr)));
}

/* A JSON string from arbitrary bytes: invalid UTF-8 becomes U+FFFD and sets *ret_bad. */
static cJSON *out_clean_text(const char *text, bool *ret_bad)
{
    char *clean = ctl_alloc(strlen(text) * 3 + 1);
    char *end = clean;
    bool bad = false;
    for (const unsigned char *s = (const unsigned char *)text; *s;) {
        size_t step = utf8_len(s);
        memcpy(end, step ? (const char *)s : "\xef\xbf\xbd", step ? step : 3);
        end += step ? step : 3;
        s += step ? step : 1;
        bad |= !step;
    }
    *end = 0;
    cJSON *value = out_checked(cJSON_CreateString(clean));
    free(clean);
    *ret_bad = bad;
    return value;
}

void out_add_lines(cJSON *object, const char *key, const char *const *lines, size_t count)
{
    cJSON *array = out_add_array(object, key);
    for (size_t i = 0; i < count; i++) {
        bool bad;
        out_append(array, out_clean_text(lines[i], &bad));
    }
}

void out_add_text(cJSON *object, const char *key, const char *text)
{
    bool bad;
    out_add(object, key, out_clean_text(text, &bad));
    if (!bad)
        return;
    size_t len = strlen(text);
    char hex_key[64];
    char *hex = ctl_alloc(len * 2 + 1);
    hex_encode(text, len, hex);
    snprintf(hex_key, sizeof hex_key, "%s_hex", key);
    out_add(object, hex_key, cJSON_CreateString(hex));
    free(hex);
}

static void out_print(FILE *to, cJSON *take_value)
{
    char *text = cJSON_PrintUnformatted(take_value);
    cJSON_Delete(take_value);
    memory_check(text != NULL);
    /* cJSON escapes only the C0 controls. */
    const unsigned char *at = (const unsigned char *)text, *unwritten = at;
    while (*at) {
        size_t len = utf8_len(at);
        int32_t unsafe = len ? escape_unsafe_code(at, len) : 0xfffd;
        const unsigned char *next = at + (len ? len : 1);
        if (unsafe >= 0) {
            fprintf(to, "%.*s\\u%04x", (int)(at - unwritten), unwritten, (unsigned)unsafe);
            unwritten = next;
        }
        at = next;
    }
    fputs((const char *)unwritten, to);
    cJSON_free(text);
}

void out_json(cJSON *take_value)
{
    out_json_to(stdout, take_value);
}

void out_json_to(FILE *to, cJSON *take_value)
{
    out_print(to, take_value);
    fputc('\n', to);
}

void out_list_add(struct out_list *list, cJSON *take_value)
{
    fputs(list->begun ? ",\n " : "[", stdout);
    list->begun = true;
    out_print(stdout, take_value);
}

void out_list_end(struct out_list *list)
{
    fputs(list->begun ? "]\n" : "[]\n", stdout);
}

void out_reader_gone(void)
{
    signal(SIGPIPE, SIG_DFL);
    raise(SIGPIPE);
}

void out_pause(int pause_ms)
{
    struct pollfd out = {.fd = STDOUT_FILENO};
    if (poll(&out, 1, pause_ms) > 0 && (out.revents & (POLLERR | POLLHUP))) {
        out_reader_gone();
    }
}

enum ctl_exit out_finish(const struct ctl *ctl)
{
    if (!fflush(stdout) && !ferror(stdout))
        return CTL_OK;
    if (errno == EPIPE)
        out_reader_gone();
    return ctl_fail(ctl, "standard output: %s", strerror(errno));
}
