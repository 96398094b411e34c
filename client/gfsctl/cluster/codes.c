/* The state of erasure coding, for df and repair. Layer 7. */
#include "codes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

cJSON *codes_json(const struct gfs_coding *coding)
{
    cJSON *object = out_object();
    out_add_u64(object, "coded_chunks", coding->coded_chunks);
    out_add_u64(object, "overlay_chunks", coding->overlay_chunks);
    out_add_u64(object, "coded_bytes", coding->coded_bytes);
    out_add_u64(object, "stored_bytes", coding->stored_bytes);
    out_add_i64(object, "saved_bytes", coding->saved_bytes);
    out_add_u64(object, "left_chunks", coding->left_chunks);
    out_add_u64(object, "left_bytes", coding->left_bytes);
    out_add_u64(object, "hot_chunks", coding->hot_chunks);
    out_add_u64(object, "stalled_chunks", coding->stalled_chunks);
    out_add_u64(object, "running", coding->running);
    out_add_u64(object, "done_chunks", coding->done_chunks);
    out_add_u64(object, "done_bytes", coding->done_bytes);
    out_add_u64(object, "failed", coding->failed);
    out_add_text(object, "reason", coding->reason);
    out_add_text(object, "advice", coding->advice);
    return object;
}

void codes_print_space(const struct gfs_coding *coding)
{
    if (coding->coded_chunks == 0) {
        return;
    }
    printf("coded    %s in %s, stored in %s: %s %s\n", OUT_SIZE(coding->coded_bytes),
           OUT_COUNT(coding->coded_chunks, "chunk"), OUT_SIZE(coding->stored_bytes),
           OUT_SIZE((uint64_t)llabs(coding->saved_bytes)),
           coding->saved_bytes >= 0 ? "saved" : "more than in replicas");
}

void codes_print_conversion(const struct gfs_coding *coding)
{
    printf("convert  %s left, %s", OUT_COUNT(coding->left_chunks, "chunk"),
           OUT_SIZE(coding->left_bytes));
    if (coding->hot_chunks > 0) {
        printf(" (%" PRIu64 " changed too recently)", coding->hot_chunks);
    }
    printf("; %u running; %" PRIu64 " done, %s; %" PRIu64 " failed\n", coding->running,
           coding->done_chunks, OUT_SIZE(coding->done_bytes), coding->failed);
    if (coding->stalled_chunks > 0) {
        printf("stalled  conversion of %s: %s\n", OUT_COUNT(coding->stalled_chunks, "chunk"),
               OUT_SAFE(coding->advice));
    } else if (coding->advice[0] != '\0') {
        printf("note     conversion is delayed: %s\n", OUT_SAFE(coding->advice));
    }
}

struct code codes_of(const struct gfs_checked_chunk *chunk)
{
    uint64_t number = CODE_NUMBER_NONE;
    struct code code = {0};
    if (code_policy_parse(gfs_checked_code(chunk), &number)) {
        (void)code_from_number(number, &code);
    }
    return code;
}
