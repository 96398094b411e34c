/* auth: the authority, and which credentials count. What peers make of them: test_rpc_secure.c. */
#include <sys/stat.h>

#include "auth_fixture.h"

static char detail[AUTH_DETAIL_BYTES];

static int begin(void **state)
{
    authority_begin();
    detail[0] = '\0';
    return 0;
}

static int end(void **state)
{
    authority_end();
    return 0;
}

static void refuses(const char *path, enum gfs_err err, const char *why)
{
    struct auth *auth = NULL;

    assert_int_equal(auth_new(path, &auth, detail), err);
    assert_null(auth);
    if (!strstr(detail, why))
        fail_msg("\"%s\" is not in: %s", why, detail);
    assert_null(strchr(detail, '\n'));
}

static void a_credential_says_whose_it_is(void **state)
{
    const char *path = issue(AUTH_ROLE_USER, "ann", "admin,films");
    struct auth *auth = load(path);
    struct auth_subject subject;
    struct stat st;

    auth_get_subject(auth, &subject);
    assert_int_equal(subject.role, AUTH_ROLE_USER);
    assert_string_equal(subject.name, "ann");
    assert_string_equal(subject.cluster, "films");
    assert_string_equal(subject.groups, "admin,films");
    assert_true(auth_is_in_group(&subject, "admin"));
    assert_true(auth_is_in_group(&subject, "films"));
    assert_false(auth_is_in_group(&subject, "film"));
    assert_false(auth_is_in_group(&subject, "admin,films"));
    assert_in_range(auth_until_s(auth), time(NULL) + DAY_S - 60, time(NULL) + DAY_S);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    auth_free(auth);
}

static void the_authority_keeps_its_key_to_itself(void **state)
{
    char path[128];
    struct stat st;

    assert_int_equal(stat(authority_dir, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0700);
    snprintf(path, sizeof(path), "%s/authority.pem", authority_dir);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    assert_int_equal(auth_authority_make(authority_dir, "films", detail), GFS_ERR_EXISTS);
    refuses(path, GFS_ERR_CREDENTIAL, "does not identify its owner");
}

static void a_file_that_others_may_read_is_refused(void **state)
{
    const char *path = issue(AUTH_ROLE_USER, "ann", "");

    for (mode_t more = 040; more; more >>= 3) {
        assert_int_equal(chmod(path, 0600 | more), 0);
        refuses(path, GFS_ERR_CREDENTIAL, "chmod 600");
    }
}

static void one_that_does_not_count_now_is_refused(void **state)
{
    refuses(issue_for(AUTH_ROLE_USER, "old", "", -2 * DAY_S, -HOUR_S), GFS_ERR_CREDENTIAL,
            "user old expired at");
    refuses(issue_for(AUTH_ROLE_USER, "new", "", DAY_S, 2 * DAY_S), GFS_ERR_CREDENTIAL,
            "is a clock wrong?");
}

static void put(const char *path, const char *text)
{
    FILE *file = fopen(path, "w");

    assert_non_null(file);
    fputs(text, file);
    fclose(file);
}

static void what_is_no_credential_is_refused(void **state)
{
    char path[128], both[256];

    snprintf(path, sizeof(path), "%s/x", authority_dir);
    refuses(path, GFS_ERR_LOCAL, "No such file");
    refuses(authority_dir, GFS_ERR_CREDENTIAL, "not a file");
    put(path, "");
    assert_int_equal(chmod(path, 0600), 0);
    refuses(path, GFS_ERR_CREDENTIAL, "no private key and certificate");
    put(path, "-----BEGIN CERTIFICATE-----\nnonsense\n-----END CERTIFICATE-----\n");
    refuses(path, GFS_ERR_CREDENTIAL, "not a credential");
    issue(AUTH_ROLE_USER, "ann", "");
    issue(AUTH_ROLE_USER, "bob", "");
    snprintf(both, sizeof(both),
             "cd %s && (sed '/END PRIVATE/q' ann.cred; sed '1,/END PRIVATE/d' bob.cred) >x",
             authority_dir);
    assert_int_equal(system(both), 0);
    refuses(path, GFS_ERR_CREDENTIAL, "does not match its certificate");
}

static void names_that_would_be_misread_are_not_issued(void **state)
{
    static const struct {
        enum auth_role role;
        const char *name, *groups;
    } bad[] = {
        {AUTH_ROLE_USER, "", ""},           {AUTH_ROLE_USER, "a/b", ""},
        {AUTH_ROLE_USER, "..", ""},         {AUTH_ROLE_USER, "a b", ""},
        {AUTH_ROLE_USER, "a\nb", ""},       {AUTH_ROLE_USER, "master-a", ""},
        {AUTH_ROLE_USER, "ann", "a,,b"},    {AUTH_ROLE_USER, "ann", "a,"},
        {AUTH_ROLE_USER, "ann", "a b"},     {AUTH_ROLE_MASTER, "../a", ""},
        {AUTH_ROLE_CHUNKSERVER, "a,b", ""},
    };
    char path[AUTH_PATH_BYTES];

    for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++) {
        struct auth_subject subject = {.role = bad[i].role};

        strcpy(subject.name, bad[i].name);
        strcpy(subject.groups, bad[i].groups);
        assert_int_not_equal(auth_issue(authority_dir, &subject, 0, time(NULL), path, detail),
                             GFS_OK);
    }
}

static void the_list_has_what_was_issued(void **state)
{
    struct auth_issued *list;
    size_t count, revoked;

    issue(AUTH_ROLE_MASTER, "node1", "");
    issue(AUTH_ROLE_USER, "ann", "admin");
    issue(AUTH_ROLE_USER, "ann", "admin,films");
    assert_int_equal(auth_revoke(authority_dir, "ann", &revoked, detail), GFS_OK);
    assert_int_equal(revoked, 2);
    assert_int_equal(auth_revoke(authority_dir, "ann", &revoked, detail), GFS_ERR_NOT_FOUND);
    assert_int_equal(auth_list(authority_dir, &list, &count, detail), GFS_OK);
    assert_int_equal(count, 3);
    assert_string_equal(list[0].subject.name, "node1");
    assert_int_equal(list[0].subject.role, AUTH_ROLE_MASTER);
    assert_int_equal(list[0].revoked_s, 0);
    assert_string_equal(list[2].subject.groups, "admin,films");
    assert_string_equal(list[2].subject.cluster, "films");
    assert_int_not_equal(list[1].revoked_s, 0);
    assert_string_not_equal(list[1].serial, list[2].serial);
    free(list);
}

/* Its own file tells a daemon what was revoked; that of a user who comes back is not touched by the
 * next revocation. */
static void a_revoked_one_is_refused_by_its_own_file(void **state)
{
    char kept[128], command[512];
    size_t count;

    issue(AUTH_ROLE_USER, "ann", "");
    issue(AUTH_ROLE_USER, "bob", "");
    snprintf(kept, sizeof(kept), "%s/kept", authority_dir);
    snprintf(command, sizeof(command), "cd %s && cp -p ann.cred kept", authority_dir);
    assert_int_equal(system(command), 0);
    assert_int_equal(auth_revoke(authority_dir, "ann", &count, detail), GFS_OK);
    auth_free(load(kept)); /* it does not know */
    snprintf(command, sizeof(command),
             "cd %s && sed -i '/BEGIN X509/,$d' kept && sed -n '/BEGIN X509/,$p' bob.cred >>kept",
             authority_dir);
    assert_int_equal(system(command), 0);
    refuses(kept, GFS_ERR_CREDENTIAL, "was revoked");
    issue(AUTH_ROLE_USER, "ann", "");
    assert_int_equal(auth_revoke(authority_dir, "bob", &count, detail), GFS_OK);
    snprintf(kept, sizeof(kept), "%s/ann.cred", authority_dir);
    auth_free(load(kept));
}

static void a_reload_takes_the_new_file_or_leaves_all(void **state)
{
    const char *path = issue_for(AUTH_ROLE_MASTER, "node1", "", -HOUR_S, HOUR_S);
    struct auth *auth = load(path);
    int64_t before_s = auth_until_s(auth);

    issue(AUTH_ROLE_MASTER, "node1", "");
    assert_int_equal(auth_until_s(auth), before_s);
    assert_int_equal(auth_reload(auth, detail), GFS_OK);
    assert_true(auth_until_s(auth) > before_s);
    before_s = auth_until_s(auth);
    put(path, "nonsense");
    assert_int_equal(auth_reload(auth, detail), GFS_ERR_CREDENTIAL);
    assert_int_equal(auth_until_s(auth), before_s);
    auth_free(auth);
}

static void another_role_needs_a_restart(void **state)
{
    char master[AUTH_PATH_BYTES];
    struct auth *auth;

    strcpy(master, issue(AUTH_ROLE_MASTER, "node1", ""));
    auth = load(master);
    assert_int_equal(rename(issue(AUTH_ROLE_CHUNKSERVER, "node1", ""), master), 0);
    assert_int_equal(auth_reload(auth, detail), GFS_ERR_CREDENTIAL);
    assert_non_null(strstr(detail, "restart"));
    auth_free(auth);
}

#define AUTH_TEST(fn) cmocka_unit_test_setup_teardown(fn, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        AUTH_TEST(a_credential_says_whose_it_is),
        AUTH_TEST(the_authority_keeps_its_key_to_itself),
        AUTH_TEST(a_file_that_others_may_read_is_refused),
        AUTH_TEST(one_that_does_not_count_now_is_refused),
        AUTH_TEST(what_is_no_credential_is_refused),
        AUTH_TEST(names_that_would_be_misread_are_not_issued),
        AUTH_TEST(the_list_has_what_was_issued),
        AUTH_TEST(a_revoked_one_is_refused_by_its_own_file),
        AUTH_TEST(a_reload_takes_the_new_file_or_leaves_all),
        AUTH_TEST(another_role_needs_a_restart),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
