/* The code of a chunk or file, and its conversion, for why. Layer 6. */
#include <inttypes.h>

#include "master/chunks/coding/coding_module.h"
#include "master/chunks/coding/convert.h"
#include "master/chunks/placement/placement_module.h"
#include "master/cluster/servers/servers_module.h"
#include "service_explain.h"
#include "service_why_lines.h"

#define LOOKS_MAX    20000U /* chunks of a file */
#define VERDICTS_MAX 64U

static void say_conversion(struct why *why, const struct convert_verdict *verdict)
{
    char code[CODE_TEXT_BYTES];
    const char *target =
        verdict->kind == CONVERT_ENCODE ? code_format(verdict->code, code) : "replicas";
    why_planned(why, "conversion to %s%s", target, verdict->is_running ? ", under way" : "");
    if (!verdict->is_running) {
        why_blocked(why, "conversion %s: %s",
                    convert_is_stalled(verdict->wait) ? "is stalled" : "waits",
                    convert_wait_text(verdict->wait));
    }
}

static void say_verdict(struct why *why, const struct convert_verdict *verdict)
{
    if (verdict->kind != CONVERT_NOTHING) {
        say_conversion(why, verdict);
    } else if (verdict->is_foreign) {
        why_fact(why, "not_converted", "shared with another file, whose policy decides");
    } else if (verdict->is_too_weak) {
        why_fact(why, "not_converted",
                 "shared with a file that must survive more failures than the code does");
    } else if (verdict->is_small) {
        why_fact(why, "not_converted", "a chunk is shorter than code_min_bytes (%" PRIu64 ")",
                 service_options(why->op->service)->code_min_bytes);
    }
}

void explain_chunk_coding(struct why *why, const struct inode *file, const struct chunk *chunk)
{
    const struct chunkmap *map = ns_chunkmap(service_ns(why->op->service));
    const struct stripe_set *set = chunk_stripe_set(map, chunk);
    char code[CODE_TEXT_BYTES];
    if (set != NULL) {
        why_fact(why, "code", "%s", code_format(set->code, code));
    }
    if (set != NULL && chunk_is_part(chunk)) {
        why_fact(why, "part", "%" PRIu64, chunk->handle - set->first_part);
        return;
    }
    if (set != NULL) {
        why_fact(why, "overlay", "%s", chunk_has_replicas(map, chunk) ? "yes" : "no");
    }
    if (file != NULL) {
        const struct convert_verdict verdict =
            service_convert_verdict(why->op->service, file, chunk);
        say_verdict(why, &verdict);
    }
}

/* A stalled conversion matters most, then any other, then a reason for which there is none. */
static uint32_t weight(const struct convert_verdict *verdict)
{
    if (verdict->kind == CONVERT_NOTHING) {
        return verdict->is_foreign || verdict->is_too_weak || verdict->is_small;
    }
    return convert_is_stalled(verdict->wait) ? 4U : 2U + verdict->is_running;
}

bool explain_file_coding(struct why *why, const struct inode *file, uint32_t chunk_count)
{
    struct service *service = why->op->service;
    const struct namespace *ns = service_ns(service);
    const struct safety_policy asked = service_safety_policy(service, file);
    const struct safety_plan plan = safety_plan(service_registry(service), &asked);
    const struct code wanted = plan.code;
    struct convert_verdict shown = {.kind = CONVERT_NOTHING};
    uint32_t looks = chunk_count < LOOKS_MAX ? chunk_count : LOOKS_MAX;
    uint32_t coded = 0;
    uint32_t verdicts = 0;
    for (uint32_t i = 0; i < looks; i++) {
        const struct chunk *chunk = ns_chunk_at(ns, file, i);
        if (chunk == NULL) {
            continue;
        }
        const struct striping striping =
            chunk_layout(ns_chunkmap(service_ns(service)), chunk).striping;
        coded += striping.code.data > 0;
        bool differs = striping.has_overlay || !code_equal(striping.code, wanted);
        bool may_be_on_plain_disks = asked.label == LABEL_ENCRYPTED && i < VERDICTS_MAX / 2;
        if ((differs || may_be_on_plain_disks) && verdicts++ < VERDICTS_MAX) {
            const struct convert_verdict verdict = service_convert_verdict(service, file, chunk);
            shown = weight(&verdict) > weight(&shown) ? verdict : shown;
        }
    }
    if (asked.code == CODE_NUMBER_NONE && coded == 0) {
        return false;
    }
    char code[CODE_TEXT_BYTES];
    why_fact(why, "policy_code", "%s%s", code_format(wanted, code),
             asked.code == CODE_NUMBER_AUTO ? " (auto)" : "");
    why_fact(why, "coded_chunks", "%u%s", coded, looks < chunk_count ? " or more" : "");
    if (plan.refusal != SAFETY_ACCEPTED && weight(&shown) != 1) {
        char reason[RPC_DETAIL_MAX_BYTES];
        safety_describe_refusal(&asked, &plan, reason, sizeof(reason));
        why_fact(why, "not_converted", "%s", reason);
    }
    say_verdict(why, &shown);
    return coded > 0;
}
