/* Extended attributes follow Linux: namespaces, permissions, errors, and the form of ACLs. */
#include "namespace_fixture.h"

#include "master/fs/tree/tree.h"

#define OK(call) assert_int_equal(call, GFS_OK)

#define ACCESS_ACL  "system.posix_acl_access"
#define DEFAULT_ACL "system.posix_acl_default"
/* The bytes of an ACL. */
#define VERSION                2, 0, 0, 0
#define BASE(tag, rights)      tag, 0, rights, 0, 255, 255, 255, 255
#define NAMED(tag, rights, id) tag, 0, rights, 0, id, 0, 0, 0
#define BYTES(...)                                                             \
    {                                                                          \
        (const uint8_t[]){__VA_ARGS__}, sizeof((const uint8_t[]){__VA_ARGS__}) \
    }

static struct fixture fx;
static const struct auth_ids OWNER = {.has_uid = true, .uid = 10};
static const struct auth_ids OTHER = {.has_uid = true, .uid = 11};

static struct ns_bytes text(const char *string)
{
    return (struct ns_bytes){(const uint8_t *)string, strlen(string)};
}

/* Of uid 10, and of a group that it is not in. */
static struct inode *make(const char *path, uint32_t format, uint32_t mode)
{
    const struct ns_resolved *at = RESOLVED(fx.ns, path, strlen(path));
    const struct ns_mknod_args node = {.format = format,
                                       .mode = mode,
                                       .uid = 10,
                                       .gid = 20,
                                       .target = text(format == NS_FORMAT_LINK ? "t" : "")};
    const struct ns_mkdir_args dir = {.mode = mode, .uid = 10, .gid = 20};
    struct inode *inode = NULL;
    OK(format == NS_FORMAT_DIR ? ns_mkdir(fx.ns, at, &dir, 1, &fx.changes, &inode)
                               : ns_mknod(fx.ns, at, &node, 1, &fx.changes, &inode));
    return inode;
}

static enum gfs_err edit(const struct auth_ids *who, struct inode *inode, struct ns_xattr_edit what)
{
    struct ns_draft draft;
    size_t count = fx.changes.count;
    ns_draft_init(&draft, fx.ns, inode, &(struct ns_setattr_args){.user = who});
    enum gfs_err err = ns_draft_xattr(&draft, &what);
    if (err == GFS_OK) {
        err = ns_setattr(fx.ns, inode, &draft.args, 1, &fx.changes);
    }
    ns_draft_release(&draft);
    assert_true(err == GFS_OK || fx.changes.count == count);
    return err;
}

static enum gfs_err set(const struct auth_ids *who, struct inode *inode, const char *name,
                        struct ns_bytes value)
{
    return edit(who, inode, (struct ns_xattr_edit){.name = text(name), .value = value});
}

static enum gfs_err get(const struct auth_ids *who, const struct inode *inode, const char *name,
                        struct ns_bytes expected)
{
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    struct ns_bytes value;
    enum gfs_err err =
        ns_xattr_get(fx.ns, &(struct ns_user){.ids = who}, inode, text(name), buffer, &value);
    if (err == GFS_OK) {
        assert_int_equal(value.len_bytes, expected.len_bytes);
        assert_memory_equal(value.data, expected.data, value.len_bytes);
    }
    return err;
}

static size_t count_names(const struct auth_ids *who, const struct inode *inode)
{
    struct ns_bytes names[NS_XATTR_NAMES_MAX];
    return ns_xattr_names(fx.ns, &(struct ns_user){.ids = who}, inode, names);
}

static uint32_t mode_of(const struct inode *inode)
{
    struct inode_attr attr;
    ns_attr(fx.ns, inode, &attr);
    return attr.mode;
}

static void each_namespace_has_its_permissions(void **state)
{
    struct inode *closed = make("/closed", NS_FORMAT_REGULAR, 0400);
    struct inode *open = make("/open", NS_FORMAT_REGULAR, 0666);
    struct inode *sticky = make("/sticky", NS_FORMAT_DIR, 01777);
    struct inode *shared = make("/shared", NS_FORMAT_DIR, 0733);
    struct inode *link = make("/link", NS_FORMAT_LINK, 0);
    const struct {
        const struct auth_ids *who;
        struct inode *inode;
        const char *name;
        enum gfs_err set, get;
    } cases[] = {
        {NULL, closed, "user.a", GFS_OK, GFS_OK},
        {&OWNER, closed, "user.a", GFS_ERR_ACCESS, GFS_OK},
        {&OTHER, closed, "user.a", GFS_ERR_ACCESS, GFS_ERR_ACCESS},
        {&OTHER, open, "user.a", GFS_OK, GFS_OK},
        {&OTHER, sticky, "user.a", GFS_ERR_PERM, GFS_ERR_NO_ATTR},
        {&OWNER, sticky, "user.a", GFS_OK, GFS_OK},
        {NULL, link, "user.a", GFS_ERR_PERM, GFS_ERR_NO_ATTR},
        {NULL, link, "trusted.a", GFS_OK, GFS_OK},
        {&OWNER, link, "trusted.a", GFS_ERR_PERM, GFS_ERR_NO_ATTR},
        {NULL, closed, "security.a", GFS_OK, GFS_OK},
        {&OTHER, closed, "security.a", GFS_ERR_PERM, GFS_OK},
        {&OWNER, open, "security.capability", GFS_ERR_PERM, GFS_ERR_NO_ATTR},
        {&OTHER, open, ACCESS_ACL, GFS_ERR_PERM, GFS_ERR_NO_ATTR},
        {NULL, link, ACCESS_ACL, GFS_ERR_UNSUPPORTED, GFS_ERR_UNSUPPORTED},
        {&OTHER, shared, "system.s3.a", GFS_ERR_PERM, GFS_ERR_NO_ATTR},
        {&OWNER, shared, "system.s3.a", GFS_OK, GFS_OK},
        {&OTHER, shared, "system.s3.a", GFS_ERR_PERM, GFS_OK},
        {&OTHER, open, "system.s3.a", GFS_ERR_PERM, GFS_ERR_NO_ATTR},
        {&OWNER, open, "system.s3.a", GFS_OK, GFS_OK},
        {NULL, link, "system.s3.a", GFS_ERR_PERM, GFS_ERR_NO_ATTR},
        {NULL, open, "system.a", GFS_ERR_UNSUPPORTED, GFS_ERR_UNSUPPORTED},
        {NULL, open, "users.a", GFS_ERR_UNSUPPORTED, GFS_ERR_UNSUPPORTED},
        {NULL, open, "user.", GFS_ERR_INVAL, GFS_ERR_INVAL},
        {NULL, open, "", GFS_ERR_RANGE, GFS_ERR_RANGE},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_int_equal(set(cases[i].who, cases[i].inode, cases[i].name, text("v")), cases[i].set);
        assert_int_equal(get(cases[i].who, cases[i].inode, cases[i].name, text("v")), cases[i].get);
    }
    assert_int_equal(count_names(&OTHER, closed), 2);
    assert_int_equal(count_names(&OWNER, link), 0);
    assert_int_equal(count_names(NULL, link), 1);
}

static void flags_and_limits(void **state)
{
    static const uint8_t zeros[NS_XATTR_VALUE_MAX_BYTES + 1];
    struct inode *file = make("/limits", NS_FORMAT_REGULAR, 0644);
    const struct ns_bytes a = text("user.a");
    char name[300];
    assert_int_equal(edit(NULL, file, (struct ns_xattr_edit){.name = a, .replace = true}),
                     GFS_ERR_NO_ATTR);
    assert_int_equal(edit(NULL, file, (struct ns_xattr_edit){.name = a, .remove = true}),
                     GFS_ERR_NO_ATTR);
    OK(edit(NULL, file, (struct ns_xattr_edit){.name = a, .create = true}));
    assert_int_equal(edit(NULL, file, (struct ns_xattr_edit){.name = a, .create = true}),
                     GFS_ERR_EXISTS);
    assert_int_equal(set(NULL, file, "user.a", (struct ns_bytes){zeros, sizeof(zeros)}),
                     GFS_ERR_ATTR_TOO_LARGE);
    snprintf(name, sizeof(name), "user.%0251d", 0);
    assert_int_equal(set(NULL, file, name, a), GFS_ERR_RANGE);
    for (unsigned i = 1; i <= NS_XATTRS_MAX; i++) {
        snprintf(name, sizeof(name), "user.%0250u", i);
        assert_int_equal(set(NULL, file, name, a), i < NS_XATTRS_MAX ? GFS_OK : GFS_ERR_ATTRS_FULL);
        changes_clear(&fx.changes);
    }
    OK(edit(NULL, file, (struct ns_xattr_edit){.name = a, .value = a, .replace = true}));
    OK(get(NULL, file, "user.a", a));
    assert_int_equal(count_names(NULL, file), NS_XATTRS_MAX);
}

static void acls_have_the_form_of_the_kernel(void **state)
{
    const struct ns_bytes acl = BYTES(VERSION, BASE(1, 7), NAMED(2, 6, 11), BASE(4, 1),
                                      NAMED(8, 4, 30), BASE(16, 5), BASE(32, 0));
    const struct ns_bytes plain = BYTES(VERSION, BASE(1, 6), BASE(4, 4), BASE(32, 4));
    struct inode *dir = make("/acl", NS_FORMAT_DIR, 02700);
    OK(set(&OWNER, dir, ACCESS_ACL, acl));
    assert_int_equal(mode_of(dir), 0750);
    OK(get(&OTHER, dir, ACCESS_ACL, acl));
    assert_true(ns_may(fx.ns, &(struct ns_user){.ids = &OTHER}, dir, NS_MAY_READ));
    assert_false(ns_may(fx.ns, &(struct ns_user){.ids = &OTHER}, dir, NS_MAY_WRITE));
    assert_int_equal(get(NULL, dir, DEFAULT_ACL, acl), GFS_ERR_NO_ATTR);
    OK(set(&OWNER, dir, DEFAULT_ACL, plain));
    OK(get(NULL, dir, DEFAULT_ACL, plain));
    OK(set(&OWNER, dir, DEFAULT_ACL, acl));
    assert_int_equal(count_names(&OTHER, dir), 2);

    struct inode *file = make("/acl/f", NS_FORMAT_REGULAR, 0777);
    OK(get(NULL, file, ACCESS_ACL, acl));
    assert_int_equal(set(NULL, file, DEFAULT_ACL, acl), GFS_ERR_ACCESS);
    OK(set(NULL, file, ACCESS_ACL, plain));
    assert_true(mode_of(file) == 0644 && count_names(NULL, file) == 0);

    OK(edit(&OWNER, dir, (struct ns_xattr_edit){.name = text(ACCESS_ACL), .remove = true}));
    OK(get(NULL, dir, DEFAULT_ACL, acl));
    OK(edit(&OWNER, dir, (struct ns_xattr_edit){.name = text(DEFAULT_ACL), .remove = true}));
    assert_true(mode_of(dir) == 0750 && ns_acl(fx.ns, dir) == NULL);
}

static void malformed_acls_are_refused(void **state)
{
    const struct ns_bytes bad[] = {
        BYTES(VERSION, 1),
        BYTES(VERSION, BASE(1, 7), BASE(4, 7)),
        BYTES(VERSION, BASE(4, 7), BASE(1, 7), BASE(32, 0)),
        BYTES(VERSION, BASE(1, 7), BASE(1, 7), BASE(4, 7), BASE(32, 0)),
        BYTES(VERSION, BASE(1, 8), BASE(4, 7), BASE(32, 0)),
        BYTES(VERSION, BASE(1, 7), NAMED(2, 6, 11), BASE(4, 7), BASE(32, 0)),
        BYTES(VERSION, BASE(1, 7), BASE(2, 6), BASE(4, 7), BASE(16, 7), BASE(32, 0)),
        BYTES(VERSION, BASE(1, 7), BASE(4, 7), BASE(32, 0), BASE(64, 0)),
    };
    struct inode *file = make("/malformed", NS_FORMAT_REGULAR, 0644);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_int_equal(set(NULL, file, ACCESS_ACL, bad[i]), GFS_ERR_INVAL);
    }
    static const uint8_t too_long[ACL_XATTR_MAX_BYTES + 8] = {VERSION};
    assert_int_equal(set(NULL, file, ACCESS_ACL, (struct ns_bytes){too_long, sizeof(too_long)}),
                     GFS_ERR_ATTRS_FULL);
    assert_int_equal(set(NULL, file, ACCESS_ACL, text("\3\1\1\1")), GFS_ERR_UNSUPPORTED);
}

static void privileges_are_dropped(void **state)
{
    const struct ns_user owner = {.ids = &OWNER};
    const struct ns_user other = {.ids = &OTHER};
    struct inode *program = make("/program", NS_FORMAT_REGULAR, 06777);
    assert_false(ns_write_drops_privileges(fx.ns, &owner, program));
    assert_false(ns_write_drops_privileges(fx.ns, MAY_ALL, program));
    assert_true(ns_write_drops_privileges(fx.ns, &other, program));
    assert_false(ns_write_drops_privileges(fx.ns, &other, make("/g", NS_FORMAT_REGULAR, 02666)));
    OK(set(NULL, program, "security.capability", text("c")));
    assert_true(ns_write_drops_privileges(fx.ns, &owner, program));
    struct ns_draft draft;
    ns_draft_init(&draft, fx.ns, program, &(struct ns_setattr_args){0});
    OK(ns_draft_drop_privileges(&draft));
    OK(ns_setattr(fx.ns, program, &draft.args, 1, &fx.changes));
    ns_draft_release(&draft);
    assert_true(mode_of(program) == 0777 && count_names(NULL, program) == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_namespace_has_its_permissions),
        cmocka_unit_test(flags_and_limits),
        cmocka_unit_test(acls_have_the_form_of_the_kernel),
        cmocka_unit_test(malformed_acls_are_refused),
        cmocka_unit_test(privileges_are_dropped),
    };
    fixture_open(&fx);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    fixture_close(&fx);
    return failed;
}
