/* Which requests are changes: the column `audit` of gfs_msg.tbl. */
#include "audit_rules.h"

#include <stddef.h>

struct audit_rule {
    bool is_change;
    const char *only_with;    /* a change only if this request flag is set; NULL: none */
    const char *only_without; /* no change if this flag is set; NULL: none */
};

#define NO            .is_change = false
#define CHANGE        .is_change = true
#define WITH(flag)    CHANGE, .only_with = #flag
#define WITHOUT(flag) CHANGE, .only_without = #flag

static const struct audit_rule rules[] = {
#define GFS_MSG(label, number, request, reply, from, to, right, audit) [number] = {audit},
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
