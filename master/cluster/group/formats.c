#include "formats.h"

#include <assert.h>
#include <stdio.h>

#include "master/fs/tree/tree.h"

_Static_assert(NS_READERS_MAX == MEMBERS_MAX, "every member can be recorded");

static struct formats_member known_of(const struct formats *formats, uint64_t id)
{
    for (size_t i = 0; i < formats->count; i++) {
        if (formats->members[i].id == id) {
            return formats->members[i];
        }
    }
    return formats->newcomer.id == id ? formats->newcomer : (struct formats_member){0};
}

void formats_set_members(struct formats *formats, const struct formats_member *members,
                         size_t count)
{
    struct formats next = {.count = count, .newcomer = formats->newcomer};
    assert(count <= MEMBERS_MAX);
    for (size_t i = 0; i < count; i++) {
        next.members[i] = members[i];
        const struct formats_member known = known_of(formats, members[i].id);
        next.members[i].format = known.format;
        next.members[i].many_links = known.many_links;
    }
    *formats = next;
}

struct formats_member *formats_heard(struct formats *formats, uint64_t id, uint32_t format)
{
    struct formats_member *member = &formats->newcomer;
    for (size_t i = 0; i < formats->count; i++) {
        if (formats->members[i].id == id) {
            member = &formats->members[i];
        }
    }
    member->id = id;
    member->format = format != 0 ? format : RECORD_FORMAT_BASE;
    return member;
}

bool formats_allow_many_links(const struct formats *formats)
{
    for (size_t i = 0; i < formats->count; i++) {
        if (!formats->members[i].many_links) {
            return false;
        }
    }
    return formats->count > 0;
}

static bool is_listed(const struct ns_readers *readers, uint64_t id)
{
    for (size_t i = 0; i < readers->count; i++) {
        if (readers->ids[i] == id) {
            return true;
        }
    }
    return false;
}

enum gfs_err formats_readers(const struct formats *formats, uint32_t format,
                             struct ns_readers *inout_readers, char *ret_detail,
                             size_t detail_bytes)
{
    struct ns_readers readers = {0};
    enum gfs_err err = GFS_OK;
    if (formats->count == 0) {
        snprintf(ret_detail, detail_bytes, "the members of the group are not known yet");
        return GFS_ERR_STARTING;
    }
    for (size_t i = 0; i < formats->count; i++) {
        const struct formats_member *member = &formats->members[i];
        if (member->format >= format ||
            (member->format == 0 && is_listed(inout_readers, member->id))) {
            readers.ids[readers.count++] = member->id;
        } else if (err != GFS_ERR_UNSUPPORTED) {
            err = member->format != 0 ? GFS_ERR_UNSUPPORTED : GFS_ERR_STARTING;
            snprintf(ret_detail, detail_bytes, "this needs metadata format %u, but master %.80s %s",
                     format, member->addr,
                     member->format != 0
                         ? "runs an older release; upgrade it"
                         : "is down and may run an older release; start it or remove it");
        }
    }
    *inout_readers = readers;
    return err;
}
