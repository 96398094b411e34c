/* Erasure coding for people: how safe a chunk is, the space saved, and conversions. Layer 6. */
#include <stdio.h>

#include "coding_module.h"
#include "convert.h"
#include "master/chunks/repair/repair.h"
#include "master/chunks/repair/repair_module.h"

uint32_t redundancy_copies(struct redundancy redundancy)
{
    uint32_t needed = redundancy.code.data > 0 ? redundancy.code.data : 1;
    return redundancy.good >= needed ? redundancy.good - needed + 1 : 0;
}

struct redundancy redundancy_worse(struct redundancy one, struct redundancy other)
{
    bool is_short = one.good < one.wanted;
    if (is_short != (other.good < other.wanted)) {
        return is_short ? one : other;
    }
    if (!is_short && (one.code.data > 0) != (other.code.data > 0)) {
        return one.code.data > 0 ? one : other;
    }
    return redundancy_copies(one) <= redundancy_copies(other) ? one : other;
}

struct redundancy redundancy_of(const struct chunkmap *map, const struct chunk *chunk,
                                const struct repair_health *health)
{
    const struct code code = health->parts.code;
    const struct redundancy replicas = {.good = health->good.count, .wanted = chunk_copies(chunk)};
    const struct redundancy parts = {code, health->parts.good, code_parts(code)};
    if (code.data == 0) {
        return replicas;
    }
    return chunk_is_part(chunk) || !chunk_has_replicas(map, chunk)
               ? parts
               : redundancy_worse(parts, replicas);
}

static void fill_reason(struct op *op, const struct convert_status *from, Gfs__CodingStatus *status)
{
    enum convert_wait cause = CONVERT_WAIT_UNREADABLE;
    for (enum convert_wait wait = cause; wait < CONVERT_WAITS; wait++) {
        cause = from->left_chunks[wait] > from->left_chunks[cause] ? wait : cause;
    }
    if ((status->stalled_chunks == 0 || cause == CONVERT_WAIT_FAILING) &&
        from->last_err != GFS_OK) {
        char text[160];
        (void)snprintf(text, sizeof(text), "the last attempt failed, and will be repeated: %s",
                       gfs_err_text(from->last_err));
        status->reason = (char *)"failing";
        status->advice = op_copy_text(op, text);
        return;
    }
    cause = status->stalled_chunks > 0 ? cause : CONVERT_WAIT_REPAIR;
    if (from->left_chunks[cause] > 0) {
        status->reason = (char *)convert_wait_name(cause);
        status->advice = (char *)convert_wait_text(cause);
    }
}

Gfs__CodingStatus *service_coding_status(struct op *op)
{
    const struct coded_totals *totals = &ns_chunkmap(service_ns(op->service))->coded;
    const struct convert_status *from = service_convert_status(op->service);
    Gfs__CodingStatus *status = op_make_message(op, &gfs__coding_status__descriptor);
    if (status == NULL) {
        return NULL;
    }
    status->coded_chunks = totals->chunks;
    status->overlay_chunks = totals->overlay_chunks;
    status->coded_bytes = totals->bytes;
    status->stored_bytes = totals->stored_bytes;
    status->saved_bytes = coded_saved_bytes(*totals);
    for (enum convert_wait wait = 0; wait < CONVERT_WAITS; wait++) {
        status->left_chunks += from->left_chunks[wait];
        status->left_bytes += from->left_bytes[wait];
        status->stalled_chunks += convert_is_stalled(wait) ? from->left_chunks[wait] : 0;
    }
    status->hot_chunks =
        from->left_chunks[CONVERT_WAIT_HOT] + from->left_chunks[CONVERT_WAIT_WRITTEN];
    status->running = from->running;
    status->done_chunks = from->done;
    status->done_bytes = from->done_bytes;
    status->failed = from->failed;
    fill_reason(op, from, status);
    return status;
}

#define UNREADABLE_CHUNKS_MAX 20000U

bool service_is_unreadable(const struct service *service, const struct inode *file,
                           size_t *inout_chunks)
{
    struct repair_view view;
    struct inode_attr attr;
    service_repair_view(service, &view);
    ns_attr(service_ns(service), file, &attr);
    uint32_t count = (uint32_t)min_u64(attr.chunk_count, UNREADABLE_CHUNKS_MAX);
    *inout_chunks += count;
    for (uint32_t index = 0; index < count; index++) {
        const struct chunk *chunk = ns_chunk_at(service_ns(service), file, index);
        struct repair_health health;
        if (chunk != NULL && chunk->length_bytes > 0) {
            repair_health(&view, chunk, &health);
            if (redundancy_copies(redundancy_of(view.map, chunk, &health)) == 0) {
                return true;
            }
        }
    }
    return false;
}
