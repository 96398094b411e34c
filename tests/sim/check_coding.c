/*
 * The invariants of erasure coding. Changes of layouts come through here by the linker,
 * and the master's orders by sim_call.c. What is stored is judged on the servers' disks.
 */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "build.pb-c.h"
#include "check.h"
#include "chunkserver/chunkserver.h"
#include "chunkserver/store/store.h"
#include "common/base/crc.h"
#include "control.pb-c.h"
#include "master/chunks/coding/coding_module.h"
#include "master/chunks/coding/convert.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/servers/servers_module.h"
#include "master/core/service/core.h"
#include "master/fs/files/stripes.h"
#include "master/fs/inodes/record.h"
#include "sim_coding.h"
#include "sim_disk.h"

#define PATH_BYTES 256U

/* ---- changes of layouts ---- */

static uint32_t life_of(const struct sim_node *master)
{
    return sim_tenure_of(master);
}

/* The next journal entry makes the replicas of this chunk, or part, useless. */
static void note_replaced(const struct chunkmap *map, const struct chunk *chunk)
{
    struct check_chunk *known = check_chunk_of(chunk->handle);

    known->replaced_life = life_of(sim->current);
    known->replaced_sequence = journal_appended(sim_journal_of(sim->current)) + 1;
    known->replaced_slots = 0;
    for (uint32_t i = 0; i < chunk->location_count; i++) {
        struct chunk_location location = chunk_location(map, chunk, i);

        known->replaced_slots |= (uint64_t)(location.state == CHUNK_LOCATION_OK) << location.server;
    }
    known->replaced_version = chunk->version;
}

static void note_parts_replaced(const struct chunkmap *map, const struct chunk *chunk)
{
    const struct stripe_set *set = chunk_stripe_set(map, chunk);

    for (uint32_t i = 0; set != NULL && set->references == 1 && i < code_parts(set->code); i++) {
        note_replaced(map, stripe_set_part(map, set, i));
    }
}

typeof(ns_chunk_encode) __real_ns_chunk_encode, __wrap_ns_chunk_encode;
typeof(ns_chunk_decode) __real_ns_chunk_decode, __wrap_ns_chunk_decode;
typeof(ns_chunk_fill) __real_ns_chunk_fill, __wrap_ns_chunk_fill;
typeof(ns_chunk_create_coded) __real_ns_chunk_create_coded, __wrap_ns_chunk_create_coded;
typeof(stripes_share) __real_stripes_share, __wrap_stripes_share;

enum gfs_err __wrap_ns_chunk_encode(struct namespace *ns, struct chunk *chunk,
                                    const struct ns_parts *parts, struct changes *changes)
{
    struct layout was = chunk_layout(ns_chunkmap(ns), chunk);

    note_parts_replaced(ns_chunkmap(ns), chunk);
    if (was.replicas > 0) {
        note_replaced(ns_chunkmap(ns), chunk);
    }
    if (was.first_part == 0) {
        sim_count(SIM_COUNT_ENCODED);
    } else {
        sim_count(was.replicas > 0 ? SIM_COUNT_FOLDED : SIM_COUNT_RECODED);
    }
    sim_trace("%016" PRIx64 " gets %u+%u parts of %u bytes from %016" PRIx64, chunk->handle,
              parts->code.data, parts->code.parity, parts->length_bytes, parts->first);
    return __real_ns_chunk_encode(ns, chunk, parts, changes);
}

/* The chunk's next lease journals it again, so a crash would seldom show a wrong record. */
static enum gfs_err check_journaled(enum gfs_err err, const struct namespace *ns,
                                    const struct chunk *chunk, const struct changes *changes)
{
    struct changes wanted;

    changes_init(&wanted);
    if (err == GFS_OK && changes_reserve(&wanted, RECORD_CHUNK_MAX_BYTES) == GFS_OK) {
        record_put_chunk(ns, chunk, &wanted);
        if (memmem(changes->data, changes->len_bytes, wanted.data, wanted.len_bytes) == NULL) {
            sim_fail("the new layout of %016" PRIx64 " is not journaled", chunk->handle);
        }
    }
    changes_release(&wanted);
    return err;
}

enum gfs_err __wrap_ns_chunk_decode(struct namespace *ns, struct chunk *chunk,
                                    struct changes *changes)
{
    note_parts_replaced(ns_chunkmap(ns), chunk);
    sim_count(SIM_COUNT_DECODED);
    sim_trace("%016" PRIx64 " loses its parts", chunk->handle);
    return check_journaled(__real_ns_chunk_decode(ns, chunk, changes), ns, chunk, changes);
}

enum gfs_err __wrap_ns_chunk_fill(struct namespace *ns, struct chunk *chunk, segment_set segments,
                                  struct changes *changes)
{
    /* A new overlay's first segments do not count. */
    if (chunk_layout(ns_chunkmap(ns), chunk).striping.filled != 0) {
        sim_count(SIM_COUNT_FILLED);
    }
    sim_trace("%016" PRIx64 " gets the segments %" PRIx64 ":%016" PRIx64, chunk->handle,
              segments_high(segments), (uint64_t)segments);
    return check_journaled(__real_ns_chunk_fill(ns, chunk, segments, changes), ns, chunk, changes);
}

enum gfs_err __wrap_ns_chunk_create_coded(struct namespace *ns, struct inode *file,
                                          uint32_t chunk_index, const struct ns_parts *parts,
                                          int64_t written_ns, int64_t now_ms,
                                          struct changes *changes)
{
    sim_count(SIM_COUNT_DIRECT);
    sim_trace("a client has written %u+%u parts of %u bytes from %016" PRIx64, parts->code.data,
              parts->code.parity, parts->length_bytes, parts->first);
    return __real_ns_chunk_create_coded(ns, file, chunk_index, parts, written_ns, now_ms, changes);
}

void __wrap_stripes_share(struct namespace *ns, struct chunk *copy, const struct chunk *original)
{
    if (chunk_stripe_set(ns_chunkmap(ns), original) != NULL) {
        sim_count(SIM_COUNT_OVERLAID);
        sim_trace("%016" PRIx64 " is an overlay of %016" PRIx64, copy->handle, original->handle);
    }
    __real_stripes_share(ns, copy, original);
}

/* ---- orders ---- */

void check_switch_durable(uint16_t slot, uint64_t handle, uint32_t version)
{
    const struct check_chunk *known = check_chunk_of(handle);

    if (known->replaced_life == life_of(sim->current) && (known->replaced_slots >> slot & 1) != 0 &&
        version >= known->replaced_version &&
        journal_durable(sim_journal_of(sim->current)) < known->replaced_sequence) {
        sim_fail("%016" PRIx64 " is deleted before its conversion is durable", handle);
    }
}

static void check_delete(const Gfs__DeleteChunksRequest *msg, const uint8_t *peer_id)
{
    const struct registry_server *server =
        registry_find(service_registry(sim_service_of(sim->current)), peer_id);

    for (size_t i = 0; server != NULL && i < msg->n_handles; i++) {
        check_switch_durable(server->slot, msg->handles[i], msg->versions[i]);
    }
}

/* A new master does not know where a part is until its server reports. If it rebuilds another part
 * meanwhile, their machine may have too many when that server returns, until repair moves one. */
static void note_rebuilding(const struct chunkmap *map, const struct chunk *part)
{
    const struct stripe_set *set = chunk_stripe_set(map, part);

    for (uint32_t i = 0; set != NULL && i < code_parts(set->code); i++) {
        const struct chunk *other = stripe_set_part(map, set, i);
        const struct check_chunk *known = check_chunk_of(other->handle);

        for (uint32_t server = 0; server < sim->server_count; server++) {
            if (other != part && other->location_count == 0 && known->there[server]) {
                check_chunk_of(set->first_part)->is_blindly_rebuilt = true;
            }
        }
    }
}

void check_coding_call(enum gfs_msg type, const ProtobufCMessage *msg, const uint8_t *peer_id)
{
    const struct namespace *ns = sim->current != NULL ? sim_namespace_of(sim->current) : NULL;

    if (ns != NULL && type == GFS_MSG_DELETE_CHUNKS) {
        check_delete((const Gfs__DeleteChunksRequest *)msg, peer_id);
    } else if (ns != NULL && type == GFS_MSG_BUILD) {
        const Gfs__BuildRequest *build = (const Gfs__BuildRequest *)msg;
        const struct chunkmap *map = ns_chunkmap((struct namespace *)ns);
        const struct chunk *part = chunkmap_find(map, build->handle);

        if (build->kind == GFS__BUILD_REQUEST__KIND__PART && part != NULL) {
            note_rebuilding(map, part);
        }
        if (build->kind == GFS__BUILD_REQUEST__KIND__PART && part != NULL && build->last) {
            sim_count(SIM_COUNT_REBUILT);
        }
    }
}

/* ---- placement ---- */

/* These sets have a bit for each server. */
static uint32_t machine_of(uint32_t server)
{
    const char *host = sim_server(server)->host;
    uint32_t servers = 1U << server;

    for (uint32_t i = 0; host[0] != '\0' && i < sim->server_count; i++) {
        servers |= (uint32_t)(strcmp(sim_server(i)->host, host) == 0) << i;
    }
    return servers;
}

static uint32_t holders_of(const struct chunk *part)
{
    const struct check_chunk *known = check_chunk_of(part->handle);
    uint32_t servers = 0;

    for (uint32_t i = 0; i < sim->server_count; i++) {
        servers |= (uint32_t)(known->there[i] && !known->corrupt[i]) << i;
    }
    return servers;
}

/* An outdated copy only awaits its deletion, so its server may take another part. */
static uint32_t current_holders_of(const struct chunk *part)
{
    const struct check_chunk *known = check_chunk_of(part->handle);
    uint32_t outdated = 0;

    for (uint32_t i = 0; i < sim->server_count; i++) {
        outdated |= (uint32_t)(known->versions[i] < part->version) << i;
    }
    return holders_of(part) & ~outdated;
}

/* How many parts would be lost with these servers. */
static uint32_t count_only_on(const struct chunkmap *map, const struct stripe_set *set,
                              uint32_t servers)
{
    uint32_t count = 0;

    for (uint32_t i = 0; i < code_parts(set->code); i++) {
        const struct chunk *part = stripe_set_part(map, set, i);
        uint32_t holders = current_holders_of(part);

        /* The empty parts of a short chunk cannot be lost. */
        count += part->length_bytes > 0 && holders != 0 && (holders & ~servers) == 0;
    }
    return count;
}

/* NULL: there is none. */
static const struct sim_node *find_crowded(const struct chunkmap *map, const struct stripe_set *set)
{
    for (uint32_t i = 0; i < sim->server_count; i++) {
        if (count_only_on(map, set, 1U << i) > 1 ||
            count_only_on(map, set, machine_of(i)) > set->code.parity) {
            return sim_server(i);
        }
    }
    return NULL;
}

void check_parts_spread(const struct service *service, const struct chunk *chunk, bool is_end)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    const struct stripe_set *set = chunk_is_part(chunk) ? NULL : chunk_stripe_set(map, chunk);

    if (set != NULL && !is_end && check_chunk_of(set->first_part)->is_blindly_rebuilt) {
        return;
    }
    /* What is known of the disks may be a few events old. */
    if (set == NULL || find_crowded(map, set) == NULL || !check_all_stores()) {
        return;
    }
    const struct sim_node *node = find_crowded(map, set);
    if (node != NULL) {
        sim_fail("%s, or its machine, has too many of the %u+%u parts from %016" PRIx64, node->name,
                 set->code.data, set->code.parity, set->first_part);
    }
}

/* ---- parity ---- */

/* Into zeroed memory. False: it is on the server whose disk may rot, which cannot be read from
 * here.
 */
static bool read_part(const struct chunk *part, uint8_t *ret_bytes)
{
    uint32_t holders = holders_of(part);
    struct store_read *read = NULL;

    if (part->length_bytes == 0) {
        return true;
    }
    if (sim_disk_rots(sim_server(0)->disk) && (holders & ~1U) == 0) {
        return false;
    }
    if (holders == 0) {
        sim_fail("no server has the part %016" PRIx64, part->handle);
    }
    const struct sim_node *node = sim_server(31 - (uint32_t)__builtin_clz(holders));
    if (store_read(sim_chunkserver_of(node)->store, part->handle, 0, 0, part->length_bytes,
                   &read) != GFS_OK) {
        sim_fail("%s cannot read the part %016" PRIx64, node->name, part->handle);
    }
    const struct store_read_info *info = store_read_info(read);
    for (size_t i = 0; i < info->piece_count; i++) {
        memcpy(ret_bytes, info->pieces[i].data, info->pieces[i].length_bytes);
        ret_bytes += info->pieces[i].length_bytes;
    }
    store_read_release(read);
    return true;
}

static void check_stripe(const struct stripe_set *set, uint8_t *const *parts, uint32_t stripe)
{
    static uint8_t parity[CODE_PARITY_MAX][GFS_BLOCK_SIZE_BYTES];
    uint8_t *const outputs[] = {parity[0], parity[1], parity[2], parity[3]};
    const struct code code = set->code;
    const uint8_t *cells[CODE_PARTS_MAX] = {NULL};
    struct codec codec;

    for (uint32_t i = 0; i < code_parts(code); i++) {
        cells[i] = parts[i] + code_cell_offset(code, i, stripe);
    }
    codec_init(&codec, code, code_data_parts(code), ((1U << code.parity) - 1) << code.data);
    codec_run(&codec, cells, outputs, GFS_BLOCK_SIZE_BYTES);
    for (uint32_t i = code.data; i < code_parts(code); i++) {
        bool is_right = memcmp(cells[i], parity[i - code.data], GFS_BLOCK_SIZE_BYTES) == 0;

        for (uint32_t j = 0; j < code.data; j++) {
            uint32_t bytes = code_cell_bytes(code, set->length_bytes, j, stripe);

            is_right &= bytes == 0 || code_crc_get(parts[i], stripe * code.data + j) ==
                                          crc32c(0, cells[j], bytes);
        }
        if (!is_right) {
            sim_fail("stripe %u of the part %016" PRIx64 " has wrong parity or CRCs", stripe,
                     set->first_part + i);
        }
    }
}

void check_parity(const struct service *service, const struct chunk *chunk)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(service));
    const struct stripe_set *set = chunk_is_part(chunk) ? NULL : chunk_stripe_set(map, chunk);
    uint8_t *parts[CODE_PARTS_MAX] = {NULL};
    bool is_read = true;

    if (set == NULL) {
        return;
    }
    uint32_t stripes = (set->length_bytes - 1) / code_stripe_bytes(set->code) + 1;
    for (uint32_t i = 0; i < code_parts(set->code); i++) {
        parts[i] = calloc(stripes + 1, GFS_BLOCK_SIZE_BYTES);
        assert(parts[i] != NULL);
        is_read = is_read && read_part(stripe_set_part(map, set, i), parts[i]);
    }
    for (uint32_t stripe = 0; is_read && stripe < stripes; stripe++) {
        check_stripe(set, parts, stripe);
    }
    for (uint32_t i = 0; i < code_parts(set->code); i++) {
        free(parts[i]);
    }
}

/* ---- the policy ---- */

static struct code wanted_code(struct namespace *ns, const struct inode *root)
{
    struct policy_value policy = {0};
    struct code code = {0};
    uint32_t machines = 0;

    if (!ns_policy(ns, root, POLICY_CODE, &policy) || policy.value != CODE_NUMBER_AUTO) {
        return code_from_number(policy.value, &code) ? code : (struct code){0};
    }
    for (uint32_t i = 0; i < sim->server_count; i++) {
        machines += (uint32_t)__builtin_ctz(machine_of(i)) == i;
    }
    if (machines >= 6) {
        return machines >= 11 ? (struct code){8, 3} : (struct code){4, 2};
    }
    return machines >= 4 ? (struct code){2, 2} : code;
}

static bool is_converted(const struct chunkmap *map, const struct chunk *chunk, struct code code)
{
    struct layout layout = chunk_layout(map, chunk);

    if (layout.first_part != 0) {
        return layout.replicas == 0 && code_equal(layout.striping.code, code);
    }
    return code.data == 0 || chunk->length_bytes < sim_coding_min_bytes();
}

struct holder_search {
    const struct namespace *ns;
    const struct chunk *chunk;
    uint32_t goal;
};

static bool note_holder(void *arg, const struct inode *file, uint32_t index,
                        const struct chunk *chunk)
{
    struct holder_search *search = arg;

    if (chunk == search->chunk && ns_goal_of(search->ns, file) > search->goal) {
        search->goal = ns_goal_of(search->ns, file);
    }
    return true;
}

/* A file that comes back from the trash may have a goal above 3, which the code must not undercut.
 */
static bool meets_high_goal(struct namespace *ns, const struct chunk *chunk)
{
    const struct layout layout = chunk_layout(ns_chunkmap(ns), chunk);
    struct holder_search search = {ns, chunk, 0};
    struct ns_check place = {0};
    struct inode *root = NULL;

    while (ns_inode(ns, NS_ROOT_INODE, &root) == GFS_OK &&
           ns_check_run(ns, &place, root, UINT16_MAX, note_holder, &search)) {
    }
    uint32_t copies = layout.first_part != 0 ? layout.striping.code.parity + 1U : layout.replicas;
    return search.goal > 3 && copies >= search.goal && !layout.striping.has_overlay;
}

static const struct chunk *find_unconverted(struct namespace *ns, struct inode *inode,
                                            struct code code, char ret_name[PATH_BYTES])
{
    const struct chunk *found = NULL;
    char name[PATH_BYTES] = "";
    struct inode_attr attr;
    struct policy_value label;
    struct ns_entry entry;
    size_t count = 0;
    bool more = true;

    ns_attr(ns, inode, &attr);
    if (attr.type == INODE_DIR && ns_policy(ns, inode, POLICY_LABEL, &label)) {
        return NULL; /* there may be too few servers with it */
    }
    for (uint32_t i = 0; i < attr.chunk_count; i++) {
        const struct chunk *chunk = ns_chunk_at(ns, inode, i);

        /* A shared chunk may follow the policy of a file with a label. */
        if (chunk != NULL && service_chunk_label(ns, chunk) == 0 &&
            !is_converted(ns_chunkmap(ns), chunk, code) && !meets_high_goal(ns, chunk)) {
            return chunk;
        }
    }
    while (attr.type == INODE_DIR && found == NULL &&
           ns_list(ns, inode, name, strlen(name), &entry, 1, &count, &more) == GFS_OK &&
           count == 1) {
        (void)snprintf(name, sizeof(name), "%.*s", (int)entry.name.len_bytes,
                       (const char *)entry.name.data);
        memcpy(ret_name, name, sizeof(name));
        found = find_unconverted(ns, entry.inode, code, ret_name);
    }
    return found;
}

const char *check_unconverted(const struct service *service)
{
    static char text[2 * PATH_BYTES];
    struct namespace *ns = service_ns(service);
    char name[PATH_BYTES] = "";
    char has[CODE_TEXT_BYTES];
    char wants[CODE_TEXT_BYTES];
    struct inode *root = NULL;

    if (!sim->options.coding || ns_lookup(ns, "/", 1, &root) != GFS_OK) {
        return NULL;
    }
    struct code code = wanted_code(ns, root);
    const struct chunk *chunk = find_unconverted(ns, root, code, name);
    if (chunk == NULL) {
        return NULL;
    }
    struct layout layout = chunk_layout(ns_chunkmap(ns), chunk);
    const struct convert_status *status = service_convert_status(service);
    enum convert_wait wait = CONVERT_WAITS - 1;
    while (wait > 0 && status->left_chunks[wait] == 0) {
        wait--;
    }
    (void)snprintf(text, sizeof(text),
                   "%016" PRIx64 " of %s has code %s and %u replicas, not %s (%s)", chunk->handle,
                   name, code_format(layout.striping.code, has), layout.replicas,
                   code_format(code, wants), convert_wait_name(wait));
    return text;
}
