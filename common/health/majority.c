/* Whether the masters keep their majority when machines stop. Layer 5, pure. */
#include "health.h"

void health_majority_add(struct health_majority *majority, enum health_outage outage, bool is_up)
{
    majority->masters++;
    majority->stopped += outage == HEALTH_OUTAGE_NEW;
    majority->left += is_up && outage != HEALTH_OUTAGE_NEW && outage != HEALTH_OUTAGE_ANNOUNCED;
}

/* A single master has no majority to lose: clients wait for its restart. */
bool health_majority_is_lost(const struct health_majority *majority)
{
    return majority->masters > 1 && majority->stopped > 0 &&
           majority->left * 2 <= majority->masters;
}
