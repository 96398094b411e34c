#include "exemptions.h"

#include "inode.h"

unsigned ns_add_exemptions(struct namespace *ns, unsigned exemptions)
{
    unsigned former = ns->exemptions;
    ns->exemptions |= exemptions;
    return former;
}

void ns_reset_exemptions(struct namespace *ns, unsigned former)
{
    ns->exemptions = former;
}

bool ns_is_exempt(const struct namespace *ns, enum exemption exemption)
{
    return (ns->exemptions & exemption) != 0;
}
