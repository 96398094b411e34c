/* No TLS key protects more than a limited number of records, and an update loses no byte. */
#include <errno.h>
#include <sys/socket.h>

#include "auth_fixture.h"
#include "common/auth/auth_int.h"

#define LIMIT       50u
#define NEVER       UINT64_MAX /* as a release without key updates */
#define TURNS       4000u
#define PIECE_BYTES 40000u
#define SLACK       30u /* records that are on their way when an update is due */

struct end {
    struct auth *auth;
    struct auth_tls *tls;
    int fd;
    uint64_t sent_bytes, received_bytes;
};

static struct end ends[2];
static unsigned seed;

static int begin(void **state)
{
    char detail[AUTH_DETAIL_BYTES];
    bool done[2] = {false, false};
    int fds[2];

    seed = 1;
    authority_begin();
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    for (int side = 0; side < 2; side++) {
        const char *path =
            issue(side ? AUTH_ROLE_MASTER : AUTH_ROLE_USER, side ? "node" : "ann", "");

        ends[side] = (struct end){.auth = load(path), .fd = fds[side]};
        assert_int_equal(auth_tls_new(ends[side].auth, fds[side], !side, &ends[side].tls), GFS_OK);
    }
    for (int side = 0; !done[1]; side = !side) {
        assert_int_equal(auth_tls_shake(ends[side].tls, &done[side], detail), GFS_OK);
    }
    return 0;
}

static int end(void **state)
{
    for (int side = 0; side < 2; side++) {
        auth_tls_free(ends[side].tls);
        auth_free(ends[side].auth);
        close(ends[side].fd);
    }
    authority_end();
    return 0;
}

static void send_some(struct end *from, size_t bytes)
{
    static uint8_t data[PIECE_BYTES];

    for (size_t i = 0; i < bytes; i++) {
        data[i] = (uint8_t)((from->sent_bytes + i) % 251);
    }
    ssize_t put = auth_tls_write(from->tls, &(struct iovec){data, bytes}, 1);
    assert_true(put >= 0 || errno == EAGAIN);
    from->sent_bytes += put > 0 ? (size_t)put : 0;
}

static void receive_some(struct end *to, size_t bytes)
{
    static uint8_t data[PIECE_BYTES];
    ssize_t got = auth_tls_read(to->tls, &(struct iovec){data, bytes}, 1);
    bool is_right = true;

    assert_true(got > 0 || (got < 0 && errno == EAGAIN));
    for (ssize_t i = 0; i < got; i++) {
        is_right = is_right && data[i] == to->received_bytes++ % 251;
    }
    assert_true(is_right);
}

/* The client sends much and the server little. Reads end anywhere within records. */
static void exchange(uint64_t client_limit, uint64_t server_limit)
{
    auth_tls_key_use(ends[0].tls)->limit = client_limit;
    auth_tls_key_use(ends[1].tls)->limit = server_limit;
    for (unsigned turn = 0; turn < TURNS; turn++) {
        for (int side = 0; side < 2; side++) {
            size_t bytes = 1 + (size_t)rand_r(&seed) % (side ? 100 : PIECE_BYTES / 4);

            if (side == 0 || turn % 4 == 0) {
                send_some(&ends[side], bytes);
            }
            receive_some(&ends[!side], 1 + (size_t)rand_r(&seed) % PIECE_BYTES);
            assert_in_range(auth_tls_key_use(ends[side].tls)->sent, 0, 2 * LIMIT + SLACK);
        }
    }
    for (int side = 0; side < 2; side++) {
        assert_true(ends[side].sent_bytes > TURNS);
        while (ends[!side].received_bytes < ends[side].sent_bytes) {
            send_some(&ends[side], 0);
            receive_some(&ends[!side], PIECE_BYTES);
        }
    }
}

static void both_ends_update_their_keys(void **state)
{
    exchange(LIMIT, LIMIT);
}

static void an_older_client_is_asked_to(void **state)
{
    exchange(NEVER, LIMIT);
}

static void an_older_server_is_asked_to(void **state)
{
    exchange(LIMIT, NEVER);
}

static void records_are_counted_against_a_safe_limit(void **state)
{
    const struct auth_key_use *client = auth_tls_key_use(ends[0].tls);
    const struct auth_key_use *server = auth_tls_key_use(ends[1].tls);
    uint64_t sent = client->sent;
    uint64_t received = server->received;

    send_some(&ends[0], PIECE_BYTES);
    receive_some(&ends[1], PIECE_BYTES);
    assert_int_equal(client->sent - sent, 3);
    assert_int_equal(server->received - received, 3);
    assert_in_range(2 * client->limit, 1, (1u << 24) / 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(both_ends_update_their_keys, begin, end),
        cmocka_unit_test_setup_teardown(an_older_client_is_asked_to, begin, end),
        cmocka_unit_test_setup_teardown(an_older_server_is_asked_to, begin, end),
        cmocka_unit_test_setup_teardown(records_are_counted_against_a_safe_limit, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
