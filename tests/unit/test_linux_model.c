/*
 * The model test of fs_model.h against the master's requests, with restarts of the master.
 * MODEL_SEED=n MODEL_SEEDS=count choose other sequences.
 */
#include "master_rig.h"

#include "fs_model.h"
#include "inode.pb-c.h"

#define SEEDS 8U
#define STEPS 600U

struct master_fs {
    char top[32];
    uint64_t bases[FS_BASES];
    unsigned calls;
};

struct address {
    uint64_t base;
    ProtobufCBinaryData path;
    Gfs__Follow follow;
    char whole[32 + FS_PATH_BYTES];
};

/* A path from the top is sent as a whole path every other time. */
static void set_address(struct master_fs *fs, const struct fs_path *path, bool follows,
                        struct address *ret_address)
{
    bool is_whole = path->base == 0 && path->text[0] != '\0' && fs->calls++ % 2 == 0;
    snprintf(ret_address->whole, sizeof(ret_address->whole), "%s/%s", fs->top, path->text);
    ret_address->base = is_whole ? 0 : fs->bases[path->base];
    ret_address->path = rig_bytes(is_whole ? ret_address->whole : path->text);
    ret_address->follow = follows ? GFS__FOLLOW__FOLLOW_ALL : GFS__FOLLOW__FOLLOW_PARENTS;
}

#define SET_PATH(msg, at) \
    ((msg).base_inode = (at)->base, (msg).path = (at)->path, (msg).follow = (at)->follow)
#define SET_PATHS(msg, at, other)                                                        \
    ((msg).from_base = (at)->base, (msg).from = (at)->path, (msg).follow = (at)->follow, \
     (msg).to_base = (other)->base, (msg).to = (other)->path)

static struct timespec time_of(int64_t ms, uint32_t extra_ns)
{
    int64_t within_ms = (ms % 1000 + 1000) % 1000;
    return (struct timespec){(ms - within_ms) / 1000, within_ms * 1000000 + extra_ns};
}

static void add_attr(struct fs_result *result, const struct fs_op *op, const Gfs__Attr *attr)
{
    const struct stat st = {
        .st_mode = attr->format | (attr->mode & 07777),
        .st_nlink = attr->nlink,
        .st_size = (off_t)attr->length,
        .st_mtim = time_of(attr->mtime_ms, attr->mtime_extra_ns),
        .st_atim = time_of(attr->atime_ms, attr->atime_extra_ns),
    };
    fs_add_stat(result, op, &st);
}

/* ---- names --------------------------------------------------------------------------------- */

static enum gfs_err make_name(const struct fs_op *op, const struct address *at)
{
    Gfs__CreateRequest create = GFS__CREATE_REQUEST__INIT;
    Gfs__MkdirRequest dir = GFS__MKDIR_REQUEST__INIT;
    Gfs__MknodRequest node = GFS__MKNOD_REQUEST__INIT;
    switch (op->kind) {
    case FS_CREATE:
        SET_PATH(create, at);
        create.exclusive = op->flags == O_EXCL;
        create.mode = op->mode;
        create.mode_is_exact = true;
        return rig_do(GFS_MSG_CREATE, &create);
    case FS_MKDIR:
        SET_PATH(dir, at);
        dir.mode = op->mode;
        dir.mode_is_exact = true;
        return rig_do(GFS_MSG_MKDIR, &dir);
    default:
        SET_PATH(node, at);
        node.format = op->kind == FS_SYMLINK ? S_IFLNK : op->mode & S_IFMT;
        node.mode = op->mode & 07777;
        node.target = rig_bytes(op->kind == FS_SYMLINK ? op->name : "");
        return rig_do(GFS_MSG_MKNOD, &node);
    }
}

static enum gfs_err change_name(struct master_fs *fs, const struct fs_op *op,
                                const struct address *at)
{
    Gfs__LinkRequest second = GFS__LINK_REQUEST__INIT;
    Gfs__RenameRequest move = GFS__RENAME_REQUEST__INIT;
    Gfs__RemoveRequest removal = GFS__REMOVE_REQUEST__INIT;
    struct address to;
    set_address(fs, &op->to, false, &to);
    switch (op->kind) {
    case FS_LINK:
        SET_PATHS(second, at, &to);
        return rig_do(GFS_MSG_LINK, &second);
    case FS_RENAME:
        SET_PATHS(move, at, &to);
        move.no_replace = (op->flags & RENAME_NOREPLACE) != 0;
        move.exchange = (op->flags & RENAME_EXCHANGE) != 0;
        return rig_do(GFS_MSG_RENAME, &move);
    default:
        SET_PATH(removal, at);
        removal.directory = op->kind == FS_RMDIR;
        removal.now = fs->calls % 3 == 0;
        return rig_do(GFS_MSG_REMOVE, &removal);
    }
}

/* ---- inodes -------------------------------------------------------------------------------- */

static enum gfs_err look_up(struct master_fs *fs, const struct fs_op *op, const struct address *at,
                            struct fs_result *result)
{
    Gfs__LookupRequest msg = GFS__LOOKUP_REQUEST__INIT;
    Gfs__TruncateRequest cut = GFS__TRUNCATE_REQUEST__INIT;
    struct rig_answer answer;
    SET_PATH(msg, at);
    enum gfs_err err = rig_call(GFS_MSG_LOOKUP, &msg, &answer);
    if (err != GFS_OK) {
        return err;
    }
    const Gfs__Attr *attr = ((Gfs__LookupReply *)answer.msg)->attr;
    if (op->kind == FS_STAT) {
        add_attr(result, op, attr);
    } else if (op->kind == FS_SET_BASE) {
        fs->bases[op->to.base] = attr->inode;
    } else {
        cut.inode = attr->inode;
        cut.length = op->length_bytes;
        err = rig_do(GFS_MSG_TRUNCATE, &cut);
    }
    rig_free_msg(&answer);
    return err;
}

static enum gfs_err list(const struct address *at, struct fs_result *result)
{
    Gfs__ReaddirRequest msg = GFS__READDIR_REQUEST__INIT;
    struct fs_names names = {0};
    struct rig_answer answer;
    enum gfs_err err = GFS_OK;
    SET_PATH(msg, at);
    msg.limit = 3;
    for (bool more = true; more && (err = rig_call(GFS_MSG_READDIR, &msg, &answer)) == GFS_OK;) {
        const Gfs__ReaddirReply *reply = (const void *)answer.msg;
        for (size_t i = 0; i < reply->n_entries; i++) {
            fs_names_add(&names, reply->entries[i]->name.data, reply->entries[i]->name.len);
            msg.after = rig_bytes(names.names[names.count - 1]);
        }
        more = reply->more;
        rig_free_msg(&answer);
    }
    fs_add_names(result, &names);
    return err;
}

static enum gfs_err read_link(const struct address *at, struct fs_result *result)
{
    Gfs__ReadlinkRequest msg = GFS__READLINK_REQUEST__INIT;
    struct rig_answer answer;
    SET_PATH(msg, at);
    enum gfs_err err = rig_call(GFS_MSG_READLINK, &msg, &answer);
    if (err == GFS_OK) {
        ProtobufCBinaryData target = ((Gfs__ReadlinkReply *)answer.msg)->target;
        fs_add(result, "%.*s", (int)target.len, (const char *)target.data);
    }
    rig_free_msg(&answer);
    return err;
}

static Gfs__Time *wire_time(struct timespec time, Gfs__Time *store)
{
    gfs__time__init(store);
    store->seconds = time.tv_sec;
    store->nanoseconds = (uint32_t)time.tv_nsec;
    return time.tv_nsec == UTIME_NOW || time.tv_nsec == UTIME_OMIT ? NULL : store;
}

static enum gfs_err set_attr(const struct fs_op *op, const struct address *at,
                             struct fs_result *result)
{
    Gfs__SetattrRequest msg = GFS__SETATTR_REQUEST__INIT;
    Gfs__Time times[2];
    struct rig_answer answer;
    SET_PATH(msg, at);
    if (op->kind == FS_CHMOD) {
        msg.set_mode = true;
        msg.mode = op->mode;
    } else {
        msg.atime = wire_time(op->times[0], &times[0]);
        msg.mtime = wire_time(op->times[1], &times[1]);
        msg.atime_now = op->times[0].tv_nsec == UTIME_NOW;
        msg.mtime_now = op->times[1].tv_nsec == UTIME_NOW;
    }
    enum gfs_err err = rig_call(GFS_MSG_SETATTR, &msg, &answer);
    if (err == GFS_OK) {
        add_attr(result, op, ((Gfs__SetattrReply *)answer.msg)->attr);
    }
    rig_free_msg(&answer);
    return err;
}

static enum gfs_err set_xattr(const struct fs_op *op, const struct address *at)
{
    Gfs__SetxattrRequest msg = GFS__SETXATTR_REQUEST__INIT;
    Gfs__Xattr xattr = GFS__XATTR__INIT;
    SET_PATH(msg, at);
    msg.xattr = &xattr;
    msg.remove = op->kind == FS_REMOVEXATTR;
    msg.create = op->flags == XATTR_CREATE;
    msg.replace = op->flags == XATTR_REPLACE;
    xattr.name = rig_bytes(op->name);
    xattr.value.data = (uint8_t *)(uintptr_t)op->value;
    xattr.value.len = msg.remove ? 0 : op->value_bytes;
    return rig_do(GFS_MSG_SETXATTR, &msg);
}

static enum gfs_err get_xattr(const struct fs_op *op, const struct address *at,
                              struct fs_result *result)
{
    Gfs__GetxattrRequest msg = GFS__GETXATTR_REQUEST__INIT;
    struct fs_names names = {0};
    struct rig_answer answer;
    SET_PATH(msg, at);
    msg.name = rig_bytes(op->kind == FS_GETXATTR ? op->name : "");
    enum gfs_err err = rig_call(GFS_MSG_GETXATTR, &msg, &answer);
    const Gfs__GetxattrReply *reply = (const void *)answer.msg;
    for (size_t i = 0; err == GFS_OK && i < reply->n_xattrs; i++) {
        const Gfs__Xattr *xattr = reply->xattrs[i];
        if (op->kind == FS_GETXATTR) {
            fs_add_value(result, xattr->value.data, xattr->value.len);
        } else {
            fs_names_add(&names, xattr->name.data, xattr->name.len);
        }
    }
    fs_add_names(result, &names);
    rig_free_msg(&answer);
    return err;
}

static enum gfs_err send_op(struct master_fs *fs, const struct fs_op *op, struct fs_result *result)
{
    struct address at;
    set_address(fs, &op->path, op->follows, &at);
    switch (op->kind) {
    case FS_CREATE ... FS_SYMLINK:
        return make_name(op, &at);
    case FS_LINK ... FS_RENAME:
        return change_name(fs, op, &at);
    case FS_READDIR:
        return list(&at, result);
    case FS_READLINK:
        return read_link(&at, result);
    case FS_CHMOD:
    case FS_UTIMENS:
        return set_attr(op, &at, result);
    case FS_SETXATTR:
    case FS_REMOVEXATTR:
        return set_xattr(op, &at);
    case FS_GETXATTR:
    case FS_LISTXATTR:
        return get_xattr(op, &at, result);
    default:
        return look_up(fs, op, &at, result);
    }
}

static void apply(void *arg, const struct fs_op *op, struct fs_result *result)
{
    result->error = gfs_err_errno(send_op(arg, op, result));
}

static void reload(void *arg)
{
    rig_restart();
}

/* ---- the test ------------------------------------------------------------------------------ */

static void run_seed(uint64_t seed, struct fs_coverage *coverage)
{
    struct master_fs fs = {0};
    const struct fs_target target = {apply, reload, &fs, ESTALE};
    Gfs__MkdirRequest msg = GFS__MKDIR_REQUEST__INIT;
    struct rig_answer answer;
    snprintf(fs.top, sizeof(fs.top), "/%llu", (unsigned long long)seed);
    msg.path = rig_bytes(fs.top);
    assert_int_equal(rig_call(GFS_MSG_MKDIR, &msg, &answer), GFS_OK);
    for (unsigned i = 0; i < FS_BASES; i++) {
        fs.bases[i] = ((Gfs__MkdirReply *)answer.msg)->attr->inode;
    }
    rig_free_msg(&answer);
    fs_model_run(&target, seed, STEPS, coverage);
}

static uint64_t number_from(const char *variable, uint64_t otherwise)
{
    const char *text = getenv(variable);
    return text != NULL ? strtoull(text, NULL, 10) : otherwise;
}

static void the_master_answers_as_linux_does(void **state)
{
    static const int errors[] = {ENOENT, EEXIST, ENOTDIR, EISDIR,       ENOTEMPTY,
                                 EINVAL, EPERM,  ELOOP,   ENAMETOOLONG, ESTALE};
    struct fs_coverage coverage = {0};
    uint64_t first = number_from("MODEL_SEED", 1);
    uint64_t count = number_from("MODEL_SEEDS", SEEDS);
    for (uint64_t seed = first; seed < first + count; seed++) {
        run_seed(seed, &coverage);
    }
    if (count < SEEDS) {
        return;
    }
    for (unsigned kind = 0; kind < (coverage.has_xattrs ? FS_KINDS : FS_SETXATTR); kind++) {
        assert_true(coverage.succeeded[kind] > 0);
    }
    for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
        assert_true(coverage.errors[errors[i]] > 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_master_answers_as_linux_does, rig_setup_with_trash,
                                        rig_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
