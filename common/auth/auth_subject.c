/* auth_subject: who a certificate is for. Floor 3. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "auth_int.h"

#define GROUP_PREFIX "group:"
#define UID_PREFIX   "uid:"
#define GID_PREFIX   "gid:"
/* Older releases take these for a second role, and refuse the certificate. */
#define CALLER_UIDS_PREFIX "caller-uids:"
#define CALLER_GIDS_PREFIX "caller-gids:"
#define CALLER_ROOT_PREFIX "caller-root:"

static const char *const role_names[] = {
    [AUTH_ROLE_USER] = "user",
    [AUTH_ROLE_GATEWAY] = "gateway",
    [AUTH_ROLE_CHUNKSERVER] = "chunkserver",
    [AUTH_ROLE_MASTER] = "master",
};

const char *auth_role_name(enum auth_role role)
{
    return role_names[role];
}

bool auth_role_parse(const char *name, enum auth_role *ret_role)
{
    for (size_t i = 0; i < sizeof(role_names) / sizeof(*role_names); i++) {
        if (strcmp(role_names[i], name) == 0) {
            *ret_role = (enum auth_role)i;
            return true;
        }
    }
    return false;
}

/* Names appear in logs, comma-separated lists and file names. */
bool auth_name_is_valid(const char *name)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-@:";
    size_t len = strlen(name);

    return len > 0 && len < AUTH_NAME_BYTES && name[0] != '.' && name[0] != '-' &&
           strspn(name, allowed) == len;
}

bool auth_groups_are_valid(const char *groups)
{
    char one[AUTH_NAME_BYTES];

    if (strlen(groups) >= AUTH_GROUPS_BYTES)
        return false;
    while (*groups) {
        size_t len = strcspn(groups, ",");

        if (len + strlen(GROUP_PREFIX) >= sizeof(one) || (groups[len] == ',' && !groups[len + 1]))
            return false;
        memcpy(one, groups, len);
        one[len] = '\0';
        if (!auth_name_is_valid(one))
            return false;
        groups += len + (groups[len] == ',');
    }
    return true;
}

bool auth_is_in_group(const struct auth_subject *subject, const char *group)
{
    size_t want = strlen(group);

    for (const char *at = subject->groups; *at;) {
        size_t len = strcspn(at, ",");

        if (len == want && memcmp(at, group, len) == 0)
            return true;
        at += len + (at[len] == ',');
    }
    return false;
}

/* ---- numbers --------------------------------------------------------------------------------- */

static bool parse_id(const char *text, char end, uint32_t *ret_id)
{
    uint32_t id = 0;
    const char *rest = auth_parse_id(text, &id);
    if (rest == NULL || (*rest != '\0' && *rest != end)) {
        return false;
    }
    *ret_id = id;
    return true;
}

bool auth_uid_parse(const char *text, struct auth_ids *inout_ids)
{
    if (!parse_id(text, '\0', &inout_ids->uid))
        return false;
    inout_ids->has_uid = true;
    return true;
}

bool auth_gids_parse(const char *text, struct auth_ids *inout_ids)
{
    struct auth_ids ids = {.has_uid = inout_ids->has_uid, .uid = inout_ids->uid};

    while (*text) {
        size_t len = strcspn(text, ",");

        if (ids.gid_count == AUTH_GIDS_MAX || !parse_id(text, ',', &ids.gids[ids.gid_count++]) ||
            (text[len] == ',' && !text[len + 1]))
            return false;
        text += len + (text[len] == ',');
    }
    *inout_ids = ids;
    return true;
}

uint32_t auth_uid(const struct auth_ids *ids)
{
    return ids->has_uid ? ids->uid : AUTH_ID_NOBODY;
}

bool auth_has_gid(const struct auth_ids *ids, uint32_t gid)
{
    for (uint32_t i = 0; i < ids->gid_count; i++)
        if (ids->gids[i] == gid)
            return true;
    return ids->gid_count == 0 && gid == AUTH_ID_NOBODY;
}

uint32_t auth_first_gid(const struct auth_ids *ids)
{
    return ids->gid_count > 0 ? ids->gids[0] : AUTH_ID_NOBODY;
}

/* ---- out of a certificate -------------------------------------------------------------------- */

/* The field's text, if it is a valid name. The length check rejects embedded NULs. */
static bool get_text(const X509_NAME_ENTRY *entry, size_t skip, char ret_text[AUTH_NAME_BYTES])
{
    unsigned char *text = NULL;
    int len = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(entry));
    bool is_valid = len >= (int)skip && (size_t)len == strlen((char *)text) &&
                    auth_name_is_valid((char *)text + skip);

    if (is_valid)
        strcpy(ret_text, (char *)text + skip);
    OPENSSL_free(text);
    return is_valid;
}

static bool begins(const X509_NAME_ENTRY *entry, const char *prefix)
{
    const ASN1_STRING *data = X509_NAME_ENTRY_get_data(entry);

    return (size_t)ASN1_STRING_length(data) > strlen(prefix) &&
           memcmp(ASN1_STRING_get0_data(data), prefix, strlen(prefix)) == 0;
}

static bool add_group(struct auth_subject *subject, const char *name)
{
    size_t used = strlen(subject->groups);

    if (used + 1 + strlen(name) >= sizeof(subject->groups))
        return false;
    snprintf(subject->groups + used, sizeof(subject->groups) - used, "%s%s", used ? "," : "", name);
    return true;
}

/* A description that is no directory, or a second one, makes a delegation invalid. */
static void take_directory(const X509_NAME_ENTRY *entry, char directory[AUTH_DIRECTORY_BYTES])
{
    unsigned char *text = NULL;
    int len = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(entry));
    bool fits = !directory[0] && len > 0 && (size_t)len < AUTH_DIRECTORY_BYTES &&
                (size_t)len == strlen((char *)text);

    snprintf(directory, AUTH_DIRECTORY_BYTES, "%s", fits ? (char *)text : "?");
    OPENSSL_free(text);
}

static bool take_delegation(const X509_NAME_ENTRY *entry, struct auth_delegation *delegation)
{
    char text[AUTH_NAME_BYTES];

    if (begins(entry, CALLER_UIDS_PREFIX)) {
        return get_text(entry, strlen(CALLER_UIDS_PREFIX), text) &&
               auth_ranges_add(text, &delegation->uids);
    }
    if (begins(entry, CALLER_GIDS_PREFIX)) {
        return get_text(entry, strlen(CALLER_GIDS_PREFIX), text) &&
               auth_ranges_add(text, &delegation->gids);
    }
    delegation->keeps_root = true;
    return get_text(entry, 0, text) && strcmp(text, CALLER_ROOT_PREFIX "yes") == 0;
}

/* Only groups, gids and ranges may repeat: any other field would be ambiguous. */
static bool take_entry(const X509_NAME_ENTRY *entry, struct auth_subject *subject, char *role)
{
    int nid = OBJ_obj2nid(X509_NAME_ENTRY_get_object(entry));
    char text[AUTH_NAME_BYTES];

    if (nid == NID_organizationName)
        return !subject->cluster[0] && get_text(entry, 0, subject->cluster);
    if (nid == NID_commonName)
        return !subject->name[0] && get_text(entry, 0, subject->name);
    if (nid == NID_description) {
        take_directory(entry, subject->delegation.directory);
    }
    if (nid == NID_generationQualifier) {
        return get_text(entry, 0, text) && value_parse_count(text, &subject->sign_in);
    }
    if (nid != NID_organizationalUnitName)
        return true;
    if (begins(entry, "caller-")) {
        return take_delegation(entry, &subject->delegation);
    }
    if (begins(entry, GROUP_PREFIX))
        return get_text(entry, strlen(GROUP_PREFIX), text) && add_group(subject, text);
    if (begins(entry, UID_PREFIX))
        return !subject->ids.has_uid && get_text(entry, strlen(UID_PREFIX), text) &&
               auth_uid_parse(text, &subject->ids);
    if (begins(entry, GID_PREFIX))
        return subject->ids.gid_count < AUTH_GIDS_MAX &&
               get_text(entry, strlen(GID_PREFIX), text) &&
               parse_id(text, '\0', &subject->ids.gids[subject->ids.gid_count++]);
    return !role[0] && get_text(entry, 0, role);
}

enum gfs_err auth_subject_of(const X509 *cert, struct auth_subject *ret_subject,
                             char ret_detail[AUTH_DETAIL_BYTES])
{
    const X509_NAME *name = X509_get_subject_name(cert);
    struct auth_subject subject = {0};
    char role[AUTH_NAME_BYTES] = "";
    bool is_valid = true;

    for (int i = 0; is_valid && i < X509_NAME_entry_count(name); i++)
        is_valid = take_entry(X509_NAME_get_entry(name, i), &subject, role);
    if (!is_valid || !subject.cluster[0] || !subject.name[0] ||
        !auth_role_parse(role, &subject.role)) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES,
                 "the certificate does not identify its owner: its subject needs O=CLUSTER, "
                 "CN=NAME and OU=master, chunkserver, gateway or user, each once");
        return GFS_ERR_CREDENTIAL;
    }
    if (!auth_delegation_is_valid(&subject)) {
        snprintf(ret_detail, AUTH_DETAIL_BYTES,
                 "a certificate that acts for other users needs OU=gateway, OU=caller-uids:N-M, "
                 "OU=caller-gids:N-M and description=DIRECTORY, and no ids or groups of its own");
        return GFS_ERR_CREDENTIAL;
    }
    /* Only its short life tells a login of release 0.5.0 from other credentials. */
    if (subject.sign_in == 0 && subject.groups[0] == '\0' &&
        auth_time_s(X509_get0_notAfter(cert)) - auth_time_s(X509_get0_notBefore(cert)) <=
            AUTH_BACKDATE_S + AUTH_SIGN_IN_MAX_S) {
        subject.sign_in = AUTH_FIRST_SIGN_IN;
    }
    *ret_subject = subject;
    return GFS_OK;
}

static bool add_entry(X509_NAME *name, const char *field, const char *text)
{
    return X509_NAME_add_entry_by_txt(name, field, MBSTRING_UTF8, (const unsigned char *)text, -1,
                                      -1, 0) == 1;
}

static bool add_id(X509_NAME *name, const char *prefix, uint32_t id)
{
    char text[32];

    snprintf(text, sizeof(text), "%s%u", prefix, id);
    return add_entry(name, "OU", text);
}

static bool add_ranges(X509_NAME *name, const char *prefix, const struct auth_ranges *ranges)
{
    char text[AUTH_NAME_BYTES];
    bool done = true;

    for (uint32_t i = 0; done && i < ranges->count; i++) {
        snprintf(text, sizeof(text), "%s%u-%u", prefix, ranges->list[i].first,
                 ranges->list[i].last);
        done = add_entry(name, "OU", text);
    }
    return done;
}

static bool add_delegation(X509_NAME *name, const struct auth_delegation *delegation)
{
    return add_ranges(name, CALLER_UIDS_PREFIX, &delegation->uids) &&
           add_ranges(name, CALLER_GIDS_PREFIX, &delegation->gids) &&
           (!delegation->keeps_root || add_entry(name, "OU", CALLER_ROOT_PREFIX "yes")) &&
           add_entry(name, "description", delegation->directory);
}

X509_NAME *auth_subject_name(const struct auth_subject *subject)
{
    char groups[AUTH_GROUPS_BYTES], text[AUTH_NAME_BYTES], *rest = groups;
    X509_NAME *name = X509_NAME_new();
    bool done = name && add_entry(name, "O", subject->cluster) &&
                add_entry(name, "OU", role_names[subject->role]);

    if (done && subject->ids.has_uid)
        done = add_id(name, UID_PREFIX, subject->ids.uid);
    for (uint32_t i = 0; done && i < subject->ids.gid_count; i++)
        done = add_id(name, GID_PREFIX, subject->ids.gids[i]);
    strcpy(groups, subject->groups);
    for (char *group = strsep(&rest, ","); done && group && *group; group = strsep(&rest, ",")) {
        snprintf(text, sizeof(text), GROUP_PREFIX "%.58s", group);
        done = add_entry(name, "OU", text);
    }
    if (done && auth_delegates(subject)) {
        done = add_delegation(name, &subject->delegation);
    }
    if (done && subject->sign_in != 0) {
        snprintf(text, sizeof(text), "%llu", (unsigned long long)subject->sign_in);
        done = add_entry(name, "generationQualifier", text);
    }
    if (done && add_entry(name, "CN", subject->name))
        return name;
    X509_NAME_free(name);
    return NULL;
}

X509_NAME *auth_authority_name(const struct auth_subject *subject)
{
    X509_NAME *name = X509_NAME_new();

    if (name && add_entry(name, "O", subject->cluster) &&
        add_entry(name, "CN", subject->name[0] ? subject->name : "authority"))
        return name;
    X509_NAME_free(name);
    return NULL;
}

uint64_t auth_pair_of(const struct auth_subject *subject)
{
    static const char PREFIX[] = AUTH_GROUP_PEER "-";
    if (subject == NULL || subject->role != AUTH_ROLE_USER ||
        memcmp(subject->name, PREFIX, strlen(PREFIX)) != 0 ||
        !auth_is_in_group(subject, AUTH_GROUP_PEER)) {
        return 0;
    }
    return strtoull(subject->name + strlen(PREFIX), NULL, 16);
}
