/* Policy documents: what the parser refuses, and the cases that the seeded model leaves out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "common/iam/iam.h"

#define COUNT(array)  (sizeof(array) / sizeof((array)[0]))
#define ALLOW         "'Effect':'Allow','Principal':'*',"
#define GET           "'Action':'s3:GetObject',"
#define OBJECTS       "'Resource':'arn:aws:s3:::b/*'"
#define ONE(fields)   "{'Version':'2012-10-17','Statement':[{" fields "}]}"
#define IF(condition) ONE(ALLOW GET OBJECTS ",'Condition':{" condition "}")
#define FOR(whom)     ONE("'Effect':'Allow','Principal':" whom "," GET OBJECTS)
#define ON(path)      ONE(ALLOW GET "'Resource':'arn:aws:s3:::b/" path "'")

static char message[IAM_MESSAGE_BYTES];

/* Single quotes stand for double ones, and backticks for single ones. NULL: it is refused. */
static struct iam_policy *parse(const char *text, bool is_identity)
{
    char json[1024];
    snprintf(json, sizeof(json), "%s", text);
    for (char *at = json; (at = strpbrk(at, "'`")) != NULL; at++) {
        *at = *at == '`' ? '\'' : '"';
    }
    struct iam_policy *policy = NULL;
    message[0] = '\0';
    enum gfs_err err = is_identity
                           ? iam_parse_identity(json, strlen(json), &policy, message)
                           : iam_parse_bucket(json, strlen(json), "b", NULL, &policy, message);
    assert_int_equal(err, policy != NULL ? GFS_OK : GFS_ERR_INVAL);
    return policy;
}

static const char *only_value(void *value, enum iam_key key, const char *tag, size_t index)
{
    return index == 0 ? value : NULL;
}

/* For ann, uid 1000. Every condition key has that value. */
static bool allows(const char *text, const char *key, const char *value)
{
    char resource[64];
    snprintf(resource, sizeof(resource), IAM_ARN_PREFIX "b/%s", key);
    struct iam_policy *policy = parse(text, false);
    assert_string_equal(message, "");
    const struct iam_request request = {.action = IAM_GET_OBJECT,
                                        .resource = resource,
                                        .user = "ann",
                                        .uid = 1000,
                                        .value = only_value,
                                        .arg = (void *)value};
    enum iam_effect effect = iam_evaluate(policy, &request);
    iam_policy_free(policy);
    return effect == IAM_ALLOW;
}

static void a_mistake_is_refused_and_named(void **state)
{
    static const char *const cases[][2] = {
        {"", "not valid JSON"},
        {"{\n'Statement':\n}", "in line 3"},
        {ONE(ALLOW GET OBJECTS) "x", "not valid JSON"},
        {"{\xe2\x80\x9cStatement\xe2\x80\x9d:1}", "typographic quote"},
        {ONE("'Effect':'Deny','Principal':{'AWS':'ann '}," GET OBJECTS), "No user can have"},
        {"[1]", "JSON object"},
        {"{'Policy':'{}'}", "--query Policy --output text"},
        {"{'Statement':[]}", "at least one"},
        {"{'Statement':[1]}", "Statement 1: It must be an object"},
        {"{'Statement':[[[[[[[[1]]]]]]]]}", "8 levels"},
        {"{'Version':'2012','Statement':{" ALLOW GET OBJECTS "}}", "Version"},
        {ON("a\\u0000b"), "NUL"},
        {ONE(ALLOW GET OBJECTS "},{" GET OBJECTS), "Statement 2: The Effect"},
        {ONE(ALLOW GET OBJECTS ",'Effect':'Deny'"), "Effect is given twice"},
        {ONE(ALLOW GET OBJECTS ",'Con\\ndition':{}"), "'Con?dition' is unknown"},
        {ONE("'Effect':'Allow'," GET OBJECTS), "either Principal or NotPrincipal"},
        {ONE("'Effect':'Allow','NotPrincipal':'*'," GET OBJECTS), "needs the Effect Deny"},
        {FOR("'ann'"), "an object such as"},
        {FOR("{'AWS':'an*'}"), "'an*'"},
        {FOR("{'AWS':'arn:aws:iam::1:role/x'}"), "role/x"},
        {FOR("{'AWS':[]}"), "list of strings"},
        {FOR("{'User':'ann'}"), "'User' is unknown"},
        {ONE(ALLOW GET "'NotAction':'*'," OBJECTS), "either Action or NotAction"},
        {ONE(ALLOW "'Action':'s3:GetObjects'," OBJECTS), "'s3:GetObjects' is unknown"},
        {ONE(ALLOW "'Action':'kms:*'," OBJECTS), "is unknown"},
        {ONE(ALLOW GET "'Resource':'b/*'"), "not an ARN"},
        {ONE(ALLOW GET "'Resource':'arn:aws:s3:::b2/*'"), "not in the bucket b"},
        {ONE(ALLOW GET "'Resource':'arn:aws:s3:::b'"), "objects are arn:aws:s3:::b/*"},
        {ON("${aws:username"), "closing brace"},
        {ON("${aws:nickname}"), "'aws:nickname' is not supported"},
        {ON("${aws:username, guest}"), "default value"},
        {ON("?????????????????????????????????????????????????????????????????"), "too many"},
        {IF("'StringEqual':{'s3:prefix':'a'}"), "'StringEqual' is not supported"},
        {IF("'NullIfExists':{'s3:prefix':true}"), "not supported"},
        {IF("'StringEquals':{'s3:ExistingObjectTag/':'a'}"), "not supported"},
        {IF("'StringEquals':{}"), "condition keys"},
        {IF("'StringEquals':{'s3:prefix':[]}"), "no value"},
        {IF("'StringEquals':{'s3:prefix':null}"), "must be strings"},
        {IF("'NumericEquals':{'s3:max-keys':'nan'}"), "needs a number"},
        {IF("'DateEquals':{'aws:CurrentTime':'today'}"), "needs a time"},
        {IF("'Bool':{'aws:SecureTransport':'yes'}"), "true or false"},
        {IF("'IpAddress':{'aws:SourceIp':'10.0.0.0/33'}"), "needs an IP address"},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        if (parse(cases[i][0], false) != NULL || strstr(message, cases[i][1]) == NULL) {
            fail_msg("%s: %s", cases[i][0], message);
        }
    }
}

static void the_size_is_limited(void **state)
{
    static const char policy[] =
        "{\"Statement\":{\"Effect\":\"Deny\",\"Action\":\"*\",\"Resource\":\"*\"}}";
    static char json[IAM_POLICY_MAX_BYTES + 1];
    memset(json, ' ', sizeof(json));
    memcpy(json, policy, sizeof(policy) - 1);
    struct iam_policy *parsed = NULL;
    assert_int_equal(iam_parse_identity(json, sizeof(json), &parsed, message), GFS_ERR_INVAL);
    assert_non_null(strstr(message, "20 KiB"));
    assert_int_equal(iam_parse_identity(json, sizeof(json) - 1, &parsed, message), GFS_OK);
    iam_policy_free(parsed);
}

#define DENY(action, resource)                                            \
    "{'Statement':{'Effect':'Deny',\n'Action':['s3:PutObject',\n'" action \
    "'],\n'Resource':'" resource "'}}"

#define DENY_IF(action, condition)                                                               \
    "{'Statement':{'Effect':'Deny','Action':'" action "','Resource':'*','Condition':{" condition \
    "}}}"

#define ALLOW_ALL_BUT(action, resource)                                              \
    "{'Statement':[{'Effect':'Deny','Action':'" action "','Resource':" resource "}," \
    "{'Effect':'Allow','Action':'s3:*','Resource':'*'}]}"

static void what_can_never_match_is_refused_and_a_stored_policy_gets_a_warning(void **state)
{
    static const char *const cases[][2] = {
        {DENY("s3:GetObject", "arn:aws:s3::b/*"), "line 4"},
        {DENY("s3:GetObject", "arn:aws:s3:us-east-1:123456789012:b/*"), "can never match"},
        {DENY("s3:GetObject", "arn:aws:s3:::s3://b/*"), "can never match"},
        {DENY("s3:GetObject", "arn:aws:s3::::b/*"), "can never match"},
        {DENY("s3:GetObject", "arn:aws:S3:::b/*"), "can never match"},
        {DENY("s3:GetObject", "arn:aws:s4:::b/*"), "can never match"},
        {DENY("s3:GetObject", "arn:aws:s3::: b/*"), "can never match"},
        {DENY("s3:GetObject", "arn:aws:s3:::/b/*"), "can never match"},
        {DENY("s3:GetObject", "arn:aws:s3:::b/"), "can never match"},
        {DENY("s3:GetObject", "arn:aws:s3:::b"), "applies to no Resource"},
        {DENY("s3:ListBucket", "arn:aws:s3:::b/a*"), "line 3"},
        {DENY("s3:*", "arn:aws:s3:::b/*"), NULL},
        {ALLOW_ALL_BUT("s3:*", "'arn:aws:s3:::b/*'"), "does not deny the listing"},
        {ALLOW_ALL_BUT("s3:*",
                       "'arn:aws:s3:::b/*','Condition':{'Bool':{'aws:SecureTransport':false}}"),
         "does not deny the listing"},
        {ALLOW_ALL_BUT("s3:*", "['arn:aws:s3:::b/*','arn:aws:s3:::b']"), NULL},
        {ALLOW_ALL_BUT("s3:*Object*", "'arn:aws:s3:::b/*'"), NULL},
        {DENY(" s3:GetObject", "*"), "line 3"},
        {DENY("s4:GetObject", "*"), "is unknown"},
        {DENY("s4:Get*", "arn:aws:s3:::b/a*"), "applies to no Resource"},
        {DENY("s3:GetObject", "arn:aws:s3:::b/\na"), "line 4 has a line break"},
        {DENY("s3:GetObject", "arn:aws:s3:::b/caf\xe9"), "Line 4 is not UTF-8"},
        {DENY("s3:GetObject", "arn:aws:s3:::b/${aws:username}"), "2012-10-17"},
        {DENY("s3:GetObject", "arn:aws:s3:*:*:b/caf\xc3\xa9"), NULL},
        {DENY("s3:*", "arn:aws:s3:::b/a/*"), NULL},
        {DENY("s3:*", "arn:aws:*"), NULL},
        {DENY("s3:GetObject", "arn:aws:s3:::b/* "), "ends with a space"},
        {DENY("s3:GetObject", "arn:aws:s3:::b/* copy"), NULL},
        {DENY_IF("s3:GetObject", "'StringLike':{'s3:prefix':'a*'}"), "has no s3:prefix"},
        {DENY_IF("s3:GetObject", "'StringNotLike':{'s3:prefix':'a*'}"), NULL},
        {DENY_IF("s3:List*", "'StringLike':{'s3:prefix':'a*'}"), NULL},
        {DENY_IF("s3:*", "'StringEquals':{'aws:SourceIp':'10.0.0.0/8'}"), "use IpAddress"},
        {DENY_IF("s3:*", "'StringEquals':{'aws:SourceIp':'10.0.0.1'}"), NULL},
        {"\xef\xbb\xbf" DENY("kms:Decrypt", "*") "\r\n", NULL},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct iam_policy *stored = parse(cases[i][0], true);
        assert_non_null(stored);
        char json[1024];
        snprintf(json, sizeof(json), "%s", cases[i][0]);
        for (char *at = json; (at = strchr(at, '\'')) != NULL;) {
            *at = '"';
        }
        enum gfs_err err = iam_compact_identity(json, message);
        if (cases[i][1] == NULL ? err != GFS_OK : strstr(message, cases[i][1]) == NULL) {
            fail_msg("%s: %s", cases[i][0], message);
        }
        if (cases[i][1] != NULL) {
            assert_int_equal(err, GFS_ERR_INVAL);
            assert_string_equal(iam_policy_warning(stored), message);
        } else {
            assert_null(iam_policy_warning(stored));
            assert_int_equal(json[0], '{');
        }
        iam_policy_free(stored);
    }
}

static void a_mistake_that_only_withholds_access_is_a_warning(void **state)
{
    static const char *const harmless[] = {
        FOR("{'AWS':'ann '}"),
        ON("* "),
        ON("caf\xe9"),
        IF("'StringEquals':{'aws:SourceIp':'10.0.0.0/8'}"),
    };
    for (size_t i = 0; i < COUNT(harmless); i++) {
        struct iam_policy *policy = parse(harmless[i], false);
        assert_non_null(iam_policy_warning(policy));
        iam_policy_free(policy);
    }
    assert_null(parse(ONE(ALLOW GET "'NotResource':'arn:aws:s3:::b/* '"), false));
    assert_null(parse(ONE(ALLOW GET "'NotResource':'arn:aws:s3:::b/caf\xe9'"), false));
    assert_null(parse(IF("'StringNotEquals':{'aws:SourceIp':'10.0.0.0/8'}"), false));
    assert_null(parse(IF("'StringNotEquals':{'aws:username':'ren\xe9'}"), false));
}

static void an_identity_policy_has_no_principal_and_may_name_other_services(void **state)
{
    assert_null(parse(ONE(ALLOW GET OBJECTS), true));
    assert_null(parse(ONE("'Effect':'Allow','Action':'s3:Nothing*'," OBJECTS), true));
    struct iam_policy *policy =
        parse(ONE("'Effect':'Allow','Action':'kms:*','Resource':'arn:aws:kms:::key'"), true);
    assert_non_null(policy);
    assert_false(iam_policy_is_public(policy));
    iam_policy_free(policy);
}

static void users_are_named_by_uid_or_name(void **state)
{
    assert_true(allows(FOR("{'AWS':'000000001000'}"), "k", NULL));
    assert_true(allows(FOR("{'CanonicalUser':'1000'}"), "k", NULL));
    assert_true(allows(FOR("{'AWS':['bob','arn:aws:iam::123:user/staff/ann']}"), "k", NULL));
    assert_false(allows(FOR("{'AWS':'arn:aws:iam:::user/1000'}"), "k", NULL));
    assert_false(allows(FOR("{'AWS':'4294968296'}"), "k", NULL));
    assert_false(allows(FOR("{'Service':'*'}"), "k", NULL));
}

static void variables_are_plain_text(void **state)
{
    assert_true(allows(ON("${aws:Referer}"), "*", "*"));
    assert_false(allows(ON("${aws:Referer}"), "k", "*"));
    assert_false(allows(ON("${aws:Referer}*"), "k", NULL));
    assert_true(allows(ON("${aws:username, `guest`}/*"), "guest/k", NULL));
    assert_true(allows(ON("${*}${?}${$}"), "*?$", NULL));
    assert_false(allows(ON("${*}"), "k", NULL));
    assert_true(allows(ON("a?c"),
                       "a\xc3\xa9"
                       "c",
                       NULL));
    assert_false(allows(ON("a*??c"),
                        "a\xc3\xa9"
                        "c",
                        NULL));
    /* The older version of the language has none. */
    assert_true(allows("{'Statement':{" ALLOW GET "'Resource':'arn:aws:s3:::b/${aws:username}'}}",
                       "${aws:username}", "ann"));
}

static void values_are_compared_by_their_type(void **state)
{
    static const char *const cases[][3] = {
        /* the policy, a value that it allows, and one that it does not */
        {IF("'DateLessThan':{'aws:CurrentTime':'2026-01-01T01:00:00+01:00'}"),
         "2025-12-31T23:59:59.999Z", "2026-01-01T00:00:00Z"},
        {IF("'DateGreaterThanEquals':{'AWS:currenttime':86400}"), "1970-01-02", "86399"},
        {IF("'DateEquals':{'aws:CurrentTime':'2026-01-01T10:30Z'}"), "20260101T103000Z", "soon"},
        {IF("'NumericLessThanEquals':{'s3:max-keys':10}"), "010", "1x"},
        {IF("'IpAddress':{'aws:SourceIp':'2001:db8::/33'}"), "2001:db8:7fff::1", "2001:db8:8000::"},
        {IF("'IpAddress':{'aws:SourceIp':'::/0'}"), "::1", "10.0.0.1"},
        {IF("'IpAddress':{'aws:SourceIp':'10.0.0.0/0008'}"), "10.1.2.3", "::ffff:10.1.2.3"},
        {IF("'NotIpAddress':{'aws:SourceIp':'10.0.0.1'}"), "unknown", "10.0.0.1"},
        {IF("'Bool':{'aws:SecureTransport':false}"), "false", "true"},
        {IF("'ArnLike':{'aws:PrincipalArn':'arn:aws:iam::*:user/a*'}"), "arn:aws:iam::1:user/ann",
         "arn:aws:iam::1:user/bob"},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        if (!allows(cases[i][0], "k", cases[i][1]) || allows(cases[i][0], "k", cases[i][2])) {
            fail_msg("%s", cases[i][0]);
        }
    }
}

static void a_policy_is_public_unless_it_fixes_the_callers(void **state)
{
    static const struct {
        const char *json;
        bool is_public;
    } cases[] = {
        {FOR("{'AWS':['ann','*']}"), true},
        {FOR("{'AWS':'ann'}"), false},
        {ONE("'Effect':'Deny','Principal':'*'," GET OBJECTS), false},
        {IF("'IpAddress':{'aws:SourceIp':'10.0.0.0/8'}"), false},
        {IF("'IpAddress':{'aws:SourceIp':['10.0.0.0/8','0.0.0.0/1']}"), true},
        {IF("'NotIpAddress':{'aws:SourceIp':'10.0.0.0/8'}"), true},
        {IF("'StringEquals':{'aws:username':'ann'}"), false},
        {IF("'StringEqualsIfExists':{'aws:username':'ann'}"), true},
        {IF("'ForAllValues:StringEquals':{'aws:username':'ann'}"), true},
        {IF("'StringLike':{'aws:username':'a*'}"), true},
        {IF("'StringEquals':{'aws:userid':'anonymous'}"), true},
        {IF("'StringEquals':{'aws:Referer':'https://a.test/'}"), true},
    };
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct iam_policy *policy = parse(cases[i].json, false);
        if (policy == NULL || iam_policy_is_public(policy) != cases[i].is_public) {
            fail_msg("%s", cases[i].json);
        }
        iam_policy_free(policy);
    }
}

static void a_renamed_bucket_keeps_its_restrictions_only(void **state)
{
    static const struct {
        const char *effect, *element, *path;
        enum iam_effect expected; /* for new/dir/k */
    } cases[] = {
        {"Deny", "Resource", "old/dir/*", IAM_DENY},
        {"Deny", "Resource", "old*", IAM_DENY},
        {"Deny", "Resource", "o?d/dir/k", IAM_DENY},
        {"Deny", "Resource", "old", IAM_NO_MATCH},
        {"Deny", "Resource", "old/other/*", IAM_NO_MATCH},
        {"Deny", "NotResource", "old/dir/*", IAM_DENY},
        {"Allow", "Resource", "old/*", IAM_NO_MATCH},
        {"Allow", "NotResource", "old/dir/*", IAM_NO_MATCH},
    };
    const struct iam_request request = {.action = IAM_GET_OBJECT,
                                        .resource = IAM_ARN_PREFIX "new/dir/k"};
    for (size_t i = 0; i < COUNT(cases); i++) {
        char json[256];
        snprintf(json, sizeof(json),
                 "{\"Statement\":{\"Effect\":\"%s\",\"Principal\":\"*\",\"Action\":\"*\","
                 "\"%s\":\"" IAM_ARN_PREFIX "%s\"}}",
                 cases[i].effect, cases[i].element, cases[i].path);
        struct iam_policy *policy = NULL;
        assert_int_equal(iam_parse_stored(json, strlen(json), "new", &policy, message), GFS_OK);
        if (iam_evaluate(policy, &request) != cases[i].expected) {
            fail_msg("%s", json);
        }
        iam_policy_free(policy);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_mistake_is_refused_and_named),
        cmocka_unit_test(the_size_is_limited),
        cmocka_unit_test(what_can_never_match_is_refused_and_a_stored_policy_gets_a_warning),
        cmocka_unit_test(a_mistake_that_only_withholds_access_is_a_warning),
        cmocka_unit_test(an_identity_policy_has_no_principal_and_may_name_other_services),
        cmocka_unit_test(users_are_named_by_uid_or_name),
        cmocka_unit_test(variables_are_plain_text),
        cmocka_unit_test(values_are_compared_by_their_type),
        cmocka_unit_test(a_policy_is_public_unless_it_fixes_the_callers),
        cmocka_unit_test(a_renamed_bucket_keeps_its_restrictions_only),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
