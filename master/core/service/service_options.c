/*
 * Options that change while the master runs. A value that is set is stored in the journal, so it
 * survives restarts and overrides the command line and the file until it is unset. It takes effect
 * at once; the reply waits until it is durable. A stored value that this program no longer accepts
 * is skipped at startup.
 */
#include <assert.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/audit/audit.h"
#include "common/base/base.h"
#include "common/process/process.h"
#include "service_core.h"
#include "service_op.h"
#include "store.pb-c.h"

#define OPTIONS_NAME_MAX_BYTES  64u
#define OPTIONS_NET_CORES_MIN   8u
#define OPTIONS_NET_AUTO_MAX    4u
#define OPTIONS_RAM_PER_CACHED  2048U /* a watch takes about a twentieth of that */
#define OPTIONS_CACHED_MIN      2000000U
#define OPTIONS_CACHED_MAX      100000000U
#define OPTIONS_XATTR_MIN_BYTES (1ULL << 30)
#define OPTIONS_TEXT_BYTES      CONFIG_VALUE_TEXT_BYTES

static const struct config_option OPTIONS[] = {
#define OPT(name, type, default_text, min, max, unit, help)                                     \
    {#name, CONFIG_##type, offsetof(struct master_options, name), default_text, min, max, unit, \
     help,  false},
#define OPT_LIVE(name, type, default_text, min, max, unit, help)                                \
    {#name, CONFIG_##type, offsetof(struct master_options, name), default_text, min, max, unit, \
     help,  true},
#include "master_options.tbl"
#undef OPT
};
#define OPTIONS_COUNT (sizeof(OPTIONS) / sizeof(OPTIONS[0]))

/* The reasons are in decision 9. */
uint64_t master_options_net_threads(unsigned cores)
{
    return cores < OPTIONS_NET_CORES_MIN ? 0 : MIN(cores / 4, OPTIONS_NET_AUTO_MAX);
}

void master_options_fit_memory(struct master_options *options, uint64_t ram_bytes)
{
    uint64_t eighth_bytes = MAX(ram_bytes >> 23, 1) << 20; /* in whole MiB */
    if (options->metadata_memory == CONFIG_AUTO) {
        options->metadata_memory = 7 * eighth_bytes;
    }
    if (options->xattr_memory == CONFIG_AUTO) {
        options->xattr_memory = MAX(5 * eighth_bytes, OPTIONS_XATTR_MIN_BYTES);
    }
    if (options->cached_inodes_max == CONFIG_AUTO) {
        uint64_t count = ram_bytes / OPTIONS_RAM_PER_CACHED;
        options->cached_inodes_max = MIN(MAX(count, OPTIONS_CACHED_MIN), OPTIONS_CACHED_MAX);
    }
}

static void derive_memory(struct master_options *options)
{
    if (options->metadata_memory == CONFIG_AUTO || options->xattr_memory == CONFIG_AUTO ||
        options->cached_inodes_max == CONFIG_AUTO) {
        options->ram_bytes = options->ram_bytes != 0 ? options->ram_bytes : ram_usable_bytes();
        master_options_fit_memory(options, options->ram_bytes);
    }
}

static void options_derive(void *values)
{
    struct master_options *options = values;
    options->net_threads_derived = options->net_threads == CONFIG_AUTO;
    if (options->net_threads_derived) {
        options->net_threads = master_options_net_threads(cores_usable());
    }
    derive_memory(options);
}

static const struct config_group GROUPS[] = {
    {"common options", "data|listen|credential|http|peers|join|goal"},
    {"security",
     "credential_*|switching|insecure|root_squash|token_*|data_key*|require_encryption|seccomp"},
    {"logs and auditing", "log_level|log_format|slow_request_ms|audit*|events_max"},
    {"backup and recovery", "backup*|restore|rebuild_*|term|rollback_*"},
    {"groups of masters", "leader_lease|election_ms|log_entries"},
    {"trash and deletion", "trash_*|collect_*|anonymous_ttl_s|retention_*"},
    {"repair and placement", "repair_*|balance_*|heat_*|code_*"},
    {"failure detection", "heartbeat_ms|dead_missed|slow_*|*_timeout_ms|startup_wait_ms"},
    {"writes", "chunk_size|lease_*|min_replicas|spares_after|lazy_lengths_after"},
    {"limits and resources", "*_max|*_memory|*_threads"},
};

const struct config_program master_options_program = {
    .name = "gfs-master",
    .summary = "Holds the namespace of a cluster, places its chunks and grants leases on them.",
    .examples = "gfs-master --data /var/lib/gfs/master\n"
                "gfs-master --data /var/lib/gfs/master --listen 0.0.0.0:7400 "
                "--credential /etc/gfs/master.cred\n",
    .groups = GROUPS,
    .group_count = sizeof(GROUPS) / sizeof(GROUPS[0]),
    .options = OPTIONS,
    .option_count = OPTIONS_COUNT,
    .derive = options_derive,
};

struct service_set_options {
    struct master_options started; /* restored by unset; shares strings with parts.options */
    bool set[OPTIONS_COUNT];
};

/* Most options are read at use; these parts keep a value of their own. */
static void apply(struct service *service)
{
    const struct master_options *options = service->parts.options;
    log_set_level(options->log_level);
    log_set_json(options->log_format);
    if (service->parts.slow != NULL) {
        atomic_store(&service->parts.slow->least_ms, (uint32_t)options->slow_request_ms);
    }
    audit_set_mode(service->parts.audit, (enum audit_mode)options->audit);
    ns_set_memory_limits(service->parts.ns, options->metadata_memory, options->xattr_memory);
}

/* ---- start --------------------------------------------------------------------------------- */

static enum gfs_err take_over(struct service *service, const struct change *stored)
{
    char name[OPTIONS_NAME_MAX_BYTES] = "";
    char reason[CONFIG_REASON_BYTES] = "its record is damaged";
    Gfs__OptionRecord *record =
        gfs__option_record__unpack(NULL, stored->value_bytes, stored->value);
    snprintf(name, sizeof(name), "%.*s", (int)(stored->key_bytes - 1),
             (const char *)stored->key + 1);
    enum gfs_err err = GFS_ERR_CORRUPT;
    if (record != NULL) {
        err = config_set_live(&master_options_program, service->parts.options, name, record->value,
                              reason);
    }
    gfs__option_record__free_unpacked(record, NULL);
    if (err == GFS_OK) {
        module_options(service)->set[config_option_named(&master_options_program, name) - OPTIONS] =
            true;
    } else {
        log_event(LOG_WARN, "set_option_left_out", "name=%s why=\"%s\"", name, reason);
    }
    return GFS_OK;
}

/* Loads the options that were set in earlier runs. */
static enum gfs_err service_options_init(struct service *service)
{
    module_options(service)->started = *service->parts.options;
    return GFS_OK;
}

/* Another leader may unset them. */
static void forget_set_options(struct service *service)
{
    for (size_t i = 0; i < OPTIONS_COUNT; i++) {
        char text[OPTIONS_TEXT_BYTES], why[CONFIG_REASON_BYTES];
        if (module_options(service)->set[i]) {
            config_format(&OPTIONS[i], &module_options(service)->started, text);
            enum gfs_err err = config_set_live(&master_options_program, service->parts.options,
                                               OPTIONS[i].name, text, why);
            assert(err == GFS_OK);
        }
    }
    derive_memory(service->parts.options);
    apply(service);
}

bool service_option_reload(struct service *service, const char *name, const char *text,
                           char ret_why[CONFIG_REASON_BYTES])
{
    struct service_set_options *set = module_options(service);
    const struct config_option *option = config_option_named(&master_options_program, name);
    if (config_set_live(&master_options_program, &set->started, name, text, ret_why) != GFS_OK) {
        return false;
    }
    if (set->set[option - OPTIONS]) {
        snprintf(ret_why, CONFIG_REASON_BYTES,
                 "overridden by gfsctl set; undo with gfsctl unset %s", name);
        return false;
    }
    if (config_set_live(&master_options_program, service->parts.options, name, text, ret_why) !=
        GFS_OK) {
        return false;
    }
    modules_configure(service);
    return true;
}

/* ---- what clients ask ---------------------------------------------------------------------- */

static size_t option_key(const struct config_option *option,
                         uint8_t ret_key[OPTIONS_NAME_MAX_BYTES + 1])
{
    size_t name_bytes = strlen(option->name);
    ret_key[0] = RECORD_KIND_OPTION;
    memcpy(ret_key + 1, option->name, name_bytes);
    return 1 + name_bytes;
}

static void put_option(struct service *service, const struct config_option *option, bool unset)
{
    uint8_t key[OPTIONS_NAME_MAX_BYTES + 1];
    char text[OPTIONS_TEXT_BYTES];
    size_t key_bytes = option_key(option, key);
    if (unset) {
        changes_delete(&service->changes, key, key_bytes);
        return;
    }
    Gfs__OptionRecord record = GFS__OPTION_RECORD__INIT;
    config_format(option, service->parts.options, text);
    record.value = text;
    record_put(&service->changes, key, key_bytes, &record.base);
}

static void fill_set_reply(struct op *op, const char *before, const char *value)
{
    Gfs__SetOptionReply *reply = op->reply;
    reply->value = op_copy_text(op, value);
    reply->before = op_copy_text(op, before);
}

/* Lists the options that can be set, for the error about one that cannot. */
static void name_live(char *ret_text, size_t text_bytes)
{
    size_t len = 0;
    for (size_t i = 0; i < OPTIONS_COUNT && len < text_bytes; i++) {
        if (OPTIONS[i].live) {
            len += (size_t)snprintf(ret_text + len, text_bytes - len, "%s%s", len > 0 ? ", " : "",
                                    OPTIONS[i].name);
        }
    }
    if (len >= text_bytes) { /* no half name at the end */
        static const char MORE[] = " and more";
        ret_text[text_bytes - sizeof(MORE)] = '\0';
        memcpy(strrchr(ret_text, ','), MORE, sizeof(MORE));
    }
}

static enum gfs_err set_value(struct service *service, const Gfs__SetOptionRequest *msg,
                              char ret_reason[CONFIG_REASON_BYTES])
{
    char text[OPTIONS_TEXT_BYTES];
    const struct config_option *option = config_option_named(&master_options_program, msg->name);
    if (option != NULL && msg->unset) {
        config_format(option, &module_options(service)->started, text);
    }
    enum gfs_err err =
        changes_reserve(&service->changes,
                        CHANGES_HEAD_BYTES + 2 * OPTIONS_NAME_MAX_BYTES + OPTIONS_TEXT_BYTES);
    if (err != GFS_OK) {
        ret_reason[0] = '\0';
        return err;
    }
    return config_set_live(&master_options_program, service->parts.options, msg->name,
                           option != NULL && msg->unset ? text : msg->value, ret_reason);
}

static void refuse_value(struct rpc_request *take_request, enum gfs_err err, const char *reason)
{
    const Gfs__SetOptionRequest *msg = (const void *)take_request->msg;
    char live[300], detail[RPC_DETAIL_MAX_BYTES];
    name_live(live, sizeof(live));
    if (err == GFS_ERR_NOT_FOUND || err == GFS_ERR_PERM) {
        snprintf(detail, sizeof(detail), "%.64s %.80s; can be set: %s", msg->name, reason, live);
        err = GFS_ERR_INVAL;
    } else {
        snprintf(detail, sizeof(detail), "%.64s: \"%.64s\" %s", msg->name, msg->value, reason);
    }
    service_refuse(take_request, err, detail);
}

static void serve_set_option(struct service *service, struct rpc_request *take_request)
{
    const Gfs__SetOptionRequest *msg = (const void *)take_request->msg;
    char before[OPTIONS_TEXT_BYTES] = "", value[OPTIONS_TEXT_BYTES], reason[CONFIG_REASON_BYTES];
    if (service_is_full(service, take_request)) {
        return;
    }
    const struct config_option *option = config_option_named(&master_options_program, msg->name);
    if (option != NULL) {
        config_format(option, service->parts.options, before);
    }
    enum gfs_err err = set_value(service, msg, reason);
    if (err != GFS_OK) {
        refuse_value(take_request, err, reason);
        return;
    }
    derive_memory(service->parts.options);
    config_format(option, service->parts.options, value);
    module_options(service)->set[option - OPTIONS] = !msg->unset;
    put_option(service, option, msg->unset);
    modules_configure(service);
    service_event(service, EVENT_OPTION_SET, "name=%s value=%s before=%s%s", option->name, value,
                  before, msg->unset ? " unset=true" : "");
    struct op *op = op_new(service, take_request);
    if (op == NULL) { /* answered BUSY, so the client retries; save the value anyway */
        service_save_as(service, &service->changes, SAVE_NOW, NULL);
        return;
    }
    fill_set_reply(op, before, value);
    op_commit(op);
}

/* What mounts do under their delegations is in no audit log, and counts on free memory. */
static void parse_set_option(struct request *request)
{
    const char *name = ((const Gfs__SetOptionRequest *)request->msg)->name;
    bool recalls = strcmp(name, "audit") == 0 || strstr(name, "memory") != NULL;
    request->flags |= recalls ? REQUEST_CHANGES_USERS : 0;
}

const struct request_type request_set_option = {
    .flags = REQUEST_WHILE_OUTDATED,
    .parse = parse_set_option,
    .serve = serve_set_option,
};

static void fill_option(struct op *op, const struct config_option *option, Gfs__Option *ret_option)
{
    const struct service_set_options *set = module_options(op->service);
    char value[OPTIONS_TEXT_BYTES], start[OPTIONS_TEXT_BYTES], range[OPTIONS_TEXT_BYTES];
    config_format(option, op->service->parts.options, value);
    config_format(option, &set->started, start);
    config_range(option, range);
    bool is_default = option->default_text != NULL && strcmp(start, option->default_text) == 0;
    if (option->offset == offsetof(struct master_options, net_threads)) {
        is_default = set->started.net_threads_derived;
    } else if ((option->type == CONFIG_SIZE ||
                option->offset == offsetof(struct master_options, cached_inodes_max)) &&
               strcmp(option->default_text, CONFIG_AUTO_TEXT) == 0) {
        char derived[OPTIONS_TEXT_BYTES];
        struct master_options fitted = {.metadata_memory = CONFIG_AUTO,
                                        .xattr_memory = CONFIG_AUTO,
                                        .cached_inodes_max = CONFIG_AUTO};
        master_options_fit_memory(&fitted, set->started.ram_bytes);
        config_format(option, &fitted, derived);
        is_default = set->started.ram_bytes != 0 && strcmp(start, derived) == 0;
    }
    ret_option->name = op_copy_text(op, option->name);
    ret_option->value = op_copy_text(op, value);
    ret_option->start_value = op_copy_text(op, start);
    ret_option->range = op_copy_text(op, range);
    ret_option->unit = op_copy_text(op, option->unit);
    ret_option->help = op_copy_text(op, option->help);
    ret_option->live = option->live;
    ret_option->source = set->set[option - OPTIONS] ? GFS__OPTION_SOURCE__OPTION_SET
                         : is_default               ? GFS__OPTION_SOURCE__OPTION_DEFAULT
                                                    : GFS__OPTION_SOURCE__OPTION_START;
}

static enum gfs_err apply_options(struct op *op, struct request *request)
{
    Gfs__OptionsReply *reply = op->reply;
    Gfs__Option **infos = op_make_list(op, &gfs__option__descriptor, OPTIONS_COUNT);
    if (infos != NULL) {
        for (size_t i = 0; i < OPTIONS_COUNT; i++) {
            fill_option(op, &OPTIONS[i], infos[i]);
        }
        reply->options = infos;
        reply->n_options = OPTIONS_COUNT;
    }
    return GFS_OK;
}

const struct request_type request_options = {.flags = REQUEST_STATUS, .apply = apply_options};

const struct master_module options_module = {
    .state_bytes = sizeof(struct service_set_options),
    .init = service_options_init,
    .load = take_over,
    .start = apply,
    .configure = apply,
    .release = forget_set_options,
};
