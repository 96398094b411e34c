/* rpc with credentials: what goes through TLS, who is refused, and who may send which request. */
#include <arpa/inet.h>
#include <errno.h>
#include <sys/socket.h>

#include "auth_fixture.h"
#include "common/rpc/rpc_table.h"
#include "master.pb-c.h"
#include "rpc_rig.h"

#define CALLS 48

static struct auth *server_auth, *client_auth;

static int begin_test(void **state)
{
    authority_begin();
    return setup(state);
}

static int end_test(void **state)
{
    int failed = teardown(state);

    auth_free(server_auth);
    auth_free(client_auth);
    server_auth = client_auth = NULL;
    authority_end();
    return failed;
}

static void serve_as(enum gfs_role role, struct auth *auth, const struct rpc_limits *limits,
                     void (*handler)(void *arg, struct rpc_request *request))
{
    const struct rpc_identity identity = {.role = role, .cluster_id = {1}, .auth = auth};
    const struct rpc_events events = {.on_request = handler, .on_close = on_close};

    assert_int_equal(rpc_server_new("127.0.0.1:0", t.loops, 2, &identity, limits, &events,
                                    &t.server),
                     GFS_OK);
}

static void call_as(enum gfs_role role, struct auth *auth)
{
    const struct rpc_identity identity = {.role = role,
                                          .cluster_id = {1},
                                          .user = "nobody",
                                          .auth = auth};

    start_client(&identity, NULL);
}

/* ---- data ------------------------------------------------------------------------------------ */

static void begin_pair(const struct rpc_limits *limits)
{
    if (!server_auth)
        server_auth = load(issue(AUTH_ROLE_CHUNKSERVER, "node1", ""));
    client_auth = load(issue(AUTH_ROLE_USER, "ann", ""));
    serve_as(GFS_ROLE_CHUNKSERVER, server_auth, limits, on_request);
    call_as(GFS_ROLE_CLIENT, client_auth);
}

static void replies_land_in_their_place(void **state)
{
    uint8_t *dest = malloc(LARGE);
    struct rpc_call_args args;
    struct result result;
    Gfs__ReadRequest msg;

    begin_pair(NULL);
    for (uint32_t length = 1; length <= LARGE; length = length * 7 + 1) {
        args = read_args(&msg, length);
        memset(dest, 0, LARGE);
        args.dest = dest;
        args.dest_bytes = length;
        assert_int_equal(call(&result, &args), GFS_OK);
        assert_int_equal(result.payload_bytes, length);
        assert_false(result.had_payload);
        assert_memory_equal(dest, t.pattern, length);
    }
    free(dest);
}

/* More than the server takes at once: it stops reading while TLS holds what came already, which no
 * event of the socket tells of. */
static void much_at_once_comes_through_both_ways(void **state)
{
    const struct rpc_limits limits = {.request_bytes = 1 << 20, .reply_bytes = 1 << 20};
    static const Gfs__PushRequest push = GFS__PUSH_REQUEST__INIT;
    struct result pushed[CALLS], read[CALLS];
    Gfs__ReadRequest msgs[CALLS];

    begin_pair(&limits);
    for (uint32_t i = 0; i < CALLS; i++) {
        uint32_t length = 1u << (i % 22);
        struct rpc_piece pieces[2] = {{t.pattern, length / 2},
                                      {t.pattern + length / 2, length - length / 2}};
        struct rpc_payload payload = {pieces, 2, on_released, NULL};
        struct rpc_call_args args = {.type = GFS_MSG_PUSH, .msg = &push.base, .payload = &payload};

        begin(&pushed[i], rpc_server_addr(t.server), &args);
        args = read_args(&msgs[i], length);
        begin(&read[i], rpc_server_addr(t.server), &args);
    }
    for (uint32_t i = 0; i < CALLS; i++) {
        assert_int_equal(finish(&pushed[i]), GFS_OK);
        assert_int_equal(finish(&read[i]), GFS_OK);
        assert_int_equal(read[i].payload_bytes, 1u << (i % 22));
        assert_true(read[i].payload_right);
    }
    assert_int_equal(atomic_load(&t.wrong_bytes), 0);
    WAIT_FOR(atomic_load(&t.released) == 2 * CALLS);
}

/* A server may have its connections go on in the clear. */
static void so_it_does_in_the_clear(void **state)
{
    server_auth = load(issue(AUTH_ROLE_CHUNKSERVER, "node1", ""));
    auth_leave_data_clear(server_auth);
    much_at_once_comes_through_both_ways(state);
}

static void a_master_calls_back_and_knows_who_asks(void **state)
{
    static const Gfs__HeartbeatRequest msg = GFS__HEARTBEAT_REQUEST__INIT;
    struct rpc_call_args args = {.type = GFS_MSG_HEARTBEAT, .msg = &msg.base};
    struct result result;

    server_auth = load(issue(AUTH_ROLE_MASTER, "node1", ""));
    client_auth = load(issue(AUTH_ROLE_CHUNKSERVER, "node2", ""));
    serve_as(GFS_ROLE_MASTER, server_auth, NULL, on_request);
    call_as(GFS_ROLE_CHUNKSERVER, client_auth);
    assert_int_equal(call(&result, &args), GFS_OK);
    assert_int_equal(atomic_load(&t.called_back), 1);
}

static void tell_user(void *arg, struct rpc_request *request)
{
    atomic_fetch_add(&t.served, 1);
    rpc_reply_error(request, GFS_ERR_NOT_FOUND, 0, rpc_conn_peer_user(request->conn));
}

static void a_user_is_who_his_certificate_says(void **state)
{
    static const Gfs__LookupRequest msg = GFS__LOOKUP_REQUEST__INIT;
    struct rpc_call_args args = {.type = GFS_MSG_LOOKUP, .msg = &msg.base};
    struct result result;

    server_auth = load(issue(AUTH_ROLE_MASTER, "node1", ""));
    client_auth = load(issue(AUTH_ROLE_USER, "ann", ""));
    serve_as(GFS_ROLE_MASTER, server_auth, NULL, tell_user);
    call_as(GFS_ROLE_CLIENT, client_auth);
    assert_int_equal(call(&result, &args), GFS_ERR_NOT_FOUND);
    assert_string_equal(result.detail, "ann");
}

/* ---- who is refused -------------------------------------------------------------------------- */

/* Asks a server, which must not come to see it. */
static void is_refused(enum gfs_err err, const char *why)
{
    static const Gfs__LookupRequest msg = GFS__LOOKUP_REQUEST__INIT;
    struct rpc_call_args args = {.type = GFS_MSG_LOOKUP, .msg = &msg.base, .timeout_ms = 10000};
    struct result result;

    assert_int_equal(call(&result, &args), err);
    if (!strstr(result.detail, why))
        fail_msg("\"%s\" is not in: %s", why, result.detail);
    assert_null(strchr(result.detail, '\n'));
    assert_int_equal(atomic_load(&t.served), 0);
}

static void nobody_without_a_credential(void **state)
{
    server_auth = load(issue(AUTH_ROLE_MASTER, "node1", ""));
    serve_as(GFS_ROLE_MASTER, server_auth, NULL, tell_user);
    call_as(GFS_ROLE_CLIENT, NULL);
    is_refused(GFS_ERR_CREDENTIAL, "authentication required");
}

static void a_server_without_one_is_told_apart(void **state)
{
    client_auth = load(issue(AUTH_ROLE_USER, "ann", ""));
    serve_as(GFS_ROLE_MASTER, NULL, NULL, tell_user);
    call_as(GFS_ROLE_CLIENT, client_auth);
    is_refused(GFS_ERR_CREDENTIAL, "runs without credentials");
}

static void nobody_of_another_authority(void **state)
{
    char ours[sizeof(authority_dir)];

    server_auth = load(issue(AUTH_ROLE_MASTER, "node1", ""));
    strcpy(ours, authority_dir);
    authority_begin();
    client_auth = load(issue(AUTH_ROLE_USER, "ann", "admin"));
    serve_as(GFS_ROLE_MASTER, server_auth, NULL, tell_user);
    call_as(GFS_ROLE_CLIENT, client_auth);
    /* Each refuses the other one; the client is the first to know. */
    is_refused(GFS_ERR_CREDENTIAL, "master node1 was not issued by this cluster's CA");
    authority_end();
    strcpy(authority_dir, ours);
}

static void nobody_whose_time_is_over(void **state)
{
    char detail[AUTH_DETAIL_BYTES];

    server_auth = load(issue(AUTH_ROLE_MASTER, "node1", ""));
    const char *path = issue_for(AUTH_ROLE_USER, "ann", "", -HOUR_S, 5);
    assert_true(auth_new(path, &client_auth, detail) == GFS_OK); /* an expired one is refused */
    serve_as(GFS_ROLE_MASTER, server_auth, NULL, tell_user);
    call_as(GFS_ROLE_CLIENT, client_auth);
    WAIT_FOR(time(NULL) > auth_until_s(client_auth));
    is_refused(GFS_ERR_CREDENTIAL, "user ann expired at");
}

static void nobody_who_was_revoked(void **state)
{
    char detail[AUTH_DETAIL_BYTES];
    size_t count;

    server_auth = load(issue(AUTH_ROLE_MASTER, "node1", ""));
    client_auth = load(issue(AUTH_ROLE_USER, "ann", ""));
    serve_as(GFS_ROLE_MASTER, server_auth, NULL, tell_user);
    call_as(GFS_ROLE_CLIENT, client_auth);
    assert_int_equal(auth_revoke(authority_dir, "ann", &count, detail), GFS_OK);
    assert_int_equal(auth_reload(server_auth, detail), GFS_OK);
    is_refused(GFS_ERR_CREDENTIAL, "user ann was revoked");
}

static void a_revoked_user_loses_the_connection_he_has(void **state)
{
    static const Gfs__LookupRequest msg = GFS__LOOKUP_REQUEST__INIT;
    struct rpc_call_args args = {.type = GFS_MSG_LOOKUP, .msg = &msg.base};
    char detail[AUTH_DETAIL_BYTES];
    struct result result;
    size_t count;

    server_auth = load(issue(AUTH_ROLE_MASTER, "node1", ""));
    client_auth = load(issue(AUTH_ROLE_USER, "ann", ""));
    serve_as(GFS_ROLE_MASTER, server_auth, NULL, tell_user);
    call_as(GFS_ROLE_CLIENT, client_auth);
    assert_int_equal(call(&result, &args), GFS_ERR_NOT_FOUND);
    assert_int_equal(auth_reload(server_auth, detail), GFS_OK);
    assert_int_equal(call(&result, &args), GFS_ERR_NOT_FOUND); /* nothing was revoked */
    assert_int_equal(atomic_load(&t.closes), 0);
    assert_int_equal(auth_revoke(authority_dir, "ann", &count, detail), GFS_OK);
    assert_int_equal(auth_reload(server_auth, detail), GFS_OK);
    assert_int_equal(call(&result, &args), GFS_ERR_CONN);
    assert_int_equal(call(&result, &args), GFS_ERR_CREDENTIAL);
    assert_int_equal(atomic_load(&t.served), 2);
}

static void revoke_the_server(void)
{
    char detail[AUTH_DETAIL_BYTES];
    size_t count;

    if (auth_revoke(authority_dir, "node1", &count, detail) || auth_reload(client_auth, detail))
        abort(); /* not always on the test's thread */
}

static void answer_when_revoked(void *arg, struct rpc_request *request)
{
    revoke_the_server();
    tell_user(arg, request);
}

static void ask_a_master(void (*handler)(void *arg, struct rpc_request *request))
{
    server_auth = load(issue(AUTH_ROLE_MASTER, "node1", ""));
    client_auth = load(issue(AUTH_ROLE_CHUNKSERVER, "node2", ""));
    serve_as(GFS_ROLE_MASTER, server_auth, NULL, handler);
    call_as(GFS_ROLE_CHUNKSERVER, client_auth);
}

static void heartbeat_ends(enum gfs_err err, const char *why)
{
    static const Gfs__HeartbeatRequest msg = GFS__HEARTBEAT_REQUEST__INIT;
    struct rpc_call_args args = {.type = GFS_MSG_HEARTBEAT, .msg = &msg.base, .timeout_ms = 10000};
    struct result result;

    assert_int_equal(call(&result, &args), err);
    assert_non_null(strstr(result.detail, why));
}

static void the_answer_of_a_revoked_server_is_not_taken(void **state)
{
    ask_a_master(answer_when_revoked);
    heartbeat_ends(GFS_ERR_CONN, "master node1 was revoked");
    WAIT_FOR(atomic_load(&t.closes) == 1);
}

static void a_revoked_server_is_sent_nothing_more(void **state)
{
    ask_a_master(tell_user);
    heartbeat_ends(GFS_ERR_NOT_FOUND, "");
    revoke_the_server();
    heartbeat_ends(GFS_ERR_CONN, "master node1 was revoked");
    WAIT_FOR(atomic_load(&t.closes) == 1);
    heartbeat_ends(GFS_ERR_CREDENTIAL, "master node1 was revoked");
    assert_int_equal(atomic_load(&t.served), 1);
}

static void no_user_as_a_chunkserver(void **state)
{
    server_auth = load(issue(AUTH_ROLE_MASTER, "node1", ""));
    client_auth = load(issue(AUTH_ROLE_USER, "ann", "admin"));
    serve_as(GFS_ROLE_MASTER, server_auth, NULL, tell_user);
    call_as(GFS_ROLE_CHUNKSERVER, client_auth);
    is_refused(GFS_ERR_CREDENTIAL, "user ann is not valid for a chunkserver");
}

static void no_user_as_a_master(void **state)
{
    server_auth = load(issue(AUTH_ROLE_USER, "eve", "admin"));
    client_auth = load(issue(AUTH_ROLE_USER, "ann", ""));
    serve_as(GFS_ROLE_MASTER, server_auth, NULL, tell_user);
    call_as(GFS_ROLE_CLIENT, client_auth);
    is_refused(GFS_ERR_CREDENTIAL, "user eve");
}

static void no_chunkserver_as_a_master(void **state)
{
    server_auth = load(issue(AUTH_ROLE_CHUNKSERVER, "node2", ""));
    client_auth = load(issue(AUTH_ROLE_USER, "ann", ""));
    serve_as(GFS_ROLE_MASTER, server_auth, NULL, tell_user);
    call_as(GFS_ROLE_CLIENT, client_auth);
    is_refused(GFS_ERR_CREDENTIAL, "chunkserver node2 is not valid for a master");
}

static void no_master_request_to_who_says_to_be_a_chunkserver(void **state)
{
    server_auth = load(issue(AUTH_ROLE_CHUNKSERVER, "node2", ""));
    client_auth = load(issue(AUTH_ROLE_USER, "ann", ""));
    serve_as(GFS_ROLE_CHUNKSERVER, server_auth, NULL, tell_user);
    call_as(GFS_ROLE_CLIENT, client_auth);
    is_refused(GFS_ERR_CREDENTIAL, "does not serve this request");
}

/* ---- rubbish --------------------------------------------------------------------------------- */

static int dial(void)
{
    struct timeval patience = {.tv_sec = WAIT_MAX_MS / 1000};
    struct sockaddr_in addr = {.sin_family = AF_INET};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    addr.sin_port = htons((uint16_t)atoi(strchr(rpc_server_addr(t.server), ':') + 1));
    addr.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
    assert_int_equal(connect(fd, (struct sockaddr *)&addr, sizeof(addr)), 0);
    return fd;
}

/* The server ends it, whatever it says before. */
static bool is_ended(int fd)
{
    char waste[4096];
    ssize_t got;

    while ((got = recv(fd, waste, sizeof(waste), 0)) > 0)
        continue;
    close(fd);
    return got == 0 || errno == ECONNRESET;
}

/* What a client says first, to a port of ours that takes it down. */
static size_t record_hello(uint8_t *ret_bytes, size_t room)
{
    struct sockaddr_in addr = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(addr);
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), fd;
    struct rpc_call_args args = ping_args();
    struct result result;
    char text[64];
    ssize_t got;

    assert_int_equal(bind(listener, (struct sockaddr *)&addr, len), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&addr, &len), 0);
    snprintf(text, sizeof(text), "127.0.0.1:%u", ntohs(addr.sin_port));
    begin(&result, text, &args);
    fd = accept(listener, NULL, NULL);
    got = recv(fd, ret_bytes, room, 0);
    close(fd);
    close(listener);
    assert_int_equal(finish(&result), GFS_ERR_CONN);
    assert_true(got > 100);
    return (size_t)got;
}

static void rubbish_and_silence_end_the_handshake(void **state)
{
    const struct rpc_limits limits = {.hello_timeout_ms = 300};
    struct rpc_call_args args;
    struct result result;
    Gfs__ReadRequest msg;
    uint8_t hello[4096], bytes[4096];
    size_t len;

    begin_pair(&limits);
    len = record_hello(hello, sizeof(hello));
    assert_true(is_ended(dial())); /* says nothing */
    for (size_t cut = 1; cut < len; cut += len / 5) {
        int fd = dial();

        assert_int_equal(send(fd, hello, cut, MSG_NOSIGNAL), (ssize_t)cut);
        assert_true(is_ended(fd));
    }
    srand(1);
    for (int i = 0; i < 300; i++) {
        int fd = dial();

        memcpy(bytes, hello, len);
        for (int flips = 1 + i % 4; flips > 0; flips--)
            bytes[(size_t)rand() % len] ^= (uint8_t)(1 << rand() % 8);
        send(fd, bytes, len, MSG_NOSIGNAL);
        shutdown(fd, SHUT_WR);
        assert_true(is_ended(fd));
    }
    assert_int_equal(atomic_load(&t.served), 0);
    args = read_args(&msg, 100);
    WAIT_FOR(call(&result, &args) == GFS_OK); /* this handshake has the short limit too */
}

/* ---- the gate -------------------------------------------------------------------------------- */

/* What the table says, looked at by its text. */
struct message {
    enum gfs_msg type;
    const char *from, *to;
};
static const struct message messages[] = {
#define GFS_MSG(name, number, request, reply, askers, asked, right, audit) \
    {GFS_MSG_##name, askers, asked},
#include "gfs_msg.tbl"
#undef GFS_MSG
};
#define MESSAGES (sizeof(messages) / sizeof(*messages))

static enum gfs_err send_empty(enum gfs_msg type)
{
    const ProtobufCMessageDescriptor *descriptor = rpc_table_find(type)->request;
    ProtobufCMessage *msg = calloc(1, descriptor->sizeof_message);
    struct rpc_call_args args = {.type = type, .msg = msg, .timeout_ms = 10000};
    struct result result;
    enum gfs_err err;

    protobuf_c_message_init(descriptor, msg);
    err = call(&result, &args);
    free(msg);
    return err;
}

struct asker {
    enum gfs_role role;
    enum auth_role proven;
    const char *groups;
    char letters[3]; /* in the table */
};

/* Each message once, to a server of the role that serves it: done, or refused and not even seen. */
static void walk(const struct asker *asker, enum gfs_role server_role, char server_letter)
{
    bool is_master = server_role == GFS_ROLE_MASTER;

    server_auth = load(issue(is_master ? AUTH_ROLE_MASTER : AUTH_ROLE_CHUNKSERVER, "node1", ""));
    client_auth = asker->letters[0] ? load(issue(asker->proven, "x", asker->groups)) : NULL;
    serve_as(server_role, server_auth, NULL, tell_user);
    for (size_t i = 0; i < MESSAGES; i++) {
        const struct message *message = &messages[i];
        int before = atomic_load(&t.served);
        bool may = strpbrk(message->from, asker->letters) != NULL;
        enum gfs_err err;

        if (!strchr(message->to, server_letter) || message->type == GFS_MSG_HELLO ||
            message->type == GFS_MSG_PING)
            continue;
        call_as(asker->role, client_auth); /* a new one: who was refused waits for his next try */
        err = send_empty(message->type);
        rpc_client_free(t.client);
        t.client = NULL;
        if (may != (err == GFS_ERR_NOT_FOUND) || atomic_load(&t.served) != before + may)
            fail_msg("%s from %s: %s", rpc_table_find(message->type)->name,
                     auth_role_name(asker->proven), gfs_err_name(err));
    }
    rpc_server_free(t.server);
    t.server = NULL;
    auth_free(server_auth);
    auth_free(client_auth);
    server_auth = client_auth = NULL;
}

static void every_request_needs_its_right(void **state)
{
    static const struct asker askers[] = {
        {GFS_ROLE_CLIENT, AUTH_ROLE_USER, "", ""}, /* without a credential */
        {GFS_ROLE_CLIENT, AUTH_ROLE_USER, "films", "C"},
        {GFS_ROLE_CLIENT, AUTH_ROLE_USER, "films,admin", "AC"},
        {GFS_ROLE_CLIENT, AUTH_ROLE_GATEWAY, "", "C"},
        {GFS_ROLE_CHUNKSERVER, AUTH_ROLE_CHUNKSERVER, "", "S"},
        {GFS_ROLE_MASTER, AUTH_ROLE_MASTER, "", "M"},
        {GFS_ROLE_CLIENT, AUTH_ROLE_MASTER, "", "AC"}, /* its web page, and backups */
    };

    for (size_t i = 0; i < sizeof(askers) / sizeof(*askers); i++) {
        walk(&askers[i], GFS_ROLE_MASTER, 'M');
        walk(&askers[i], GFS_ROLE_CHUNKSERVER, 'S');
    }
}

#define SECURE_TEST(fn) cmocka_unit_test_setup_teardown(fn, begin_test, end_test)

int main(void)
{
    const struct CMUnitTest tests[] = {
        SECURE_TEST(replies_land_in_their_place),
        SECURE_TEST(much_at_once_comes_through_both_ways),
        SECURE_TEST(so_it_does_in_the_clear),
        SECURE_TEST(a_master_calls_back_and_knows_who_asks),
        SECURE_TEST(a_user_is_who_his_certificate_says),
        SECURE_TEST(nobody_without_a_credential),
        SECURE_TEST(a_server_without_one_is_told_apart),
        SECURE_TEST(nobody_of_another_authority),
        SECURE_TEST(nobody_whose_time_is_over),
        SECURE_TEST(nobody_who_was_revoked),
        SECURE_TEST(a_revoked_user_loses_the_connection_he_has),
        SECURE_TEST(the_answer_of_a_revoked_server_is_not_taken),
        SECURE_TEST(a_revoked_server_is_sent_nothing_more),
        SECURE_TEST(no_user_as_a_chunkserver),
        SECURE_TEST(no_user_as_a_master),
        SECURE_TEST(no_chunkserver_as_a_master),
        SECURE_TEST(no_master_request_to_who_says_to_be_a_chunkserver),
        SECURE_TEST(rubbish_and_silence_end_the_handshake),
        SECURE_TEST(every_request_needs_its_right),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
