/* Disk health. See the header. */
#include "vitals.h"

#include <stdio.h>
#include <string.h>

#define VITALS_FADE_MS        10000.0
#define VITALS_IDLE_MS        10000u
#define VITALS_ERRORS_FADE_MS 60000.0

void vitals_init(struct vitals *vitals, uint64_t now_ms)
{
    memset(vitals, 0, sizeof *vitals);
    vitals->at_ms = vitals->read_ms = vitals->commit_ms = now_ms;
}

static double left_of(double passed_ms, double fade_ms)
{
    return fade_ms / (fade_ms + passed_ms);
}

static void add(double *sum, double left, uint64_t before, uint64_t now)
{
    *sum = *sum * left + (double)(now - before);
}

void vitals_see(struct vitals *vitals, const struct vitals_sums *sums, uint64_t now_ms)
{
    const struct vitals_sums *last = &vitals->last;
    double passed_ms = (double)(now_ms - vitals->at_ms);
    double left = left_of(passed_ms, VITALS_FADE_MS);

    add(&vitals->reads, left, last->reads, sums->reads);
    add(&vitals->reads_us, left, last->reads_us, sums->reads_us);
    add(&vitals->commits, left, last->commits, sums->commits);
    add(&vitals->commits_us, left, last->commits_us, sums->commits_us);
    add(&vitals->errors, left_of(passed_ms, VITALS_ERRORS_FADE_MS), last->errors, sums->errors);
    /* The 0.5 allows for the decay between three errors in a row. */
    vitals->bad = vitals->errors > (vitals->bad ? VITALS_ERRORS_FEW : VITALS_ERRORS_MANY - 0.5);
    vitals->read_ms = sums->reads > last->reads ? now_ms : vitals->read_ms;
    vitals->commit_ms = sums->commits > last->commits ? now_ms : vitals->commit_ms;
    /* Without samples an average never changes: reset it, so that an idle disk does not look
     * slow. */
    if (now_ms - vitals->read_ms >= VITALS_IDLE_MS)
        vitals->reads = vitals->reads_us = 0;
    if (now_ms - vitals->commit_ms >= VITALS_IDLE_MS)
        vitals->commits = vitals->commits_us = 0;
    vitals->last = *sums;
    vitals->at_ms = now_ms;
}

static uint32_t average_us(double sum_us, double count)
{
    double average = count >= 0.5 ? sum_us / count : 0;

    return average < UINT32_MAX ? (uint32_t)average : UINT32_MAX;
}

uint32_t vitals_read_us(const struct vitals *vitals)
{
    return average_us(vitals->reads_us, vitals->reads);
}

uint32_t vitals_commit_us(const struct vitals *vitals)
{
    return average_us(vitals->commits_us, vitals->commits);
}

void vitals_failing(const struct vitals *vitals, char ret_reason[VITALS_REASON_BYTES])
{
    ret_reason[0] = '\0';
    if (vitals->last.failed)
        snprintf(ret_reason, VITALS_REASON_BYTES,
                 "a write or sync failed; its data may still be readable");
    else if (vitals->last.hangs)
        snprintf(ret_reason, VITALS_REASON_BYTES, "it does not answer");
    else if (vitals->bad)
        snprintf(ret_reason, VITALS_REASON_BYTES, "%llu reads failed, some of them just now",
                 (unsigned long long)vitals->last.errors);
}
