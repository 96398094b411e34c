/*
 * A seeded model test for any file system: random operations run in a temporary Linux directory and
 * in the file system under test, and must give the same results and errors. The directory is made
 * in $TMPDIR. To test a mount, use fs_posix_apply as `apply`.
 *
 * The owner keeps all permissions, so root and other users get the same results. Paths have no dots
 * and no final slash, and symbolic links never lead out of the directory.
 */
#ifndef TESTS_UNIT_FS_MODEL_H
#define TESTS_UNIT_FS_MODEL_H

#include <ftw.h>
#include <setjmp.h>
#include <stddef.h>

#include "fs_ops.h"

#include <cmocka.h>

#define FS_ERRORS_MAX    256
#define FS_LINKS_MAX     41U /* one more than Linux follows */
#define FS_COMPARE_EVERY 200U

/* The file system under test. It begins as an empty directory with mode 0755. */
struct fs_target {
    void (*apply)(void *arg, const struct fs_op *op, struct fs_result *result);
    void (*reload)(void *arg); /* drops whatever it has in memory; may be NULL */
    void *arg;
    int removed_base_error; /* for a base without a name; 0: as for a descriptor in Linux */
};

/* What the runs have covered. */
struct fs_coverage {
    unsigned succeeded[FS_KINDS];
    unsigned errors[FS_ERRORS_MAX];
    bool has_xattrs; /* the Linux directory supports user attributes */
};

struct fs_model {
    const struct fs_target *target;
    struct fs_coverage *coverage;
    struct fs_posix local;
    struct stat top;
    uint64_t seed, random;
    unsigned step;
};

static inline uint32_t fs_random(struct fs_model *model, uint32_t bound)
{
    model->random = model->random * 6364136223846793005ULL + 1442695040888963407ULL;
    return (uint32_t)((model->random >> 33) % bound);
}

#define FS_PICK(model, array) ((array)[fs_random(model, sizeof(array) / sizeof((array)[0]))])

/* ---- looking at the Linux directory -------------------------------------------------------- */

/* Zeroed if there is nothing. */
static inline struct stat fs_peek(const struct fs_model *model, const struct fs_path *path,
                                  bool follows)
{
    struct stat st;
    int flags = AT_EMPTY_PATH | (follows ? 0 : AT_SYMLINK_NOFOLLOW);
    return fstatat(model->local.bases[path->base], path->text, &st, flags) == 0 ? st
                                                                                : (struct stat){0};
}

static inline bool fs_is_top(const struct fs_model *model, int fd)
{
    struct stat st;
    return fstat(fd, &st) == 0 && st.st_ino == model->top.st_ino && st.st_dev == model->top.st_dev;
}

/* True if the path, with all links followed, takes ".." from the top directory. */
static inline bool fs_escapes(const struct fs_model *model, const struct fs_path *path)
{
    char rest[2 * FS_PATH_BYTES];
    char target[2 * FS_PATH_BYTES];
    int dir = fcntl(model->local.bases[path->base], F_DUPFD_CLOEXEC, 0);
    unsigned links = 0;
    bool escapes = false;
    snprintf(rest, sizeof(rest), "%s", path->text);
    for (char *next = rest; dir >= 0 && next != NULL && links <= FS_LINKS_MAX && !escapes;) {
        const char *name = strsep(&next, "/");
        ssize_t bytes = name[0] != '\0' ? readlinkat(dir, name, target, FS_PATH_BYTES) : 0;
        escapes = strcmp(name, "..") == 0 && fs_is_top(model, dir);
        if (bytes > 0) {
            snprintf(target + bytes, sizeof(target) - (size_t)bytes, "/%s", next ? next : "");
            next = memcpy(rest, target, strlen(target) + 1);
            links++;
        } else if (bytes < 0) {
            int below = openat(dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
            close(dir);
            dir = below;
        }
    }
    if (dir >= 0) {
        close(dir);
    }
    return escapes;
}

static inline bool fs_base_is_removed(const struct fs_model *model, unsigned base)
{
    struct stat st;
    return fstat(model->local.bases[base], &st) != 0 || st.st_nlink == 0;
}

/* ---- the generator ------------------------------------------------------------------------- */

/* Few names, so that operations collide. Most paths lead through directories that exist. */
static inline void fs_make_path(struct fs_model *model, struct fs_path *ret_path)
{
    static const char *const names[] = {"a", "b", "c", "d \xff\n"};
    size_t used = 0;
    ret_path->base = fs_random(model, 2) == 0 ? 0 : fs_random(model, FS_BASES);
    for (unsigned depth = 1; depth <= 4; depth++) {
        const char *slash = depth == 1 ? "" : fs_random(model, 20) == 0 ? "//" : "/";
        used += (size_t)snprintf(ret_path->text + used, sizeof(ret_path->text) - used, "%s%s",
                                 slash, FS_PICK(model, names));
        bool is_dir = S_ISDIR(fs_peek(model, ret_path, true).st_mode);
        if (fs_random(model, 100) >= (is_dir ? 65 : 8)) {
            break;
        }
    }
}

/* Whether an operation of this kind is likely to succeed on what is there. */
static inline bool fs_suits(enum fs_kind kind, struct stat st)
{
    switch (kind) {
    case FS_CREATE ... FS_SYMLINK:
        return st.st_mode == 0;
    case FS_LINK:
    case FS_UNLINK:
        return st.st_mode != 0 && !S_ISDIR(st.st_mode);
    case FS_RMDIR:
        return S_ISDIR(st.st_mode) && st.st_nlink <= 2;
    case FS_READLINK:
        return S_ISLNK(st.st_mode);
    case FS_TRUNCATE:
        return S_ISREG(st.st_mode);
    default:
        return st.st_mode != 0;
    }
}

/* A third of the paths are taken as they come. */
static inline void fs_find_path(struct fs_model *model, enum fs_kind kind, struct fs_path *ret_path)
{
    for (unsigned tries = fs_random(model, 3) == 0 ? 1 : 10; tries > 0; tries--) {
        fs_make_path(model, ret_path);
        if (fs_suits(kind, fs_peek(model, ret_path, false))) {
            break;
        }
    }
}

static inline struct timespec fs_make_time(struct fs_model *model, bool may_omit)
{
    uint32_t choice = fs_random(model, 6);
    struct timespec time = {fs_random(model, FS_SET_TIMES_S), 0};
    time.tv_nsec = fs_random(model, 1000000000);
    if (choice == 0) {
        time = (struct timespec){0, 0};
    } else if (choice == 1) {
        time.tv_sec = -time.tv_sec;
    } else if (choice == 2 || (choice == 3 && may_omit)) {
        time.tv_nsec = choice == 2 ? UTIME_NOW : UTIME_OMIT;
    }
    return time;
}

static inline void fs_make_arguments(struct fs_model *model, struct fs_op *op)
{
    static const char *const targets[] = {"a",    "b",    "c",       "a/b", "b/c/a", ".",     "..",
                                          "../a", "../b", "./c//./", "b/",  "a/..",  "c/../b"};
    static const char *const xattrs[] = {"user.a", "user.b", "user.a.\xff"};
    static const unsigned renames[] = {0, 0, 0, RENAME_NOREPLACE, RENAME_EXCHANGE};
    static const unsigned sets[] = {0, 0, XATTR_CREATE, XATTR_REPLACE};
    static const uint32_t formats[] = {S_IFREG, S_IFIFO, S_IFSOCK};
    static const uint8_t values[XATTR_SIZE_MAX + 1] = "some\0bytes\xff and more of them";
    op->mode = 0700 | fs_random(model, 02000);
    op->name = op->kind == FS_SYMLINK ? FS_PICK(model, targets) : FS_PICK(model, xattrs);
    op->value = values;
    op->value_bytes = fs_random(model, 30);
    op->length_bytes = fs_random(model, 4) == 0 ? 0 : fs_random(model, 300000);
    op->times[0] = fs_make_time(model, true);
    op->times[1] = fs_make_time(model, op->times[0].tv_nsec != UTIME_OMIT);
    if (op->kind == FS_CREATE) {
        op->flags = fs_random(model, 3) == 0 ? O_EXCL : 0;
    } else if (op->kind == FS_MKNOD) {
        op->mode |= FS_PICK(model, formats);
    } else if (op->kind == FS_RENAME || op->kind == FS_LINK) {
        op->flags = op->kind == FS_RENAME ? FS_PICK(model, renames) : 0;
        bool replaces = op->kind == FS_RENAME && fs_random(model, 2) == 0;
        fs_find_path(model, replaces ? FS_STAT : FS_CREATE, &op->to);
    } else if (op->kind == FS_SETXATTR) {
        op->flags = FS_PICK(model, sets);
    } else if (op->kind == FS_SET_BASE) {
        op->to.base = 1 + fs_random(model, FS_BASES - 1);
    } else if (op->kind == FS_CHMOD && S_ISDIR(fs_peek(model, &op->path, op->follows).st_mode)) {
        op->mode |= fs_random(model, 2) == 0 ? S_ISGID : 0;
    }
}

/* Makes one argument invalid. All else is valid, since kernels differ in what they check first. */
static inline void fs_spoil(struct fs_model *model, struct fs_op *op)
{
    static char long_text[PATH_MAX + 1] = "user.";
    bool is_first = fs_random(model, 2) == 0;
    memset(long_text + strlen("user."), 'n', PATH_MAX - strlen("user."));
    op->path = (struct fs_path){.text = "new"};
    op->to = (struct fs_path){.base = op->kind == FS_SET_BASE, .text = "new"};
    if (op->kind >= FS_SETXATTR && op->kind != FS_LISTXATTR) {
        op->path.text[0] = '\0';
        op->flags = 0;
        op->name = is_first ? "unknown.a" : long_text;
        if (op->kind == FS_SETXATTR && fs_random(model, 2) == 0) {
            op->name = "user.a";
            op->value_bytes = XATTR_SIZE_MAX + 1;
        }
    } else if (op->kind == FS_SYMLINK) {
        op->name = is_first ? "" : long_text;
    } else if (op->kind == FS_MKNOD) {
        op->mode = (is_first ? S_IFDIR : S_IFMT) | 0700;
    } else if (op->kind == FS_RENAME) {
        op->flags = RENAME_NOREPLACE | RENAME_EXCHANGE;
    } else if (op->kind == FS_UTIMENS) {
        op->path.text[0] = '\0';
        op->times[is_first].tv_nsec = 1000000000;
    } else {
        bool is_empty = is_first && op->kind < FS_SET_BASE && op->kind != FS_LINK;
        snprintf(op->path.text, sizeof(op->path.text), "%.*s", is_empty ? 0 : NAME_MAX + 1,
                 long_text);
    }
}

static inline void fs_make_op(struct fs_model *model, struct fs_op *ret_op)
{
    static const enum fs_kind frequent[] = {FS_MKDIR,  FS_MKDIR,  FS_MKDIR,   FS_RENAME,
                                            FS_RENAME, FS_UNLINK, FS_SYMLINK, FS_SETXATTR,
                                            FS_LINK,   FS_RMDIR};
    enum fs_kind kind =
        fs_random(model, 10) < 4 ? FS_PICK(model, frequent) : fs_random(model, FS_KINDS);
    *ret_op = (struct fs_op){.kind = kind,
                             .follows = (fs_random(model, 3) != 0) != (kind == FS_READLINK)};
    fs_find_path(model, kind, &ret_op->path);
    if (kind >= FS_SET_BASE && fs_random(model, 6) == 0) {
        ret_op->path.text[0] = '\0';
    }
    fs_make_arguments(model, ret_op);
    if (fs_random(model, 25) == 0) {
        fs_spoil(model, ret_op);
    }
}

/* False for what must not be done, or what Linux file systems do not agree on. */
static inline bool fs_is_fit(const struct fs_model *model, const struct fs_op *op)
{
    if (fs_escapes(model, &op->path) || fs_escapes(model, &op->to)) {
        return false;
    }
    struct stat st = fs_peek(model, &op->path, op->follows);
    switch (op->kind) {
    case FS_CHMOD:
        return !S_ISLNK(st.st_mode);
    case FS_TRUNCATE: /* POSIX sets mtime only if the size changes */
        return !S_ISREG(st.st_mode) || (uint64_t)st.st_size != op->length_bytes;
    default:
        return op->kind < FS_SETXATTR || model->coverage->has_xattrs;
    }
}

/* ---- comparing ----------------------------------------------------------------------------- */

static inline void fs_differs(const struct fs_model *model, const struct fs_op *op,
                              const struct fs_result *wanted, const struct fs_result *got)
{
    static const char *const kinds[FS_KINDS] = {"create",      "mknod",    "mkdir",    "symlink",
                                                "link",        "unlink",   "rmdir",    "rename",
                                                "set_base",    "stat",     "readdir",  "readlink",
                                                "chmod",       "utimens",  "truncate", "setxattr",
                                                "removexattr", "getxattr", "listxattr"};
    print_error("seed %llu step %u: %s %u:\"%s\" to=%u:\"%s\" follows=%d flags=%u mode=%o "
                "name=\"%.20s\"\n",
                (unsigned long long)model->seed, model->step, kinds[op->kind], op->path.base,
                op->path.text, op->to.base, op->to.text, op->follows, op->flags, op->mode,
                op->name != NULL ? op->name : "");
    print_error("  Linux: %s %s\n", strerror(wanted->error), wanted->text);
    print_error("  got:   %s %s\n", strerror(got->error), got->text);
    fail();
}

/* Linux refuses O_CREAT through a target with a final slash before it looks at what is there. */
static inline bool fs_may_differ(const struct fs_model *model, const struct fs_op *op, int wanted,
                                 int got)
{
    return op->kind == FS_CREATE && wanted == EISDIR && got != 0 &&
           !S_ISDIR(fs_peek(model, &op->path, true).st_mode);
}

static inline void fs_compare(struct fs_model *model, const struct fs_op *op,
                              struct fs_result *ret_wanted)
{
    struct fs_result got = {0};
    *ret_wanted = (struct fs_result){0};
    fs_posix_apply(&model->local, op, ret_wanted);
    model->target->apply(model->target->arg, op, &got);
    if (!fs_may_differ(model, op, ret_wanted->error, got.error) &&
        (got.error != ret_wanted->error || strcmp(got.text, ret_wanted->text) != 0)) {
        fs_differs(model, op, ret_wanted, &got);
    }
}

/* Compares what is at op->path and all below it. */
// NOLINTNEXTLINE(misc-no-recursion)
static inline void fs_compare_tree(struct fs_model *model, struct fs_op *op)
{
    struct fs_result result;
    mode_t mode = fs_peek(model, &op->path, false).st_mode;
    op->kind = FS_STAT;
    fs_compare(model, op, &result);
    if (model->coverage->has_xattrs && (S_ISDIR(mode) || S_ISREG(mode))) {
        struct fs_result value;
        op->kind = FS_LISTXATTR;
        fs_compare(model, op, &result);
        op->kind = FS_GETXATTR;
        for (char *next = result.text; *next != '\0';) {
            op->name = strsep(&next, "/");
            fs_compare(model, op, &value);
        }
        op->name = NULL;
    }
    if (S_ISDIR(mode) || S_ISLNK(mode)) {
        op->kind = S_ISDIR(mode) ? FS_READDIR : FS_READLINK;
        fs_compare(model, op, &result);
    }
    size_t used = strlen(op->path.text);
    for (char *next = result.text; S_ISDIR(mode) && *next != '\0';) {
        snprintf(op->path.text + used, sizeof(op->path.text) - used, "%s%s", used > 0 ? "/" : "",
                 strsep(&next, "/"));
        fs_compare_tree(model, op);
    }
    op->path.text[used] = '\0';
}

/* The operation must fail, and the next comparison of the trees shows that it changed nothing. */
static inline void fs_use_removed_base(struct fs_model *model, const struct fs_op *op,
                                       unsigned base)
{
    const struct fs_op reset = {.kind = FS_SET_BASE, .to.base = base};
    struct fs_result wanted = {.error = model->target->removed_base_error};
    struct fs_result got = {0};
    model->target->apply(model->target->arg, op, &got);
    if (got.error == 0 || (base == op->path.base && got.error != wanted.error)) {
        fs_differs(model, op, &wanted, &got);
    }
    model->coverage->errors[got.error]++;
    fs_compare(model, &reset, &wanted);
}

static inline void fs_step(struct fs_model *model)
{
    struct fs_op op;
    struct fs_result result;
    fs_make_op(model, &op);
    if (!fs_is_fit(model, &op)) {
        return;
    }
    bool has_to = op.kind == FS_LINK || op.kind == FS_RENAME;
    unsigned base = has_to && !fs_base_is_removed(model, op.path.base) ? op.to.base : op.path.base;
    if (model->target->removed_base_error != 0 && fs_base_is_removed(model, base)) {
        fs_use_removed_base(model, &op, base);
        return;
    }
    fs_compare(model, &op, &result);
    model->coverage->succeeded[op.kind] += result.error == 0;
    model->coverage->errors[result.error]++;
}

/* ---- a run --------------------------------------------------------------------------------- */

static inline int fs_remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
    return remove(path);
}

/* After a failure, the Linux directory stays for a look. */
static inline void fs_model_run(const struct fs_target *target, uint64_t seed, unsigned steps,
                                struct fs_coverage *coverage)
{
    struct fs_model model = {.target = target, .coverage = coverage, .seed = seed};
    const char *tmp = getenv("TMPDIR");
    char dir[PATH_MAX];
    snprintf(dir, sizeof(dir), "%s/gfs-model-XXXXXX", tmp != NULL && *tmp != '\0' ? tmp : "/tmp");
    assert_non_null(mkdtemp(dir));
    assert_int_equal(chown(dir, geteuid(), getegid()), 0);
    removexattr(dir, "system.posix_acl_default");
    removexattr(dir, "system.posix_acl_access");
    assert_int_equal(chmod(dir, 0755), 0);
    assert_int_equal(stat(dir, &model.top), 0);
    assert_true(fs_posix_init(&model.local, dir));
    coverage->has_xattrs =
        setxattr(dir, "user.probe", "", 0, 0) == 0 && removexattr(dir, "user.probe") == 0;
    mode_t mask = umask(0);
    model.random = seed * 0x9e3779b97f4a7c15ULL;
    for (model.step = 1; model.step <= steps; model.step++) {
        fs_step(&model);
        if (model.step % FS_COMPARE_EVERY == 0) {
            if (target->reload != NULL && model.step % (2 * FS_COMPARE_EVERY) == 0) {
                target->reload(target->arg);
            }
            fs_compare_tree(&model, &(struct fs_op){0});
        }
    }
    umask(mask);
    fs_posix_release(&model.local);
    assert_int_equal(nftw(dir, fs_remove_one, 16, FTW_DEPTH | FTW_PHYS), 0);
}

#endif
