/* access: who may do what, compared with the kernel on a real tree of the same owners and modes. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "master/fs/inodes/inode.h"
#include "master/fs/tree/access.h"
#include "namespace_fixture.h"

#define TRIALS   4000
#define FILE_BIT 2 /* of the nodes below */

static struct fixture fx;
static char root[64];
static const char *const nodes[] = {"/a", "/a/b", "/a/b/f"};

/* One node's owner, group and mode, in both trees. */
struct marks {
    uint32_t uid, gid, mode;
};
static struct marks marks[3];

static uint32_t pick(uint32_t base)
{
    return base + (uint32_t)random() % 2;
}

static char *real(const char *path)
{
    static char paths[2][128];
    static unsigned turn;
    char *text = paths[turn++ % 2];

    snprintf(text, sizeof(paths[0]), "%s%s", root, path);
    return text;
}

static struct inode *find(const char *path)
{
    struct inode *inode;

    assert_int_equal(ns_lookup(fx.ns, path, strlen(path), &inode), GFS_OK);
    return inode;
}

/* ---- access control lists ---- */
struct posix_entry {
    uint16_t tag, rights;
    uint32_t id;
};
struct xattr {
    uint32_t version;
    struct posix_entry entries[ACL_ENTRIES_MAX + 3];
};

static void xattr_add(struct xattr *xattr, size_t *count, unsigned tag, uint32_t id,
                      unsigned rights)
{
    bool is_named = tag == ACL_USER || tag == ACL_NAMED_GROUP;
    size_t at = (*count)++;

    while (at > 0 && xattr->entries[at - 1].tag > tag) {
        xattr->entries[at] = xattr->entries[at - 1];
        at--;
    }
    xattr->entries[at] =
        (struct posix_entry){(uint16_t)tag, (uint16_t)rights, is_named ? id : UINT32_MAX};
}

/* The list as the kernel has it: with what is in the mode. 0: there is none. */
static size_t xattr_make(const struct inode *inode, unsigned part, struct xattr *ret_xattr)
{
    struct inode_attr attr;
    const struct acl *acl = ns_acl(fx.ns, inode);
    struct xattr xattr = {.version = 2};
    size_t count = 0;

    for (uint32_t i = 0; acl != NULL && i < acl->count; i++)
        if ((acl_kind(acl->entries[i]) & ACL_DEFAULT) == part)
            xattr_add(&xattr, &count, acl_kind(acl->entries[i]) & ~(unsigned)ACL_DEFAULT,
                      acl_id(acl->entries[i]), acl_rights(acl->entries[i]));
    if (count == 0)
        return 0;
    if (part == 0) {
        ns_attr(fx.ns, inode, &attr);
        xattr_add(&xattr, &count, ACL_OWNER, 0, attr.mode >> 6 & 7);
        xattr_add(&xattr, &count, ACL_MASK, 0, attr.mode >> 3 & 7);
        xattr_add(&xattr, &count, ACL_OTHER, 0, attr.mode & 7);
    }
    *ret_xattr = xattr;
    return sizeof(xattr.version) + count * sizeof(xattr.entries[0]);
}

static const char *xattr_name(unsigned part)
{
    return part ? "system.posix_acl_default" : "system.posix_acl_access";
}

static void list_to_kernel(const char *path, unsigned part)
{
    struct xattr xattr;
    size_t bytes = xattr_make(find(path), part, &xattr);

    removexattr(real(path), xattr_name(part));
    if (bytes > 0)
        assert_int_equal(setxattr(real(path), xattr_name(part), &xattr, bytes, 0), 0);
}

static void list_is_the_kernels(const char *path, unsigned part)
{
    struct xattr ours, kernels;
    size_t bytes = xattr_make(find(path), part, &ours);
    ssize_t got = getxattr(real(path), xattr_name(part), &kernels, sizeof(kernels));

    assert_int_equal(got < 0 ? 0 : got, bytes);
    assert_memory_equal(&ours, &kernels, bytes);
}

/* One to four entries of the same users and groups as all. */
static void change_list(const char *path, unsigned part)
{
    uint64_t changes[4];
    struct ns_setattr_args args = {.acl = changes, .acl_count = 1 + (size_t)random() % 4};

    for (size_t i = 0; i < args.acl_count; i++) {
        unsigned kind = 1u << random() % 6, rights = (unsigned)random() % 8;
        uint32_t id = kind == ACL_USER ? pick(1001) : kind == ACL_NAMED_GROUP ? pick(2001) : 0;

        if ((kind == ACL_USER || kind == ACL_NAMED_GROUP) && random() % 4 == 0)
            rights = ACL_REMOVE;
        changes[i] = acl_entry(part | kind, id, rights);
    }
    assert_int_equal(ns_setattr(fx.ns, find(path), &args, 1, &fx.changes), GFS_OK);
}

static void mark(int node)
{
    const uint64_t none = acl_entry(ACL_ALL, 0, ACL_REMOVE);
    const bool is_file = node == FILE_BIT;
    struct marks *to = &marks[node];
    struct inode_attr attr;
    struct ns_setattr_args args = {
        .set_mode = true, .set_uid = true, .set_gid = true, .acl = &none, .acl_count = 1};

    *to = (struct marks){pick(1001), pick(2001), (uint32_t)random() & 0777};
    if (!is_file && random() % 3 == 0)
        to->mode |= NS_MODE_STICKY;
    if (random() % 3 > 0) /* so that something is allowed now and then */
        to->mode |= 0711;
    args.mode = to->mode;
    args.uid = to->uid;
    args.gid = to->gid;
    assert_int_equal(ns_setattr(fx.ns, find(nodes[node]), &args, 1, &fx.changes), GFS_OK);
    assert_int_equal(chown(real(nodes[node]), to->uid, to->gid), 0);
    if (random() % 2 == 0)
        change_list(nodes[node], 0);
    ns_attr(fx.ns, find(nodes[node]), &attr);
    if ((attr.mode & 070) == 0) { /* Linux does not look at a list whose mask lets nobody */
        args = (struct ns_setattr_args){.acl = &none, .acl_count = 1};
        assert_int_equal(ns_setattr(fx.ns, find(nodes[node]), &args, 1, &fx.changes), GFS_OK);
        ns_attr(fx.ns, find(nodes[node]), &attr);
    }
    to->mode = attr.mode;
    assert_int_equal(chmod(real(nodes[node]), to->mode), 0);
    list_to_kernel(nodes[node], 0);
}

static void become(const struct auth_ids *ids)
{
    gid_t gids[AUTH_GIDS_MAX];

    for (uint32_t i = 0; i < ids->gid_count; i++)
        gids[i] = ids->gids[i];
    assert_int_equal(setgroups(ids->gid_count, gids), 0);
    assert_int_equal(setegid(ids->gids[0]), 0);
    assert_int_equal(seteuid(ids->uid), 0);
}

static void become_root(void)
{
    assert_int_equal(seteuid(0), 0);
    assert_int_equal(setegid(0), 0);
}

/* What the kernel says to the deed; tries it, and undoes it. */
static bool kernel_lets(const struct auth_ids *ids, const char *path, enum ns_access_mode deed)
{
    char moved[160];
    struct stat st;
    bool may;
    int fd;

    become(ids);
    switch (deed) {
    case NS_ACCESS_STAT:
        may = lstat(real(path), &st) == 0;
        break;
    case NS_ACCESS_READ:
        may = faccessat(AT_FDCWD, real(path), strcmp(path, nodes[FILE_BIT]) ? R_OK | X_OK : R_OK,
                        AT_EACCESS) == 0;
        break;
    case NS_ACCESS_WRITE:
        may = faccessat(AT_FDCWD, real(path), strcmp(path, nodes[FILE_BIT]) ? W_OK | X_OK : W_OK,
                        AT_EACCESS) == 0;
        break;
    case NS_ACCESS_CREATE:
        fd = open(real(path), O_CREAT | O_EXCL | O_WRONLY, 0600);
        may = fd >= 0;
        if (may)
            close(fd);
        become_root();
        if (may)
            unlink(real(path));
        return may;
    case NS_ACCESS_OWNER:
        may = chmod(real(path), marks[FILE_BIT].mode) == 0;
        break;
    default:
        snprintf(moved, sizeof(moved), "%s-moved", real(path));
        may = rename(real(path), moved) == 0;
        become_root();
        if (may)
            rename(moved, real(path));
        return may;
    }
    become_root();
    return may;
}

static bool we_let(const struct auth_ids *ids, const char *path, enum ns_access_mode deed)
{
    const struct ns_user user = {ids};
    struct ns_denial denial = {0};
    enum gfs_err err = ns_access(fx.ns, &user, RESOLVED(fx.ns, path, strlen(path)), deed, &denial);

    if (err != GFS_OK) {
        assert_int_equal(err, GFS_ERR_ACCESS);
        assert_non_null(denial.what);
        assert_true(denial.path_bytes <= strlen(path));
    }
    return err == GFS_OK;
}

static void same(const struct auth_ids *ids, const char *path, enum ns_access_mode deed)
{
    bool kernel = kernel_lets(ids, path, deed), ours = we_let(ids, path, deed);

    if (kernel != ours)
        fail_msg("user %u:%u, deed %d on %s: kernel %d, we %d; %u:%u %o, %u:%u %o, %u:%u %o",
                 ids->uid, ids->gids[0], deed, path, kernel, ours, marks[0].uid, marks[0].gid,
                 marks[0].mode, marks[1].uid, marks[1].gid, marks[1].mode, marks[2].uid,
                 marks[2].gid, marks[2].mode);
}

static void it_decides_as_the_kernel_does(void **state)
{
    if (geteuid() != 0)
        skip(); /* nobody else becomes other users */
    srandom(3);
    for (int i = 0; i < TRIALS; i++) {
        struct auth_ids ids = {.has_uid = true, .uid = pick(1001), .gid_count = 1 + i % 2};

        for (int node = 0; node < 3; node++)
            mark(node);
        ids.gids[0] = pick(2001);
        ids.gids[1] = 2003;
        same(&ids, "/a/b/f", NS_ACCESS_STAT);
        same(&ids, "/a/b", NS_ACCESS_READ);
        same(&ids, "/a/b", NS_ACCESS_WRITE);
        same(&ids, "/a/b/new", NS_ACCESS_CREATE);
        same(&ids, "/a/b/f", NS_ACCESS_REMOVE);
        same(&ids, "/a/b/f", NS_ACCESS_OWNER);
        if (ids.uid != marks[FILE_BIT].uid) { /* owners may, see access.h */
            same(&ids, "/a/b/f", NS_ACCESS_READ);
            same(&ids, "/a/b/f", NS_ACCESS_WRITE);
        }
        changes_clear(&fx.changes);
    }
}

static void what_is_made_begins_as_the_kernel_has_it(void **state)
{
    mode_t umask_before = umask(0);

    srandom(5);
    for (int i = 0; i < TRIALS / 4; i++) {
        uint32_t mode = (uint32_t)random() & 0777;
        struct ns_mkdir_args dir = {.mode = mode ? mode : 0700};
        struct ns_create_args file = {.mode = dir.mode};
        const char *const made[] = {"/a/b/d", "/a/b/g"};
        struct inode *inode;
        bool created;

        change_list("/a/b", ACL_DEFAULT);
        list_to_kernel("/a/b", ACL_DEFAULT);
        assert_int_equal(ns_mkdir(fx.ns, RESOLVED(fx.ns, "/a/b/d", 6), &dir, 1, &fx.changes,
                                  &inode),
                         GFS_OK);
        assert_int_equal(ns_create(fx.ns, RESOLVED(fx.ns, "/a/b/g", 6), &file, 1, &fx.changes,
                                   &inode, &created),
                         GFS_OK);
        assert_int_equal(mkdir(real(made[0]), dir.mode), 0);
        int fd = open(real(made[1]), O_CREAT | O_EXCL | O_WRONLY, dir.mode);
        assert_true(fd >= 0);
        close(fd);
        for (int j = 0; j < 2; j++) {
            struct inode_attr attr;
            struct stat st;

            assert_int_equal(lstat(real(made[j]), &st), 0);
            ns_attr(fx.ns, find(made[j]), &attr);
            assert_int_equal(attr.mode, st.st_mode & 07777);
            list_is_the_kernels(made[j], 0);
            list_is_the_kernels(made[j], ACL_DEFAULT);
            assert_int_equal(ns_remove(fx.ns, RESOLVED(fx.ns, made[j], 6), j == 0, false, NULL, 1,
                                       &fx.changes),
                             GFS_OK);
        }
        assert_int_equal(rmdir(real(made[0])), 0);
        assert_int_equal(unlink(real(made[1])), 0);
        changes_clear(&fx.changes);
    }
    umask(umask_before);
}

static void a_list_changes_as_setfacl_does(void **state)
{
    struct acl acl = {0};
    uint32_t mode = 0640;
    const uint64_t ann = acl_entry(ACL_USER, 1001, 6), mask = acl_entry(ACL_MASK, 0, 4),
                   not_ann = acl_entry(ACL_USER, 1001, ACL_REMOVE),
                   later = acl_entry(ACL_DEFAULT | ACL_USER, 1001, 7),
                   no_owner = acl_entry(ACL_OWNER, 0, ACL_REMOVE);

    assert_int_equal(acl_change(&acl, &mode, &ann, 1, false), GFS_OK);
    assert_int_equal(mode, 0660); /* the mask lets her write */
    assert_int_equal(acl.count, 2);
    assert_int_equal(acl_change(&acl, &mode, &mask, 1, false), GFS_OK);
    assert_int_equal(mode, 0640);
    assert_int_equal(acl_change(&acl, &mode, &not_ann, 1, false), GFS_OK);
    assert_int_equal(mode, 0640);
    assert_int_equal(acl.count, 0);
    assert_int_equal(acl_change(&acl, &mode, &later, 1, false), GFS_OK);
    assert_int_equal(acl.count, 0); /* it is a file */
    assert_int_equal(acl_change(&acl, &mode, &later, 1, true), GFS_OK);
    assert_int_equal(acl.count, 5);
    assert_int_equal(acl_change(&acl, &mode, &no_owner, 1, true), GFS_ERR_INVAL);
    for (uint32_t i = 0; i <= ACL_NAMED_MAX; i++) {
        uint64_t entry = acl_entry(ACL_NAMED_GROUP, i, 5);

        assert_int_equal(acl_change(&acl, &mode, &entry, 1, true),
                         i < ACL_NAMED_MAX ? GFS_OK : GFS_ERR_TOO_LARGE);
    }
    assert_int_equal(acl_take(acl.entries, acl.count, true, &acl), GFS_OK);
    assert_int_equal(acl_take(acl.entries, acl.count, false, &acl), GFS_ERR_CORRUPT);
    assert_int_equal(acl_take(acl.entries, 1, true, &acl), GFS_ERR_CORRUPT);
}

static void set(const char *path, uint32_t uid, uint32_t mode)
{
    struct ns_setattr_args args = {.set_mode = true, .set_uid = true, .uid = uid, .mode = mode};

    assert_int_equal(ns_setattr(fx.ns, find(path), &args, 1, &fx.changes), GFS_OK);
}

static void an_open_file_is_its_owners_whatever_its_mode(void **state)
{
    const struct auth_ids ann = {.has_uid = true, .uid = 1001},
                          bob = {.has_uid = true, .uid = 1002};
    const struct ns_user owner = {&ann}, other = {&bob}, all = {NULL};
    uint64_t file = inode_id(find("/a/b/f"));

    set("/a", 0, 0755);
    set("/a/b", 0, 0755);
    set("/a/b/f", 1001, 0444);
    assert_int_equal(ns_access_file(fx.ns, &owner, file, true), GFS_OK);
    assert_int_equal(ns_access_file(fx.ns, &other, file, false), GFS_OK);
    assert_int_equal(ns_access_file(fx.ns, &other, file, true), GFS_ERR_ACCESS);
    set("/a", 0, 0700);
    assert_int_equal(ns_access_file(fx.ns, &owner, file, false), GFS_ERR_ACCESS);
    assert_int_equal(ns_access_file(fx.ns, &all, file, true), GFS_OK);
}

/* A path that leads nowhere tells nobody what is there. */
static void what_may_not_be_searched_does_not_say_what_it_has(void **state)
{
    const struct auth_ids bob = {.has_uid = true, .uid = 1002};

    set("/a", 1001, 0700);
    assert_false(we_let(&bob, "/a/b", NS_ACCESS_STAT));
    assert_false(we_let(&bob, "/a/nothing", NS_ACCESS_STAT));
    assert_false(we_let(&bob, "/a/b/f/below", NS_ACCESS_STAT));
    assert_true(we_let(&bob, "/a", NS_ACCESS_STAT));
    assert_true(we_let(&bob, "/nothing", NS_ACCESS_STAT));
}

static void new_files_belong_to_who_makes_them(void **state)
{
    struct auth_ids ann = {.has_uid = true, .uid = 1001, .gid_count = 2, .gids = {10, 20}};
    const struct ns_user user = {&ann}, all = {NULL};
    uint32_t uid = 7, gid = 20;

    ns_new_owner(fx.ns, &all, RESOLVED(fx.ns, "/a/x", 4), &uid, &gid);
    assert_int_equal(uid, 7);
    ns_new_owner(fx.ns, &user, RESOLVED(fx.ns, "/a/x", 4), &uid, &gid);
    assert_int_equal(uid, 1001);
    assert_int_equal(gid, 20);
    gid = 30; /* of which she is not */
    ns_new_owner(fx.ns, &user, RESOLVED(fx.ns, "/a/x", 4), &uid, &gid);
    assert_int_equal(gid, 10);
    struct ns_setattr_args args = {.set_mode = true,
                                   .mode = 0775 | NS_MODE_SETGID,
                                   .set_gid = true,
                                   .gid = 50};
    assert_int_equal(ns_setattr(fx.ns, find("/a"), &args, 1, &fx.changes), GFS_OK);
    ns_new_owner(fx.ns, &user, RESOLVED(fx.ns, "/a/x", 4), &uid, &gid);
    assert_int_equal(gid, 50);
}

static int begin(void **state)
{
    struct ns_mkdir_args dirs = {.parents = true};
    struct ns_create_args file = {0};
    struct inode *inode;
    bool created;

    fixture_open(&fx);
    assert_int_equal(ns_mkdir(fx.ns, RESOLVED(fx.ns, "/a/b", 4), &dirs, 1, &fx.changes, &inode),
                     GFS_OK);
    assert_int_equal(ns_create(fx.ns, RESOLVED(fx.ns, "/a/b/f", 6), &file, 1, &fx.changes, &inode,
                               &created),
                     GFS_OK);
    strcpy(root, "/tmp/test_access-XXXXXX");
    assert_non_null(mkdtemp(root));
    assert_int_equal(chmod(root, 0755), 0);
    assert_int_equal(mkdir(real("/a"), 0755), 0);
    assert_int_equal(mkdir(real("/a/b"), 0755), 0);
    int fd = open(real("/a/b/f"), O_CREAT | O_WRONLY, 0644);
    assert_true(fd >= 0);
    close(fd);
    return 0;
}

static int end(void **state)
{
    unlink(real("/a/b/f"));
    rmdir(real("/a/b"));
    rmdir(real("/a"));
    rmdir(root);
    fixture_close(&fx);
    return 0;
}

static void each_owner_of_a_full_table_is_found_in_few_steps(void **state)
{
    struct namespace *ns;
    uint16_t owner;
    assert_int_equal(ns_new(&(struct ns_options){.seed = 12345}, &ns), GFS_OK);
    /* The first round adds the owners, and the second finds them. Half differ only in the list. */
    for (uint32_t turn = 0; turn < 2 * NS_OWNERS_MAX; turn++) {
        uint32_t i = turn % NS_OWNERS_MAX;
        const struct acl acl = {i % 2, {acl_entry(ACL_USER, i, 4)}};
        assert_int_equal(ns_intern_owner(ns, i % 2 ? 0 : i, 0, &acl, &owner), GFS_OK);
        assert_int_equal(owner, i);
    }
    assert_int_equal(ns_intern_owner(ns, 1, 1, NULL, &owner), GFS_ERR_CANNOT_MEET);
    for (uint32_t bucket = 0; bucket < NS_OWNERS_MAX; bucket++) {
        uint32_t steps = 0;
        for (uint16_t i = ns->owner_buckets[bucket]; i != 0; i = ns->owner_next[i]) {
            steps++;
        }
        assert_in_range(steps, 0, 16);
    }
    ns_free(ns);
}

/* ---- comparing permissions: against all users of a small world ---- */

#define WORLD_IDS 4U /* of users and of groups; nothing names the last */

static void draw_permissions(struct inode *dir)
{
    uint64_t changes[4] = {acl_entry(ACL_ALL, 0, ACL_REMOVE)};
    struct acl acl = {0};
    uint32_t mode = (uint32_t)(random() | random()) & 0777;
    uint16_t owner = 0;
    size_t count = 1 + (size_t)random() % 4;
    for (size_t i = 1; i < count; i++) {
        changes[i] = acl_entry(random() % 2 ? ACL_USER : ACL_NAMED_GROUP,
                               (uint32_t)random() % (WORLD_IDS - 1), random() & ACL_RIGHTS);
    }
    assert_int_equal(acl_change(&acl, &mode, changes, count, true), GFS_OK);
    assert_int_equal(ns_intern_owner(fx.ns, pick(0), pick(0), &acl, &owner), GFS_OK);
    ns_set_owner(fx.ns, dir, owner);
    dir->mode = mode;
}

static bool admits(const struct inode *dir, const struct ns_user *user, unsigned right)
{
    return dir == NULL || ns_owns(fx.ns, user, dir) || ns_may(fx.ns, user, dir, right);
}

static bool admits_another(const struct inode *dir, const struct inode *limit, unsigned right,
                           bool with_owner)
{
    bool is_found = false;
    for (uint32_t i = 0; i < WORLD_IDS << WORLD_IDS; i++) {
        struct auth_ids ids = {.has_uid = true, .uid = i >> WORLD_IDS};
        const struct ns_user user = {&ids};
        for (uint32_t gid = 0; gid < WORLD_IDS; gid++) {
            ids.gids[ids.gid_count] = gid;
            ids.gid_count += i >> gid & 1;
        }
        is_found |= admits(dir, &user, right) && !admits(limit, &user, right) &&
                    (with_owner || !ns_owns(fx.ns, &user, dir));
    }
    return is_found;
}

static void permissions_are_compared_for_every_user(void **state)
{
    struct inode *dir = find("/a"), *limit = find("/a/b");
    for (unsigned trial = 0; trial < TRIALS; trial++) {
        unsigned right = 1U << trial % 3;
        draw_permissions(dir);
        draw_permissions(limit);
        bool is_wider = admits_another(dir, limit, right, true);
        assert_int_equal(ns_admits_more(fx.ns, dir, limit, right), is_wider);
        assert_int_equal(ns_admits_more(fx.ns, NULL, limit, right),
                         admits_another(NULL, limit, right, true));
        assert_int_equal(ns_narrow_mode(fx.ns, dir, dir), dir->mode);
        dir->mode = ns_narrow_mode(fx.ns, dir, limit);
        assert_false(admits_another(dir, limit, right, false));
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(it_decides_as_the_kernel_does),
        TEST(what_is_made_begins_as_the_kernel_has_it),
        TEST(a_list_changes_as_setfacl_does),
        TEST(an_open_file_is_its_owners_whatever_its_mode),
        TEST(what_may_not_be_searched_does_not_say_what_it_has),
        TEST(new_files_belong_to_who_makes_them),
        TEST(permissions_are_compared_for_every_user),
        cmocka_unit_test(each_owner_of_a_full_table_is_found_in_few_steps),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
