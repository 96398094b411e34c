/* The rule of each message type. One without a line here does not compile. */
#include "audit_rules.h"

#include <stddef.h>

struct audit_rule {
    bool is_change;
    const char *only_with;    /* a change only if this request flag is set; NULL: none */
    const char *only_without; /* no change if this flag is set; NULL: none */
};

#define NO                \
    {                     \
        false, NULL, NULL \
    }
#define CHANGE           \
    {                    \
        true, NULL, NULL \
    }
#define WITH(flag)        \
    {                     \
        true, #flag, NULL \
    }
#define WITHOUT(flag)     \
    {                     \
        true, NULL, #flag \
    }

/* clang-format off */
#define RULE_HELLO NO
#define RULE_PING NO
/* Files: changes of names, attributes and truncation are logged; writes are not. */
#define RULE_LOOKUP NO
#define RULE_READDIR NO
#define RULE_CREATE WITHOUT(anonymous)
#define RULE_PUBLISH CHANGE
#define RULE_ABANDON NO
#define RULE_MKDIR CHANGE
#define RULE_REMOVE CHANGE
#define RULE_RENAME CHANGE
#define RULE_SETATTR CHANGE
#define RULE_TRUNCATE CHANGE
#define RULE_COMMIT NO
#define RULE_STATFS NO
#define RULE_SERVERS NO
#define RULE_SNAPSHOT CHANGE
#define RULE_WAIT NO
#define RULE_POLICY_GET NO
#define RULE_POLICY_SET CHANGE
#define RULE_WHOAMI NO
#define RULE_ACCESS NO
#define RULE_UNDELETE CHANGE
#define RULE_TRASH NO
#define RULE_PURGE CHANGE
#define RULE_CHUNKS NO
#define RULE_LEASE NO
#define RULE_REPORT_BAD NO
/* Administration. */
#define RULE_BACKUP NO
#define RULE_ORPHANS WITH(give_up)
#define RULE_REBUILD WITH(go)
#define RULE_ROLLBACK_ACCEPT CHANGE
#define RULE_REPAIR NO
#define RULE_SCRUB WITH(start)
#define RULE_DRAIN CHANGE
#define RULE_UNDRAIN CHANGE
#define RULE_MAINTENANCE CHANGE
#define RULE_END_MAINTENANCE CHANGE
#define RULE_FORGET CHANGE
#define RULE_SET_OPTION CHANGE
#define RULE_OPTIONS NO
#define RULE_EVENTS NO
#define RULE_FSCK NO
#define RULE_WHY NO
#define RULE_WHATIF NO
#define RULE_TOP NO
#define RULE_MASTERS NO
#define RULE_MASTERS_CHANGE CHANGE
/* Requests between servers: the important ones are recorded as events. */
#define RULE_REGISTER NO
#define RULE_HEARTBEAT NO
#define RULE_CHUNK_REPORT NO
#define RULE_APPENDED NO
#define RULE_SET_VERSION NO
#define RULE_GRANT_LEASE NO
#define RULE_DELETE_CHUNKS NO
#define RULE_SYNC_CHUNK NO
#define RULE_COPY_CHUNK NO
#define RULE_CLONE_CHUNK NO
#define RULE_TELL NO
#define RULE_FACTS NO
#define RULE_MASTER_HELLO NO
#define RULE_RAFT NO
#define RULE_STATE_POINT NO
#define RULE_INVITE NO
/* Data. */
#define RULE_PUSH NO
#define RULE_WRITE NO
#define RULE_APPLY NO
#define RULE_READ NO
#define RULE_APPEND NO
#define RULE_SETTLE NO
#define RULE_DIGEST NO
/* clang-format on */

static const struct audit_rule rules[] = {
#define GFS_MSG(label, number, request, reply, from, to, right) [number] = RULE_##label,
#include "gfs_msg.tbl"
#undef GFS_MSG
};

static bool has_flag(const ProtobufCMessage *msg, const char *name)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(msg->descriptor, name);

    return field && field->type == PROTOBUF_C_TYPE_BOOL &&
           *(const protobuf_c_boolean *)((const char *)msg + field->offset);
}

bool audit_is_change(enum gfs_msg type, const ProtobufCMessage *msg)
{
    const struct audit_rule *rule = &rules[type];

    return rule->is_change && (!rule->only_with || has_flag(msg, rule->only_with)) &&
           (!rule->only_without || !has_flag(msg, rule->only_without));
}
