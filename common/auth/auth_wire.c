/* auth_wire: subjects in messages and records. Layer 3. */
#include <stdio.h>
#include <string.h>

#include "auth_int.h"
#include "common/base/base.h"

struct wire_block {
    Gfs__CaSubject wire; /* first */
    struct auth_subject subject;
    char uids[AUTH_RANGES_TEXT_BYTES], gids[AUTH_RANGES_TEXT_BYTES];
};

Gfs__CaSubject *auth_subject_to_wire(const struct auth_subject *subject)
{
    struct wire_block *block = need_memory(sizeof(*block));
    Gfs__CaSubject *wire = &block->wire;
    block->subject = *subject;
    auth_ranges_text(&subject->delegation.uids, block->uids);
    auth_ranges_text(&subject->delegation.gids, block->gids);
    gfs__ca_subject__init(wire);
    wire->role = subject->role;
    wire->name = block->subject.name;
    wire->groups = block->subject.groups;
    wire->has_uid = subject->ids.has_uid;
    wire->uid = subject->ids.uid;
    wire->gids = block->subject.ids.gids;
    wire->n_gids = subject->ids.gid_count;
    wire->caller_uids = block->uids;
    wire->caller_gids = block->gids;
    wire->keeps_root = subject->delegation.keeps_root;
    wire->directory = block->subject.delegation.directory;
    return wire;
}

static bool copy_ranges(const char *text, struct auth_ranges *ret_ranges)
{
    return text[0] == '\0' ||
           (strlen(text) < (size_t)AUTH_RANGES_TEXT_BYTES && auth_ranges_add(text, ret_ranges));
}

static bool copy_fields(const Gfs__CaSubject *wire, struct auth_subject *subject)
{
    struct auth_delegation *delegation = &subject->delegation;
    if (wire == NULL || wire->base.n_unknown_fields > 0 || wire->role > AUTH_ROLE_MASTER ||
        wire->n_gids > AUTH_GIDS_MAX) {
        return false;
    }
    subject->role = (enum auth_role)wire->role;
    subject->ids.has_uid = wire->has_uid;
    subject->ids.uid = wire->uid;
    for (size_t i = 0; i < wire->n_gids; i++) {
        subject->ids.gids[subject->ids.gid_count++] = wire->gids[i];
    }
    delegation->keeps_root = wire->keeps_root;
    return COPY_TEXT(subject->name, wire->name) && COPY_TEXT(subject->groups, wire->groups) &&
           COPY_TEXT(delegation->directory, wire->directory) &&
           copy_ranges(wire->caller_uids, &delegation->uids) &&
           copy_ranges(wire->caller_gids, &delegation->gids);
}

enum gfs_err auth_subject_from_wire(const Gfs__CaSubject *wire, struct auth_subject *ret_subject,
                                    char *ret_detail)
{
    struct auth_subject subject = {0};
    if (!copy_fields(wire, &subject)) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES, "the credential's subject is malformed");
        return GFS_ERR_INVAL;
    }
    if (auth_subject_check(&subject, ret_detail) != GFS_OK) {
        return GFS_ERR_INVAL;
    }
    *ret_subject = subject;
    return GFS_OK;
}
