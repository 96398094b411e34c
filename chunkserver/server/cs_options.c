/* The option table as config.h wants it. */
#include "cs_options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "chunkserver/store/store.h"
#include "common/base/base.h"
#include "common/enrolment/enrolment.h"
#include "debug_delay.h"
#include "gfs_limits.h"

/* The reasons are in decision 9. */
#define CS_NET_CORES_MIN  4u
#define CS_NET_AUTO_MAX   8u
#define CS_STORE_AUTO_MIN 4u
#define CS_STORE_AUTO_MAX 32u

static const struct config_option cs_option_list[] = {
#define OPT(name, type, text, min, max, unit, help) \
    {#name, CONFIG_##type, offsetof(struct cs_options, name), text, min, max, unit, help, false},
#define OPT_LIVE(name, type, text, min, max, unit, help) \
    {#name, CONFIG_##type, offsetof(struct cs_options, name), text, min, max, unit, help, true},
#include "chunkserver_options.tbl"
#undef OPT
};

void cs_options_fit(struct cs_options *options, unsigned cores)
{
    if (options->net_threads == CONFIG_AUTO) {
        options->net_threads = cores < CS_NET_CORES_MIN ? 0 : MIN(cores / 2, CS_NET_AUTO_MAX);
    }
    if (options->store_threads == CONFIG_AUTO) {
        options->store_threads = MIN(MAX(cores / 2, CS_STORE_AUTO_MIN), CS_STORE_AUTO_MAX);
    }
}

static void cs_options_derive(void *values)
{
    struct cs_options *options = values;

    if (options->net_threads == CONFIG_AUTO || options->store_threads == CONFIG_AUTO) {
        cs_options_fit(options, cores_usable());
    }
    if (options->master[0] == '\0') {
        char *masters = need_memory(AUTH_MASTERS_BYTES);
        if (!enrolment_masters(options->credential, masters)) {
            snprintf(masters, AUTH_MASTERS_BYTES, "127.0.0.1:%d", GFS_PORT_MASTER_DEFAULT);
        }
        free((char *)options->master);
        options->master = masters;
    }
}

static bool is_medium(const char *option, const char *value, char *ret_why)
{
    if (!value[0] || store_data_log_is_known(value))
        return true;
    snprintf(ret_why, CONFIG_WHY_BYTES, "--%s: \"%s\" is neither leveldb nor segment", option,
             value);
    return false;
}

static bool cs_options_check(const void *values, char *ret_why)
{
    const struct cs_options *options = values;
    uint64_t labels[LABEL_LIST_MAX];
    struct auth_squash squash;
    size_t count;

    if (!auth_squash_parse(options->root_squash, &squash)) {
        snprintf(ret_why, CONFIG_WHY_BYTES, "--root-squash: " AUTH_SQUASH_FORMAT);
        return false;
    }
    if (!debug_delay_is_valid(options->debug_delay)) {
        snprintf(ret_why, CONFIG_WHY_BYTES, "--debug-delay: \"%.200s\" is not HANDLE:MS,...",
                 options->debug_delay);
        return false;
    }
    if (!is_medium("data-log", options->data_log, ret_why) ||
        !is_medium("convert", options->convert, ret_why))
        return false;
    if (options->convert[0] && options->data_log[0] &&
        strcmp(options->convert, options->data_log) != 0) {
        snprintf(ret_why, CONFIG_WHY_BYTES,
                 "--convert: \"%s\" differs from --data-log, and the server would write to %s "
                 "again: change --data-log, or leave it out",
                 options->convert, options->data_log);
        return false;
    }
    if (options->merge_extents == 1) {
        snprintf(ret_why, CONFIG_WHY_BYTES,
                 "--merge-extents: a block of 1 extent needs no merging; use 0, or 2 to 256");
        return false;
    }
    if (!machine_name_is_valid(options->host)) {
        snprintf(ret_why, CONFIG_WHY_BYTES,
                 "--host: \"%.100s\" is not a name of " MACHINE_NAME_RULE, options->host);
        return false;
    }
    if (!label_parse_list(options->labels, labels, &count)) {
        snprintf(ret_why, CONFIG_WHY_BYTES,
                 "--labels: \"%s\" is not LABEL,...: at most %u of them, each 1 to %u of "
                 "a-z 0-9 - _",
                 options->labels, LABEL_LIST_MAX, LABEL_MAX_BYTES);
        return false;
    }
    if (label_list_has(options->labels, LABEL_ENCRYPTED) ||
        (count == LABEL_LIST_MAX && (options->data_key[0] || options->data_key_command[0]))) {
        snprintf(ret_why, CONFIG_WHY_BYTES,
                 "--labels: \"%s\" is added automatically with --data-key, and counts toward the "
                 "limit of %u",
                 LABEL_ENCRYPTED_WORD, LABEL_LIST_MAX);
        return false;
    }
    return true;
}

static const struct config_group GROUPS[] = {
    {"common options", "data|master|listen|credential|http"},
    {"placement", "advertise|labels|host|rack|free_min|rejoin"},
    {"security", "tls|root_squash|switching|insecure|data_key*|seccomp"},
    {"logs and auditing", "log_*|slow_request_ms|audit*"},
    {"scrubbing and failure detection", "scrub_*|report_*|disk_hang_ms|peer_*|*_timeout_ms"},
    {"storage backend", "data_*|convert|replay_max|merge_*|write_buffer|bulk_commit"},
    {"network and resources", "*_threads|store_queue|conn_max|push_*|tcp_*|drain_ms"},
    {"testing", "debug_*"},
};

const struct config_program cs_options_program = {
    .name = "gfs-chunkserver",
    .summary = "Keeps replicated chunks on one disk and serves them.",
    .examples = "gfs-chunkserver --data /srv/gfs/disk1 --master 10.0.0.1:7400 --listen "
                "10.0.0.2:7401 --rack a --credential /etc/gfs/chunkserver.cred\n"
                "gfs-chunkserver --data DIR --master ADDR:PORT --listen 127.0.0.1:0\n"
                "gfs-chunkserver --data DIR --convert segment",
    .groups = GROUPS,
    .group_count = sizeof(GROUPS) / sizeof(GROUPS[0]),
    .options = cs_option_list,
    .option_count = sizeof cs_option_list / sizeof cs_option_list[0],
    .derive = cs_options_derive,
    .check = cs_options_check,
};
