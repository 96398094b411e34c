/* Bucket policies: what is granted, and what is refused instead of being ignored. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "client/s3/bucket/policy.h"

#define ALLOW       "'Effect':'Allow','Principal':'*',"
#define GET         "'Action':'s3:GetObject',"
#define OBJECTS     "'Resource':'arn:aws:s3:::b/*'"
#define BOTH        "'Resource':['arn:aws:s3:::b','arn:aws:s3:::b/*']"
#define ONE(fields) "{'Version':'2012-10-17','Statement':[{" fields "}]}"

/* Single quotes stand for double ones. */
static enum s3_err parse(const char *text, uint32_t *ret_grants)
{
    char json[512];
    snprintf(json, sizeof(json), "%s", text);
    for (char *at = json; (at = strchr(at, '\'')) != NULL;) {
        *at = '"';
    }
    const char *reason = NULL;
    enum s3_err err = policy_parse(json, "b", ret_grants, &reason);
    assert_int_equal(reason == NULL, err == S3_OK);
    return err;
}

static void an_action_is_granted_on_its_own_kind_of_resource(void **state)
{
    static const struct {
        const char *json;
        uint32_t grants;
    } cases[] = {
        {ONE(ALLOW GET OBJECTS), POLICY_GET},
        {ONE(ALLOW GET "'Resource':'arn:aws:s3:::*/*'"), POLICY_GET},
        {ONE("'Sid':'[{','Effect':'Allow','Principal':{'AWS':['*']}," GET BOTH), POLICY_GET},
        {ONE(ALLOW "'Action':['s3:listbucket','s3:GetObject']," OBJECTS), POLICY_GET},
        {ONE(ALLOW GET OBJECTS "},{" ALLOW "'Action':'s3:ListBucket'," BOTH),
         POLICY_GET | POLICY_LIST},
        {"{'Statement':{" ALLOW "'Action':'s3:GetBucketLocation'," BOTH "}}", POLICY_LOCATION},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        uint32_t grants = 0;
        assert_int_equal(parse(cases[i].json, &grants), S3_OK);
        assert_int_equal(grants, cases[i].grants);
    }
}

static void expect_all(const char *const *texts, enum s3_err err)
{
    for (; *texts != NULL; texts++) {
        uint32_t grants = 0;
        if (parse(*texts, &grants) != err || grants != 0) {
            fail_msg("%s", *texts);
        }
    }
}

static void a_restriction_is_never_ignored(void **state)
{
    static const char *const texts[] = {
        ONE(ALLOW GET OBJECTS ",'Condition':{}"),
        ONE(ALLOW GET OBJECTS ",'Effect':'Deny'"),
        ONE(ALLOW GET OBJECTS "},{'Effect':'Deny','Principal':'*'," GET OBJECTS),
        ONE(ALLOW GET "'Resource':'arn:aws:s3:::b/public/*'"),
        ONE(ALLOW "'Action':'s3:*'," OBJECTS),
        ONE(ALLOW "'NotAction':'s3:GetObject'," OBJECTS),
        ONE("'Effect':'Allow','Principal':{'AWS':'1000'}," GET OBJECTS),
        ONE("'Effect':'Allow','Principal':{'Service':'*'}," GET OBJECTS),
        NULL,
    };
    expect_all(texts, S3_ERR_NOT_IMPLEMENTED);
}

static void other_text_is_malformed(void **state)
{
    static const char *const texts[] = {
        "",
        "[1]",
        "'\\",
        "{'Statement':[]}",
        "{'Statement':[1,[2]]}",
        "{'Statement':[[[[[[[[[[[[1]]]]]]]]]]]]}",
        ONE(ALLOW GET OBJECTS) "x",
        ONE(ALLOW OBJECTS),
        ONE("'Effect':'Allow','NotPrincipal':'*'," GET OBJECTS),
        ONE(ALLOW "'Action':[1]," OBJECTS),
        ONE(ALLOW GET "'Resource':'arn:aws:s3:::b'"),
        ONE(ALLOW GET "'Resource':'arn:aws:s3:::b2/*'"),
        ONE(ALLOW GET "'Resource':'arn:aws:s3:::b/*\\u0000.txt'"),
        NULL,
    };
    expect_all(texts, S3_ERR_MALFORMED_POLICY);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_action_is_granted_on_its_own_kind_of_resource),
        cmocka_unit_test(a_restriction_is_never_ignored),
        cmocka_unit_test(other_text_is_malformed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
