/* Sessions that are resumed: the certificate in them is judged each time. */
#include <poll.h>
#include <sys/socket.h>

#include "auth_fixture.h"

static struct auth *server;
static char detail[AUTH_DETAIL_BYTES];

enum outcome { FULL, RESUMED, REFUSED, RESUMED_AND_REFUSED };

/* One connection, on which the server says a word. */
static enum outcome meet(struct auth *client)
{
    struct auth_subject subject;
    struct auth_tls *tls[2];
    bool done[2] = {false, false};
    struct iovec word = {&(char){'x'}, 1};
    int ends[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    assert_int_equal(auth_tls_new(client, ends[0], true, &tls[0]), GFS_OK);
    assert_int_equal(auth_tls_new(server, ends[1], false, &tls[1]), GFS_OK);
    for (int side = 0; !done[1]; side = !side)
        assert_int_equal(auth_tls_shake(tls[side], &done[side], detail), GFS_OK);
    assert_int_equal(auth_tls_check(tls[0], &subject, detail), GFS_OK);
    bool is_refused = auth_tls_check(tls[1], &subject, detail) != GFS_OK;
    bool is_resumed = auth_tls_is_resumed(tls[1]);
    assert_true(is_refused || strcmp(subject.name, "ann") == 0);
    assert_int_equal(auth_tls_write(tls[1], &word, 1), 1);
    assert_int_equal(auth_tls_read(tls[0], &word, 1), 1);
    for (int side = 0; side < 2; side++) {
        auth_tls_free(tls[side]);
        close(ends[side]);
    }
    return is_refused ? (is_resumed ? RESUMED_AND_REFUSED : REFUSED)
                      : (is_resumed ? RESUMED : FULL);
}

static int begin(void **state)
{
    authority_begin();
    server = load(issue(AUTH_ROLE_MASTER, "node", ""));
    return 0;
}

static int end(void **state)
{
    auth_free(server);
    authority_end();
    return 0;
}

static void sessions_are_resumed_until_their_user_is_revoked(void **state)
{
    struct auth *ann = load(issue(AUTH_ROLE_USER, "ann", ""));
    size_t count;

    assert_int_equal(meet(ann), FULL);
    assert_int_equal(meet(ann), RESUMED);
    assert_int_equal(meet(ann), RESUMED);
    assert_false(auth_file_has_changed(server));
    assert_int_equal(auth_revoke(authority_dir, "ann", &count, detail), GFS_OK);
    assert_true(auth_file_has_changed(server));
    assert_int_equal(auth_reload(server, detail), GFS_OK);
    assert_int_equal(meet(ann), REFUSED);
    assert_int_equal(meet(ann), REFUSED); /* no session is kept for her */
    assert_non_null(strstr(detail, "revoked"));
    auth_free(ann);
}

static void a_session_ends_with_its_certificate_and_a_new_file_is_taken(void **state)
{
    struct auth *ann = load(issue_for(AUTH_ROLE_USER, "ann", "", -HOUR_S, 3));

    auth_follow_file(ann);
    assert_int_equal(meet(ann), FULL);
    while (time(NULL) <= auth_until_s(ann))
        poll(NULL, 0, 20);
    assert_int_equal(meet(ann), RESUMED_AND_REFUSED);
    assert_non_null(strstr(detail, "expired"));
    issue(AUTH_ROLE_USER, "ann", "");
    assert_int_equal(meet(ann), FULL);
    auth_free(ann);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(sessions_are_resumed_until_their_user_is_revoked, begin,
                                        end),
        cmocka_unit_test_setup_teardown(a_session_ends_with_its_certificate_and_a_new_file_is_taken,
                                        begin, end),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
