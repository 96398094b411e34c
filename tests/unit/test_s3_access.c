/*
 * Random policies, ACLs and requests: access_decide against a model of the rules of AWS.
 *
 * The model shares no code with the gateway. It evaluates the structures that the JSON is written
 * from, and matches wildcards with fnmatch. The bucket is private, in a cluster without
 * credentials, so only its owner has access without a grant. GFS_SEED=N repeats one seed.
 */
#include <fnmatch.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include <cmocka.h>

#include "client/s3/bucket/s3_bucket.h"

#define SEEDS        3000U
#define REQUESTS     40U
#define OWNER_UID    1000U
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define PICK(array)  ((array)[below(COUNT(array))])

static uint64_t random_state;

static size_t below(size_t limit)
{
    random_state = random_state * 6364136223846793005ULL + 1442695040888963407ULL;
    return (size_t)(random_state >> 33) % limit;
}

/* ---- what is generated ---- */

struct list {
    bool is_not;
    const char *items[2]; /* the second may be NULL */
};

struct test {
    const char *set; /* "", or the prefix of the operator */
    const char *name;
    bool if_exists;
    const char *key;
    struct list values;
};

struct rule {
    bool denies;
    struct list principals, actions, resources;
    size_t test_count;
    struct test tests[2];
};

struct document {
    size_t count; /* 0: there is no policy */
    struct rule rules[4];
};

struct world {
    struct document bucket, identities[2];
    const char *bucket_acl, *object_acl; /* canned */
    bool ignores_acls, restricts_policy, has_no_acls;
};

struct ask {
    const char *user; /* NULL: anonymous */
    const char *uid;
    const char *action;
    const char *key; /* NULL: the bucket */
    /* NULL: the request has none. */
    const char *version, *referer, *prefix, *max_keys, *colour;
    const char *address;
    bool is_secure;
    const char *tag_keys[3];
};

static struct list list_of(const char *first, const char *second, size_t one_in_is_not)
{
    return (struct list){.is_not = one_in_is_not != 0 && below(one_in_is_not) == 0,
                         .items = {first, below(2) == 0 ? second : NULL}};
}

static struct test random_test(void)
{
    static const char *const strings[] = {
        "StringEquals",  "StringNotEquals",        "StringLike",
        "StringNotLike", "StringEqualsIgnoreCase", "StringNotEqualsIgnoreCase"};
    static const char *const keys[] = {"aws:Referer",
                                       "s3:prefix",
                                       "aws:username",
                                       "s3:VersionId",
                                       "s3:ExistingObjectTag/colour",
                                       "s3:RequestObjectTagKeys"};
    static const char *const texts[] = {
        "red", "RED", "r*", "?ed", "*", "", "ann", "bob/", "${aws:username}/*", "${aws:username}"};
    static const char *const numerics[] = {"NumericEquals",      "NumericNotEquals",
                                           "NumericLessThan",    "NumericLessThanEquals",
                                           "NumericGreaterThan", "NumericGreaterThanEquals"};
    static const char *const numbers[] = {"5", "10", "100"};
    static const char *const ips[] = {"IpAddress", "NotIpAddress"};
    static const char *const ranges[] = {"10.0.0.0/8", "10.1.2.0/23", "10.1.3.4/32", "0.0.0.0/0"};
    static const char *const booleans[] = {"true", "false"};
    static const char *const sets[] = {"", "", "ForAnyValue:", "ForAllValues:"};
    bool if_exists = below(4) == 0;
    switch (below(8)) {
    case 0:
        return (struct test){"", PICK(numerics), if_exists, "s3:max-keys",
                             list_of(PICK(numbers), PICK(numbers), 0)};
    case 1:
        return (struct test){"", PICK(ips), if_exists, "aws:SourceIp",
                             list_of(PICK(ranges), PICK(ranges), 0)};
    case 2:
        return (struct test){"", "Bool", if_exists, "aws:SecureTransport",
                             list_of(PICK(booleans), NULL, 0)};
    case 3:
        return (struct test){"", "Null", false, PICK(keys), list_of(PICK(booleans), NULL, 0)};
    default:
        return (struct test){PICK(sets), PICK(strings), if_exists, PICK(keys),
                             list_of(PICK(texts), PICK(texts), 0)};
    }
}

static struct document random_document(void)
{
    static const char *const principals[] = {
        "*", "*", "ann", "1001", "arn:aws:iam::1002:root", "arn:aws:iam:::user/bob"};
    static const char *const actions[] = {"*",
                                          "s3:*",
                                          "s3:Get*",
                                          "s3:getobject",
                                          "s3:*Object",
                                          "s3:ListBucket",
                                          "s3:PutObject",
                                          "s3:*Version",
                                          "s3:?utBucketPolicy"};
    static const char *const resources[] = {"*",
                                            "arn:aws:s3:::b",
                                            "arn:aws:s3:::b*",
                                            "arn:aws:s3:::b/*",
                                            "arn:aws:s3:::b/a*b*c",
                                            "arn:aws:s3:::b/${aws:username}/*",
                                            "arn:aws:s3:::?/*/?",
                                            "arn:aws:s3:::c/*"};
    struct document document = {.count = 1 + below(COUNT(document.rules))};
    for (struct rule *rule = document.rules; rule < document.rules + document.count; rule++) {
        rule->denies = below(4) == 0;
        rule->principals = list_of(PICK(principals), PICK(principals), rule->denies ? 3 : 0);
        rule->actions = list_of(PICK(actions), PICK(actions), 5);
        rule->resources = list_of(PICK(resources), PICK(resources), 5);
        rule->test_count = below(3);
        rule->tests[0] = random_test();
        rule->tests[1] = random_test();
    }
    return document;
}

static struct world random_world(void)
{
    static const char *const acls[] = {"private",     "private",           "private",
                                       "public-read", "public-read-write", "authenticated-read"};
    struct world world = {.bucket_acl = PICK(acls), .object_acl = PICK(acls)};
    world.ignores_acls = below(5) == 0;
    world.restricts_policy = below(5) == 0;
    world.has_no_acls = below(5) == 0;
    if (below(8) != 0) {
        world.bucket = random_document();
    }
    for (size_t i = 0; i < COUNT(world.identities); i++) {
        if (below(4) == 0) {
            world.identities[i] = random_document();
        }
    }
    return world;
}

static struct ask random_ask(void)
{
    static const char *const users[][2] = {{"ann", "1000"},
                                           {"bob", "1001"},
                                           {"eve", "1002"},
                                           {NULL, NULL}};
    static const char *const actions[] = {"s3:GetObject", "s3:PutObject", "s3:DeleteObject",
                                          "s3:ListBucket", "s3:PutBucketPolicy"};
    static const char *const keys[] = {"k",   "abc",   "aXbbYc", "abcd",
                                       "a/k", "ann/k", "bob/k",  "bob/kk"};
    static const char *const texts[] = {NULL, NULL, "red", "Red", "bed", "", "bob/", "ann/x"};
    static const char *const numbers[] = {NULL, "5", "7", "10", "1000"};
    static const char *const addresses[] = {"10.1.3.4", "10.1.2.255", "10.1.4.0", "192.0.2.1"};
    static const char *const tag_keys[][2] = {{NULL}, {"red"}, {"ann", "red"}, {"bed", "red"}};
    const char *const *user = PICK(users);
    struct ask ask = {.user = user[0], .uid = user[1], .action = PICK(actions)};
    ask.referer = PICK(texts);
    ask.address = PICK(addresses);
    ask.is_secure = below(2) == 0;
    ask.key = strstr(ask.action, "Object") != NULL ? PICK(keys) : NULL;
    if (strcmp(ask.action, "s3:ListBucket") == 0) {
        ask.prefix = PICK(texts);
        ask.max_keys = PICK(numbers);
    } else if (strcmp(ask.action, "s3:PutObject") == 0) {
        memcpy(ask.tag_keys, PICK(tag_keys), sizeof(tag_keys[0]));
    } else if (ask.key != NULL) {
        ask.version = below(3) == 0 ? "red" : NULL;
        ask.colour = strcmp(ask.action, "s3:GetObject") == 0 ? PICK(texts) : NULL;
    }
    return ask;
}

/* ---- the model ---- */

static bool is(const char *a, const char *b)
{
    return a != NULL && b != NULL && strcmp(a, b) == 0;
}

/* False: the text has a variable without a value. */
static bool expand(const char *text, const struct ask *ask, char ret_text[64])
{
    const char *at = strstr(text, "${aws:username}");
    if (at == NULL || ask->user == NULL) {
        snprintf(ret_text, 64, "%s", text);
        return at == NULL;
    }
    snprintf(ret_text, 64, "%.*s%s%s", (int)(at - text), text, ask->user, strchr(at, '}') + 1);
    return true;
}

static uint64_t address_number(const char *text, long *ret_bits)
{
    uint64_t number = 0;
    char *end = NULL;
    for (int i = 0; i < 4; i++, text = end + 1) {
        number = number * 256 + strtoul(text, &end, 10);
    }
    *ret_bits = *end == '/' ? strtol(end + 1, NULL, 10) : 32;
    return number;
}

/* Without the Not of the operator. */
static bool compares(const char *name, const char *value, const char *operand)
{
    if (strstr(name, "Numeric") != NULL) {
        long difference = strtol(value, NULL, 10) - strtol(operand, NULL, 10);
        return strstr(name, difference == 0 ? "Equals" : (difference < 0 ? "Less" : "Greater")) !=
               NULL;
    }
    if (strstr(name, "IpAddress") != NULL) {
        long bits = 0;
        uint64_t address = address_number(value, &bits);
        uint64_t range = address_number(operand, &bits);
        return address >> (32 - bits) == range >> (32 - bits);
    }
    if (strstr(name, "Like") != NULL) {
        return fnmatch(operand, value, 0) == 0;
    }
    return strstr(name, "IgnoreCase") != NULL ? strcasecmp(value, operand) == 0
                                              : is(value, operand);
}

static bool is_listed(const struct list *list, const char *name, const char *value,
                      const struct ask *ask)
{
    bool found = false;
    for (size_t i = 0; i < 2 && list->items[i] != NULL; i++) {
        char operand[64];
        found |= expand(list->items[i], ask, operand) && compares(name, value, operand);
    }
    return found;
}

static bool passes(const struct test *test, const struct ask *ask)
{
    const char *const context[][3] = {
        {"aws:Referer", ask->referer},
        {"aws:username", ask->user},
        {"aws:SourceIp", ask->address},
        {"aws:SecureTransport", ask->is_secure ? "true" : "false"},
        {"s3:prefix", ask->prefix},
        {"s3:max-keys", ask->max_keys},
        {"s3:VersionId", ask->version},
        {"s3:ExistingObjectTag/colour", ask->colour},
        {"s3:RequestObjectTagKeys", ask->tag_keys[0], ask->tag_keys[1]},
    };
    size_t count = 0;
    size_t matches = 0;
    for (size_t row = 0; row < COUNT(context); row++) {
        for (size_t i = 1; i < 3 && is(context[row][0], test->key) && context[row][i] != NULL;
             i++) {
            count++;
            matches += is_listed(&test->values, test->name, context[row][i], ask);
        }
    }
    bool is_negated = strstr(test->name, "Not") != NULL;
    size_t passing = is_negated ? count - matches : matches;
    if (is(test->name, "Null")) {
        return (count == 0) == is(test->values.items[0], "true");
    }
    if (test->set[0] != '\0') {
        return is(test->set, "ForAnyValue:") ? passing > 0 : passing == count;
    }
    return (count == 0 && test->if_exists) || (matches > 0) != is_negated;
}

static bool is_principal(const char *text, const struct ask *ask)
{
    if (text == NULL || is(text, "*") || ask->user == NULL) {
        return is(text, "*");
    }
    return strstr(text, ask->user) != NULL || strstr(text, ask->uid) != NULL;
}

static bool applies(const struct rule *rule, const struct ask *ask, bool has_principal)
{
    char action[64];
    char resource[64];
    snprintf(action, sizeof(action), "%s%s", ask->action, ask->version != NULL ? "Version" : "");
    snprintf(resource, sizeof(resource), "arn:aws:s3:::b%s%s", ask->key != NULL ? "/" : "",
             ask->key != NULL ? ask->key : "");
    bool has_action = false;
    bool has_user = false;
    for (size_t i = 0; i < 2; i++) {
        const char *pattern = rule->actions.items[i];
        has_action |= pattern != NULL && fnmatch(pattern, action, FNM_CASEFOLD) == 0;
        /* Unlike at AWS, a Deny of the plain action covers versions. */
        has_action |= pattern != NULL && rule->denies && !rule->actions.is_not &&
                      fnmatch(pattern, ask->action, FNM_CASEFOLD) == 0;
        has_user |= is_principal(rule->principals.items[i], ask);
    }
    bool result = has_action != rule->actions.is_not &&
                  (!has_principal || has_user != rule->principals.is_not) &&
                  is_listed(&rule->resources, "Like", resource, ask) != rule->resources.is_not;
    for (size_t i = 0; i < rule->test_count; i++) {
        result &= passes(&rule->tests[i], ask);
    }
    return result;
}

static bool says(const struct document *document, bool denies, const struct ask *ask,
                 bool has_principal)
{
    bool result = false;
    for (size_t i = 0; i < document->count; i++) {
        const struct rule *rule = &document->rules[i];
        result |= rule->denies == denies && applies(rule, ask, has_principal);
    }
    return result;
}

static bool fixes_callers(const struct test *test)
{
    const char *too_wide = is(test->key, "aws:SourceIp") ? "/0" : "$";
    bool result = (is(test->key, "aws:SourceIp") || is(test->key, "aws:username")) &&
                  !is(test->name, "Null") && strstr(test->name, "Not") == NULL &&
                  !test->if_exists && !is(test->set, "ForAllValues:");
    for (size_t i = 0; i < 2 && test->values.items[i] != NULL; i++) {
        result &= strstr(test->values.items[i], too_wide) == NULL &&
                  (!is(test->name, "StringLike") || strpbrk(test->values.items[i], "*?") == NULL);
    }
    return result;
}

static bool is_public(const struct document *document)
{
    bool result = false;
    for (const struct rule *rule = document->rules; rule < document->rules + document->count;
         rule++) {
        bool is_open = !rule->denies &&
                       (is(rule->principals.items[0], "*") || is(rule->principals.items[1], "*"));
        for (size_t i = 0; i < rule->test_count; i++) {
            is_open &= !fixes_callers(&rule->tests[i]);
        }
        result |= is_open;
    }
    return result;
}

static bool acls_allow(const struct world *world, const struct ask *ask)
{
    if (world->ignores_acls || world->has_no_acls || is(ask->action, "s3:PutBucketPolicy")) {
        return false;
    }
    if (is(ask->action, "s3:PutObject") || is(ask->action, "s3:DeleteObject")) {
        return is(world->bucket_acl, "public-read-write") && ask->version == NULL;
    }
    const char *acl = ask->key != NULL ? world->object_acl : world->bucket_acl;
    return !is(acl, "private") && (ask->user != NULL || !is(acl, "authenticated-read"));
}

static bool model_allows(const struct world *world, const struct ask *ask)
{
    for (size_t i = 0; i < COUNT(world->identities) && ask->user != NULL; i++) {
        const struct document *identity = &world->identities[i];
        if (identity->count > 0 &&
            (says(identity, true, ask, false) || !says(identity, false, ask, false))) {
            return false;
        }
    }
    bool is_owner = is(ask->user, "ann");
    if (is_owner && is(ask->action, "s3:PutBucketPolicy")) {
        return true;
    }
    if (says(&world->bucket, true, ask, true)) {
        return false;
    }
    return is_owner || acls_allow(world, ask) ||
           (says(&world->bucket, false, ask, true) &&
            !(world->restricts_policy && is_public(&world->bucket)));
}

/* ---- the gateway ---- */

static void write_list(FILE *out, const char *before, const struct list *list, const char *after)
{
    if (list->items[1] == NULL) {
        fprintf(out, "%s\"%s\"%s", before, list->items[0], after);
    } else {
        fprintf(out, "%s[\"%s\",\"%s\"]%s", before, list->items[0], list->items[1], after);
    }
}

static struct iam_policy *parse(const struct document *document, bool has_principal)
{
    if (document->count == 0) {
        return NULL;
    }
    char json[4096];
    FILE *out = fmemopen(json, sizeof(json), "w");
    assert_non_null(out);
    fputs("{\"Version\":\"2012-10-17\",\"Statement\":[", out);
    for (size_t i = 0; i < document->count; i++) {
        const struct rule *rule = &document->rules[i];
        fprintf(out, "%s{\"Effect\":\"%s\",", i > 0 ? "," : "", rule->denies ? "Deny" : "Allow");
        if (has_principal) {
            fputs(rule->principals.is_not ? "\"Not" : "\"", out);
            write_list(out, "Principal\":{\"AWS\":", &rule->principals, "},");
        }
        write_list(out, rule->actions.is_not ? "\"NotAction\":" : "\"Action\":", &rule->actions,
                   ",");
        write_list(out,
                   rule->resources.is_not ? "\"NotResource\":" : "\"Resource\":", &rule->resources,
                   ",\"Condition\":{");
        for (const struct test *test = rule->tests; test < rule->tests + rule->test_count; test++) {
            fprintf(out, "%s\"%s%s%s\":{\"%s\":", test > rule->tests ? "," : "", test->set,
                    test->name, test->if_exists ? "IfExists" : "", test->key);
            write_list(out, "", &test->values, "}");
        }
        fputs("}}", out);
    }
    fputs("]}", out);
    assert_int_equal(fclose(out), 0);
    struct iam_policy *policy = NULL;
    char message[IAM_MESSAGE_BYTES];
    if ((has_principal ? iam_parse_bucket(json, strlen(json), NULL, NULL, &policy, message)
                       : iam_parse_identity(json, strlen(json), &policy, message)) != GFS_OK) {
        fail_msg("%s: %s", json, message);
    }
    return policy;
}

static void add_field(struct fields *fields, const char *name, const char *value)
{
    assert_true(value == NULL || fields_add(fields, name, value));
}

static void fill_request(struct request *request, const struct ask *ask,
                         struct iam_policy *const identities[2])
{
    request->method = "GET";
    request->client_address = ask->address;
    request->is_secure = ask->is_secure;
    if (ask->user != NULL) {
        request->principal.user = request->principal.access_key = ask->user;
        request->principal.caller.uid = (uint32_t)strtoul(ask->uid, NULL, 10);
        request->principal.policies[0] = identities[0];
        request->principal.policies[1] = identities[1];
    }
    while (!is(iam_action_name(request->action), ask->action)) {
        request->action++;
    }
    add_field(&request->headers, "referer", ask->referer);
    add_field(&request->query, "prefix", ask->prefix);
    add_field(&request->query, "max-keys", ask->max_keys);
    if (ask->tag_keys[0] != NULL) {
        add_field(&request->headers, "x-amz-tagging",
                  request_printf(request, "%s&%s", ask->tag_keys[0],
                                 ask->tag_keys[1] != NULL ? ask->tag_keys[1] : ""));
    }
}

/* It also checks that the verdict before the object is known agrees with the final one. */
static bool gateway_allows(const struct bucket *bucket, const struct s3_acl *object_acl,
                           struct iam_policy *const identities[2], const struct ask *ask)
{
    static struct gateway gateway;
    struct request request;
    request_init(&request, &gateway);
    fill_request(&request, ask, identities);
    struct access_query query = {.action = request.action,
                                 .bucket = bucket,
                                 .key = ask->key,
                                 .version = ask->version};
    const struct access_verdict early = access_decide(&request, &query);
    struct fields tags = {.count = 0};
    add_field(&tags, "colour", ask->colour);
    const struct gfs_inode_attr attr = {.uid = OWNER_UID, .mode = 0644};
    const struct access_object object = {.attr = &attr, .tags = &tags, .acl = object_acl};
    query.object = access_depends_on_object(query.action) ? &object : NULL;
    uint32_t roles = access_decide(&request, &query).roles;
    assert_int_equal(early.roles & ~roles, 0);
    assert_int_equal(roles & ~early.possible_roles, 0);
    request_release(&request);
    return roles != 0;
}

/* Returns the number of requests that were allowed. */
static unsigned run_seed(unsigned long seed)
{
    random_state = seed * 0x9e3779b97f4a7c15ULL;
    const struct world world = random_world();
    struct iam_policy *identities[] = {parse(&world.identities[0], false),
                                       parse(&world.identities[1], false)};
    struct bucket bucket = {.name = "b",
                            .uid = OWNER_UID,
                            .mode = 0700,
                            .versioning = BUCKET_VERSIONED};
    bucket.access.policy = parse(&world.bucket, true);
    bucket.access.ownership = world.has_no_acls ? BUCKET_OWNER_ENFORCED : BUCKET_OBJECT_WRITER;
    bucket.access.block = (world.ignores_acls ? BUCKET_IGNORE_ACLS : 0U) |
                          (world.restricts_policy ? BUCKET_IGNORE_POLICY : 0U);
    struct s3_acl object_acl;
    assert_true(acl_init_canned(&bucket.access.acl, world.bucket_acl, OWNER_UID, OWNER_UID));
    assert_true(acl_init_canned(&object_acl, world.object_acl, OWNER_UID, OWNER_UID));
    unsigned allowed = 0;
    for (unsigned i = 0; i < REQUESTS; i++) {
        const struct ask ask = random_ask();
        bool expected = model_allows(&world, &ask);
        if (gateway_allows(&bucket, &object_acl, identities, &ask) != expected) {
            fail_msg("GFS_SEED=%lu: request %u, %s, should be %s", seed, i, ask.action,
                     expected ? "allowed" : "denied");
        }
        allowed += expected;
    }
    iam_policy_free(bucket.access.policy);
    iam_policy_free(identities[0]);
    iam_policy_free(identities[1]);
    return allowed;
}

static void the_gateway_decides_as_the_model_does(void **state)
{
    const char *only = getenv("GFS_SEED");
    if (only != NULL) {
        run_seed(strtoul(only, NULL, 10));
        return;
    }
    unsigned allowed = 0;
    for (unsigned long seed = 1; seed <= SEEDS; seed++) {
        allowed += run_seed(seed);
    }
    assert_in_range(allowed, SEEDS * REQUESTS / 5, SEEDS * REQUESTS * 4 / 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_gateway_decides_as_the_model_does)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
