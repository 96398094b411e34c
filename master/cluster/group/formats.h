/*
 * formats: which metadata format each member of the group reads. Floor 6, pure.
 *
 * A member states its newest format in every hello. Its latest hello counts, because it may have
 * been downgraded. For a member that is silent since this master started, the journal's list
 * counts.
 */
#ifndef MASTER_GROUP_FORMATS_H
#define MASTER_GROUP_FORMATS_H

#include "members.h"

struct ns_readers;

struct formats_member {
    uint64_t id;
    uint32_t format; /* 0: it has not been heard */
    char addr[ADDR_TEXT_MAX_BYTES];
    bool many_links; /* as in its hello */
};

struct formats {
    struct formats_member members[MEMBERS_MAX];
    size_t count;
    struct formats_member newcomer; /* the last master heard that is not a member yet */
};

/* Replaces the members, and keeps what is known of those that stay. */
void formats_set_members(struct formats *formats, const struct formats_member *members,
                         size_t count);
/* format: as in the hello, where older releases leave it 0. */
struct formats_member *formats_heard(struct formats *formats, uint64_t id, uint32_t format);
/* Whether all members are known to load a file with more than NS_LINKS_OLD_MAX names. */
bool formats_allow_many_links(const struct formats *formats);
/* Turns the recorded readers of `format` into the current ones. OK: all members read it.
 * UNSUPPORTED: one does not. STARTING: one has not been heard. ret_detail names that member. */
enum gfs_err formats_readers(const struct formats *formats, uint32_t format,
                             struct ns_readers *inout_readers, char *ret_detail,
                             size_t detail_bytes) GFS_MUST_CHECK;

#endif
