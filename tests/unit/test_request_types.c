/* The master's request types agree with their messages, and paths resolve as documented. */
#include "namespace_fixture.h"

#include "common/rpc/rpc_table.h"
#include "master/core/service/core.h"

static struct fixture fx;

static void *field_of(ProtobufCMessage *msg, const char *name)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(msg->descriptor, name);
    return field != NULL ? (char *)msg + field->offset : NULL;
}

static void check_type(const struct rpc_type *row, const struct request_type *type)
{
    static uint8_t id[OPWINDOW_ID_BYTES];
    struct request request;
    ProtobufCMessage *msg = malloc(row->request->sizeof_message);
    assert_non_null(msg);
    protobuf_c_message_init(row->request, msg);
    ProtobufCBinaryData *op_id = field_of(msg, "op_id");
    uint32_t *shadow_ms = field_of(msg, "shadow_ms");
    protobuf_c_boolean *recursive = field_of(msg, "recursive");
    ProtobufCBinaryData *removed_path = field_of(msg, "removed_path"); /* a tree too */
    if (removed_path != NULL) {
        *removed_path = (ProtobufCBinaryData){sizeof(id), id};
    }
    if (op_id != NULL) {
        *op_id = (ProtobufCBinaryData){sizeof(id), id};
    }
    if (shadow_ms != NULL) {
        *shadow_ms = 7;
    }
    request_parse(&request, row->type, msg);
    assert_int_equal(request.op_id.len, op_id != NULL ? sizeof(id) : 0);
    if (recursive != NULL) {
        *recursive = true;
        request_parse(&request, row->type, msg);
    }
    /* The change of a tree takes many journal entries, so its result is not recorded. */
    bool has_id = op_id != NULL && row->type != GFS_MSG_SETATTR;
    bool is_read = (type->flags & REQUEST_READ_ONLY) != 0;
    assert_int_equal((type->apply != NULL) + (type->start != NULL) + (type->serve != NULL), 1);
    assert_int_equal(request.op_id.len, has_id ? sizeof(id) : 0);
    assert_true(op_id == NULL || (type->serve == NULL && !is_read));
    assert_int_equal(request.stale_ms, shadow_ms != NULL ? 7 : 0);
    assert_true(shadow_ms == NULL || (type->apply != NULL && is_read));
    assert_int_equal(request.recursive, type->authorize_below != NULL);
    assert_true(is_read || (type->flags & REQUEST_PUBLIC) == 0);
    for (uint32_t i = 0; is_read && i < request.path_count; i++) {
        assert_int_equal(request.paths[i].effect, REQUEST_READS);
    }
    free(msg);
}

static void each_type_declares_what_its_message_carries(void **state)
{
    size_t count = 0;
    for (unsigned number = 0; number < RPC_TABLE_SIZE; number++) {
        const struct rpc_type *row = rpc_table_find(number);
        const struct request_type *type = request_type_of((enum gfs_msg)number);
        bool is_served = row != NULL && strcmp(row->to, "M") == 0 && strcmp(row->from, "M") != 0;
        assert_int_equal(type != NULL, is_served);
        if (row != NULL && type != NULL) {
            check_type(row, type);
            count++;
        }
    }
    assert_true(count > 0);
}

static void a_request_without_a_target_is_denied(void **state)
{
    static const struct auth_ids ids = {.has_uid = true, .uid = 1000};
    struct request request = {.ns = fx.ns, .user = {&ids}};
    assert_int_equal(request_authorize_targets(&request), GFS_ERR_ACCESS);
}

static void a_resolved_path_says_how_far_it_leads(void **state)
{
    static const struct {
        const char *path;
        enum gfs_err err;
        uint32_t depth;
        const char *name; /* NULL: not ns_resolved_has_name */
    } cases[] = {
        {"/", GFS_OK, 0, NULL},
        {"//d//f/", GFS_OK, 2, "f"},
        {"/d/new", GFS_ERR_NOT_FOUND, 2, "new"},
        {"/d/new/below", GFS_ERR_NOT_FOUND, 2, "new"},
        {"/d/f/below", GFS_ERR_NOT_DIR, 2, NULL},
        {"/d/../d", GFS_ERR_BAD_PATH, 0, NULL},
        {"", GFS_ERR_BAD_PATH, 0, NULL},
    };
    struct inode *file = NULL;
    assert_int_equal(fixture_mkdir(&fx, "/d", false), GFS_OK);
    assert_int_equal(fixture_create(&fx, "/d/f", true, false, &file), GFS_OK);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct ns_resolved at;
        ns_resolve(fx.ns, cases[i].path, strlen(cases[i].path), &at);
        assert_int_equal(at.err, cases[i].err);
        assert_int_equal(at.depth, cases[i].depth);
        assert_int_equal(at.inode != NULL, cases[i].err == GFS_OK);
        assert_int_equal(ns_resolved_has_name(&at), cases[i].name != NULL);
        if (cases[i].name != NULL) {
            assert_int_equal(at.name.len_bytes, strlen(cases[i].name));
            assert_memory_equal(at.name.data, cases[i].name, at.name.len_bytes);
        }
    }
}

/* Naming a lower directory would reveal that it exists. */
static void a_denial_names_the_highest_closed_directory(void **state)
{
    static const struct auth_ids ids = {.has_uid = true, .uid = 1000};
    const struct ns_user user = {&ids};
    const struct ns_mkdir_args closed = {.mode = 0700, .parents = true};
    struct inode *dir = NULL;
    struct ns_denial denial;
    assert_int_equal(fixture_mkdir(&fx, "/open", false), GFS_OK);
    assert_int_equal(ns_mkdir(fx.ns, RESOLVED(fx.ns, "/open/a/b", 9), &closed, 1, &fx.changes,
                              &dir),
                     GFS_OK);
    assert_int_equal(ns_access(fx.ns, &user, RESOLVED(fx.ns, "/open/a/b/c", 11), NS_ACCESS_STAT,
                               &denial),
                     GFS_ERR_ACCESS);
    assert_string_equal(denial.what, "search");
    assert_int_equal(denial.path_bytes, strlen("/open/a"));
}

static int setup(void **state)
{
    fixture_open(&fx);
    return 0;
}

static int teardown(void **state)
{
    fixture_close(&fx);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_type_declares_what_its_message_carries),
        cmocka_unit_test(a_request_without_a_target_is_denied),
        cmocka_unit_test(a_resolved_path_says_how_far_it_leads),
        cmocka_unit_test(a_denial_names_the_highest_closed_directory),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
