/*
 * exemptions: the rules that restores, replication and rollbacks pass, because they bring a state
 * that was made under those rules. Part of inodes.h. Layer 5.
 *
 * The core gives each request one of the sets below. A feature asks only for the exemption from its
 * own rule.
 */
#ifndef MASTER_EXEMPTIONS_H
#define MASTER_EXEMPTIONS_H

#include <stdbool.h>

enum exemption {
    EXEMPT_QUOTAS = 1 << 0,
    /* From the goal, default retention, ACL and tags of a directory or of a replaced file. */
    EXEMPT_INHERITING = 1 << 1,
    /* From new version ids, delete markers and their events, and the pruning of directories. */
    EXEMPT_VERSIONING = 1 << 2,
    /* From refusals that prevent mistakes: a link to a locked file, the end of a bucket's events.
     */
    EXEMPT_CAUTION = 1 << 3,
    /* From keeping what it replaces or removes, as a version or in the trash. */
    EXEMPT_KEEPING = 1 << 4,
    /* From legal holds and governance retention. Dates and grace periods are the primary's. */
    EXEMPT_GOVERNANCE = 1 << 5,
    /* From the rules that only replication may change a standby, or see it between two rounds. */
    EXEMPT_STANDBY = 1 << 6,

    EXEMPTIONS_OF_RESTORE = EXEMPT_QUOTAS | EXEMPT_INHERITING | EXEMPT_VERSIONING | EXEMPT_CAUTION,
    EXEMPTIONS_OF_ROLLBACK = EXEMPTIONS_OF_RESTORE,
    /* Also of a standby's rollback. */
    EXEMPTIONS_OF_REPLICATION =
        EXEMPTIONS_OF_RESTORE | EXEMPT_KEEPING | EXEMPT_GOVERNANCE | EXEMPT_STANDBY,
};

struct namespace;

/* For the change that is being applied. Afterwards, pass the result to the next function. */
unsigned ns_add_exemptions(struct namespace *ns, unsigned exemptions);
void ns_reset_exemptions(struct namespace *ns, unsigned former);
bool ns_is_exempt(const struct namespace *ns, enum exemption exemption);

#endif
