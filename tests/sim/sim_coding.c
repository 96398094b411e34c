/* The cluster of a run with coding, and the counts that show what it has covered. */
#include "sim_coding.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/coding/coding.h"

#define SERVERS_MIN       4U
#define SERVERS_USUAL_MAX 8U
#define LARGE_ONE_IN      13U  /* these have enough for codes with 8 data parts */
#define SEEDS_MIN         100U /* in which everything must have happened during faults */

static const char *const NAMES[SIM_COUNTS] = {
    [SIM_COUNT_ENCODED] = "encoded",
    [SIM_COUNT_RECODED] = "recoded",
    [SIM_COUNT_FOLDED] = "folded",
    [SIM_COUNT_DECODED] = "decoded",
    [SIM_COUNT_OVERLAID] = "overlaid",
    [SIM_COUNT_FILLED] = "filled",
    [SIM_COUNT_DIRECT] = "written as stripes",
    [SIM_COUNT_REBUILT] = "rebuilt",
    [SIM_COUNT_READ_DEGRADED] = "read by decoding",
};

static struct sim_counts *seed_counts;

void sim_coding_init(struct sim_counts *counts)
{
    seed_counts = counts;
    if (sim->options.coding && sim->options.servers == 0) {
        sim->options.servers =
            sim->options.seed % LARGE_ONE_IN == 4
                ? SIM_SERVERS_MAX
                : (uint32_t)sim_between(SIM_STREAM_PLAN, SERVERS_MIN, SERVERS_USUAL_MAX);
    }
}

uint32_t sim_coding_min_bytes(void)
{
    static const uint32_t CHOICES[] = {1, 1, 4096, 4096, 100000};

    return CHOICES[sim->options.seed / 7 % (sizeof(CHOICES) / sizeof(CHOICES[0]))];
}

void sim_count(enum sim_count what)
{
    seed_counts->all[what]++;
    seed_counts->in_faults[what] += !sim->healed && !sim->options.no_faults;
}

void sim_counts_add(struct sim_counts *sum, const struct sim_counts *counts)
{
    for (int i = 0; i < SIM_COUNTS; i++) {
        sum->all[i] += counts->all[i];
        sum->in_faults[i] += counts->in_faults[i];
    }
}

bool sim_counts_report(const struct sim_counts *counts, uint64_t seeds)
{
    bool is_covered = true;

    for (int i = 0; i < SIM_COUNTS; i++) {
        bool is_missing = seeds >= SEEDS_MIN && counts->in_faults[i] == 0;

        printf("%s: %" PRIu64 ", during faults %" PRIu64 "%s\n", NAMES[i], counts->all[i],
               counts->in_faults[i], is_missing ? ": FAILED, the seeds do not cover it" : "");
        is_covered = is_covered && !is_missing;
    }
    return is_covered;
}

typeof(stripe_decode) __real_stripe_decode, __wrap_stripe_decode;

bool __wrap_stripe_decode(const struct stripe_coder *coder, uint32_t stripe,
                          const uint8_t *const *cells, const uint8_t *crc_table,
                          uint8_t *const *ret_cells)
{
    if (sim->current != NULL && sim->current->role == SIM_CLIENT) {
        sim_count(SIM_COUNT_READ_DEGRADED);
    }
    return __real_stripe_decode(coder, stripe, cells, crc_table, ret_cells);
}
