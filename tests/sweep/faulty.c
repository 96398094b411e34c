/*
 * faulty: a library that is loaded before a daemon and makes one of its calls fail.
 *
 * A place is a call as the program's text has it: the function and the stack above it, as addresses
 * in the modules. GFS_FAULT_RECORD=FILE writes every place once that the program comes by;
 * GFS_FAULT=PLACE,PLACE:once fails the first call from each, PLACE:always also every later call of
 * the same class, from anywhere: memory is used up, the disk is full. GFS_FAULT_HIT=FILE gets a
 * line with the place and the error when it happens. Failing by place and not by number reaches
 * each line of code once, in any order of the threads.
 *
 * A function has a list of errors. Once, it gives the one that the place's hash picks; for good,
 * the first. Decision 51 says which calls are left alone.
 *
 * sweep.py records, then fails every place in turn.
 */
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <link.h>
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#define FAULTY_DEPTH       14 /* frames that tell places apart */
#define FAULTY_SKIP        2  /* our own */
#define FAULTY_PLACES_MAX  (1u << 16)
#define FAULTY_TARGETS_MAX 64
#define FAULTY_MODULES_MAX 64
#define FAULTY_LINE_BYTES  2048
#define FAULTY_SITE_MASK   0xffff000000000000u /* of a place: what is known without the stack */

enum faulty_class {
    FAULTY_MEMORY,
    FAULTY_OPEN,
    FAULTY_READ,
    FAULTY_WRITE,
    FAULTY_SYNC,
    FAULTY_MAP,
    FAULTY_NAME,
    FAULTY_NET,
    FAULTY_THREAD,
    FAULTY_DB,
    FAULTY_WATCH,
    FAULTY_SIGNAL, /* EINTR is all that these give: never for good */
};
static const char *const class_names[] = {"memory", "open", "read",   "write", "sync",  "map",
                                          "name",   "net",  "thread", "db",    "watch", "signal"};

struct faulty_module {
    uintptr_t begin;
    uintptr_t end;
    uintptr_t base;
    char name[128];
};

struct faulty_target {
    uint64_t place;
    atomic_bool was_hit;
};

/* Written by the constructor, before there are threads; the atomics later, by any. */
static struct {
    bool ready;
    int record_fd;
    bool always;
    struct faulty_target targets[FAULTY_TARGETS_MAX];
    size_t target_count;
    atomic_size_t targets_left;
    struct faulty_module modules[FAULTY_MODULES_MAX];
    size_t module_count;
    _Atomic uint64_t places[FAULTY_PLACES_MAX];
    atomic_int failing_class; /* -1: none yet */
} faulty = {.record_fd = -1, .failing_class = -1};

static __thread bool inside;

extern void *__libc_malloc(size_t size);
extern void *__libc_calloc(size_t count, size_t size);
extern void *__libc_realloc(void *old, size_t size);
extern void *__libc_memalign(size_t alignment, size_t size);

static int module_note(struct dl_phdr_info *info, size_t size, void *arg)
{
    (void)size;
    (void)arg;
    if (faulty.module_count == FAULTY_MODULES_MAX)
        return 1;
    struct faulty_module *module = &faulty.modules[faulty.module_count++];
    module->base = info->dlpi_addr;
    module->begin = UINTPTR_MAX;
    for (size_t i = 0; i < info->dlpi_phnum; i++) {
        const ElfW(Phdr) *part = &info->dlpi_phdr[i];
        if (part->p_type != PT_LOAD)
            continue;
        uintptr_t begin = info->dlpi_addr + part->p_vaddr;
        module->begin = begin < module->begin ? begin : module->begin;
        module->end = begin + part->p_memsz > module->end ? begin + part->p_memsz : module->end;
    }
    snprintf(module->name, sizeof(module->name), "%s",
             info->dlpi_name[0] != '\0' ? info->dlpi_name : "main");
    return 0;
}

/* Says where a daemon dies, which is not where the fault was, then lets it. */
static void on_death(int number)
{
    void *frames[FAULTY_DEPTH];
    inside = true;
    backtrace_symbols_fd(frames, backtrace(frames, FAULTY_DEPTH), STDERR_FILENO);
    signal(number, SIG_DFL);
    raise(number);
}

static void targets_parse(const char *list)
{
    const char *at = list;
    while (faulty.target_count < FAULTY_TARGETS_MAX) {
        char *end;
        faulty.targets[faulty.target_count++].place = strtoull(at, &end, 16);
        if (*end != ',')
            break;
        at = end + 1;
    }
    faulty.targets_left = faulty.target_count;
    faulty.always = strstr(list, ":always") != NULL;
}

static int file_append(const char *path)
{
    return path == NULL ? -1 : open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
}

__attribute__((constructor)) static void faulty_start(void)
{
    inside = true;
    signal(SIGSEGV, on_death);
    signal(SIGABRT, on_death);
    void *frames[4];
    backtrace(frames, 4); /* loads what it needs, now */
    dl_iterate_phdr(module_note, NULL);
    const char *targets = getenv("GFS_FAULT");
    if (targets != NULL)
        targets_parse(targets);
    faulty.record_fd = file_append(getenv("GFS_FAULT_RECORD"));
    faulty.ready = true;
    inside = false;
}

static const struct faulty_module *module_find(uintptr_t address)
{
    for (size_t i = 0; i < faulty.module_count; i++) {
        if (address >= faulty.modules[i].begin && address < faulty.modules[i].end)
            return &faulty.modules[i];
    }
    return NULL;
}

static uint64_t hash_add(uint64_t hash, uint64_t word)
{
    for (int i = 0; i < 8; i++, word >>= 8)
        hash = (hash ^ (word & 0xff)) * 0x100000001b3u;
    return hash;
}

static bool place_is_new(uint64_t place)
{
    for (uint32_t i = 0; i < FAULTY_PLACES_MAX; i++) {
        _Atomic uint64_t *slot = &faulty.places[(place + i) % FAULTY_PLACES_MAX];
        uint64_t seen = 0;
        if (atomic_compare_exchange_strong(slot, &seen, place))
            return true;
        if (seen == place)
            return false;
    }
    return false;
}

static void place_record(uint64_t place, enum faulty_class class, const char *function,
                         void *const *frames, int count)
{
    char line[FAULTY_LINE_BYTES];
    int len = snprintf(line, sizeof(line), "%016llx %s %s", (unsigned long long)place,
                       class_names[class], function);
    for (int i = 0; i < count; i++) {
        const struct faulty_module *module = module_find((uintptr_t)frames[i]);
        if (module == NULL || len > (int)sizeof(line) - 160)
            break;
        len += snprintf(line + len, sizeof(line) - (size_t)len, " %s+%lx", module->name,
                        (unsigned long)((uintptr_t)frames[i] - module->base));
    }
    line[len++] = '\n';
    if (write(faulty.record_fd, line, (size_t)len) != len)
        _exit(98);
}

/* Each target fails the first call that comes by, whichever thread makes it. */
static bool target_meet(uint64_t place, enum faulty_class class, int error)
{
    for (size_t i = 0; i < faulty.target_count; i++) {
        struct faulty_target *target = &faulty.targets[i];
        if (target->place != place || atomic_exchange(&target->was_hit, true))
            continue;
        if (faulty.always)
            atomic_store(&faulty.failing_class, (int)class);
        atomic_fetch_sub(&faulty.targets_left, 1);
        int fd = file_append(getenv("GFS_FAULT_HIT"));
        if (dprintf(fd, "%016llx %s\n", (unsigned long long)place, strerrorname_np(error)) < 0)
            _exit(98);
        close(fd);
        return true;
    }
    return false;
}

/* The function and, if that is the daemon's own, the instruction that calls it. */
static uint64_t site_of(const char *function, uintptr_t caller)
{
    const struct faulty_module *ours = &faulty.modules[0];
    uint64_t hash = 0xcbf29ce484222325u;
    for (const char *c = function; *c != '\0'; c++)
        hash = (hash ^ (uint64_t)*c) * 0x100000001b3u;
    return hash_add(hash, caller >= ours->begin && caller < ours->end ? caller - ours->base : 0);
}

/* Unwinding costs a hundred times an allocation: only calls that may be a target pay for it. */
static bool site_is_wanted(uint64_t site)
{
    for (size_t i = 0; i < faulty.target_count; i++) {
        const struct faulty_target *target = &faulty.targets[i];
        if (((target->place ^ site) & FAULTY_SITE_MASK) == 0 && !atomic_load(&target->was_hit))
            return true;
    }
    return faulty.record_fd >= 0;
}

static uint64_t place_of(uint64_t site, enum faulty_class class, void *const *frames, int count)
{
    /* Which of a library's many allocations under one call of ours fails makes no difference. */
    const struct faulty_module *ours = &faulty.modules[0];
    bool is_ours = false;
    for (int i = 0; i < count && class == FAULTY_MEMORY; i++)
        is_ours = is_ours || module_find((uintptr_t)frames[i]) == ours;
    uint64_t place = site;
    for (int i = 0; i < count; i++) {
        const struct faulty_module *module = module_find((uintptr_t)frames[i]);
        if (module != NULL && (module == ours || !is_ours))
            place = hash_add(place, (uintptr_t)frames[i] - module->base);
    }
    return (site & FAULTY_SITE_MASK) | (place & ~FAULTY_SITE_MASK);
}

/* Is this call to fail? Then errno is one of the errors. Noted as a place when recording. */
static bool __attribute__((noinline))
call_fails(enum faulty_class class, const char *function, void *caller, const int *errors,
           size_t error_count)
{
    if (!faulty.ready || inside)
        return false;
    if (atomic_load(&faulty.failing_class) == (int)class) {
        errno = errors[0];
        return true;
    }
    if (faulty.record_fd < 0 && atomic_load(&faulty.targets_left) == 0)
        return false;
    uint64_t site = site_of(function, (uintptr_t)caller);
    if (!site_is_wanted(site))
        return false;
    inside = true;
    void *frames[FAULTY_DEPTH];
    int count = backtrace(frames, FAULTY_DEPTH) - FAULTY_SKIP;
    uint64_t place = place_of(site, class, frames + FAULTY_SKIP, count);
    if (faulty.record_fd >= 0 && place_is_new(place))
        place_record(place, class, function, frames + FAULTY_SKIP, count);
    int error = errors[faulty.always ? 0 : (place >> 16) % error_count];
    bool hit = target_meet(place, class, error);
    if (hit)
        errno = error;
    inside = false;
    return hit;
}

/* In a hook, with the errors that its function can give. */
#define FAILS(class, ...)                                                                \
    call_fails(class, __func__, __builtin_return_address(0), (const int[]){__VA_ARGS__}, \
               sizeof((const int[]){__VA_ARGS__}) / sizeof(int))

static bool is_file(int fd)
{
    if (fd <= STDERR_FILENO || inside)
        return false;
    struct stat info;
    inside = true;
    bool is_regular = fstat(fd, &info) == 0 && S_ISREG(info.st_mode);
    inside = false;
    return is_regular;
}

/* The function of the same name in the library behind this one. */
#define REAL(name)                                        \
    static __typeof__(name) *real;                        \
    if (real == NULL) {                                   \
        bool before = inside;                             \
        inside = true;                                    \
        real = (__typeof__(real))dlsym(RTLD_NEXT, #name); \
        inside = before;                                  \
    }

#define HOOK(type, name, params, args, when, failed, class, ...)         \
    type name params                                                     \
    {                                                                    \
        REAL(name)                                                       \
        return (when) && FAILS(class, __VA_ARGS__) ? failed : real args; \
    }

/* ---- memory ---------------------------------------------------------------------------------- */

void *malloc(size_t size)
{
    return FAILS(FAULTY_MEMORY, ENOMEM) ? NULL : __libc_malloc(size);
}

void *calloc(size_t count, size_t size)
{
    return FAILS(FAULTY_MEMORY, ENOMEM) ? NULL : __libc_calloc(count, size);
}

void *realloc(void *old, size_t size)
{
    return size > 0 && FAILS(FAULTY_MEMORY, ENOMEM) ? NULL : __libc_realloc(old, size);
}

void *aligned_alloc(size_t alignment, size_t size)
{
    return FAILS(FAULTY_MEMORY, ENOMEM) ? NULL : __libc_memalign(alignment, size);
}

int posix_memalign(void **ret, size_t alignment, size_t size)
{
    void *memory = FAILS(FAULTY_MEMORY, ENOMEM) ? NULL : __libc_memalign(alignment, size);
    if (memory == NULL)
        return ENOMEM;
    *ret = memory;
    return 0;
}

char *strdup(const char *text)
{
    size_t bytes = strlen(text) + 1;
    char *copy = FAILS(FAULTY_MEMORY, ENOMEM) ? NULL : __libc_malloc(bytes);
    return copy == NULL ? NULL : memcpy(copy, text, bytes);
}

/* ---- files ----------------------------------------------------------------------------------- */

#define NO_DESCRIPTOR EMFILE, ENFILE, ENOMEM
#define NOT_OPENED    NO_DESCRIPTOR, EACCES, EIO, EINTR
#define NOT_WRITTEN   ENOSPC, EDQUOT, EIO, EINTR

int open(const char *path, int flags, ...)
{
    REAL(open)
    va_list args;
    va_start(args, flags);
    bool creates = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
    mode_t mode = creates ? va_arg(args, mode_t) : 0;
    va_end(args);
    if (creates ? FAILS(FAULTY_OPEN, NOT_OPENED, ENOSPC) : FAILS(FAULTY_OPEN, NOT_OPENED))
        return -1;
    return real(path, flags, mode);
}

/* It tells of a write that failed late, and the descriptor is gone all the same. */
int close(int fd)
{
    REAL(close)
    bool was_written = is_file(fd) && (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY;
    int result = real(fd);
    return was_written && FAILS(FAULTY_SYNC, EIO, ENOSPC) ? -1 : result;
}

int fcntl(int fd, int command, ...)
{
    REAL(fcntl)
    va_list args;
    va_start(args, command);
    void *arg = va_arg(args, void *);
    va_end(args);
    bool locks = command == F_SETLK && ((const struct flock *)arg)->l_type != F_UNLCK;
    return locks && FAILS(FAULTY_NAME, ENOLCK) ? -1 : real(fd, command, arg);
}

/* The C library's own calls of read do not come by here. */
char *fgets(char *line, int size, FILE *file)
{
    REAL(fgets)
    if (!FAILS(FAULTY_READ, EIO))
        return real(line, size, file);
    file->_flags |= _IO_ERR_SEEN;
    return NULL;
}

size_t fread(void *buf, size_t size, size_t count, FILE *file)
{
    REAL(fread)
    if (!FAILS(FAULTY_READ, EIO))
        return real(buf, size, count, file);
    file->_flags |= _IO_ERR_SEEN;
    return 0;
}

HOOK(FILE *, fopen, (const char *path, const char *mode), (path, mode), true, NULL, FAULTY_OPEN,
     NOT_OPENED)
HOOK(FILE *, fopen64, (const char *path, const char *mode), (path, mode), true, NULL, FAULTY_OPEN,
     NOT_OPENED)
HOOK(FILE *, fdopen, (int fd, const char *mode), (fd, mode), true, NULL, FAULTY_MEMORY, ENOMEM)
HOOK(DIR *, opendir, (const char *path), (path), true, NULL, FAULTY_OPEN, NOT_OPENED)
HOOK(int, dup, (int fd), (fd), true, -1, FAULTY_OPEN, EMFILE)
HOOK(ssize_t, read, (int fd, void *buf, size_t count), (fd, buf, count), is_file(fd), -1,
     FAULTY_READ, EIO, ENOMEM, EINTR)
HOOK(ssize_t, pread, (int fd, void *buf, size_t count, off_t offset), (fd, buf, count, offset),
     is_file(fd), -1, FAULTY_READ, EIO, ENOMEM, EINTR)
HOOK(ssize_t, write, (int fd, const void *buf, size_t count), (fd, buf, count), is_file(fd), -1,
     FAULTY_WRITE, NOT_WRITTEN)
HOOK(ssize_t, pwrite, (int fd, const void *buf, size_t count, off_t offset),
     (fd, buf, count, offset), is_file(fd), -1, FAULTY_WRITE, NOT_WRITTEN)
HOOK(int, ftruncate, (int fd, off_t length), (fd, length), true, -1, FAULTY_WRITE, EIO, EINTR)
HOOK(int, fallocate, (int fd, int mode, off_t offset, off_t length), (fd, mode, offset, length),
     true, -1, FAULTY_WRITE, NOT_WRITTEN)
HOOK(int, fsync, (int fd), (fd), true, -1, FAULTY_SYNC, EIO, ENOSPC)
HOOK(int, fdatasync, (int fd), (fd), true, -1, FAULTY_SYNC, EIO, ENOSPC)
HOOK(void *, mmap, (void *at, size_t length, int prot, int flags, int fd, off_t offset),
     (at, length, prot, flags, fd, offset), fd >= 0, MAP_FAILED, FAULTY_MAP, ENOMEM)
HOOK(int, rename, (const char *from, const char *to), (from, to), true, -1, FAULTY_NAME, EIO,
     EACCES, ENOSPC)
HOOK(int, link, (const char *from, const char *to), (from, to), true, -1, FAULTY_NAME, EIO, EACCES,
     ENOSPC)
HOOK(int, unlink, (const char *path), (path), true, -1, FAULTY_NAME, EIO, EACCES)
HOOK(int, rmdir, (const char *path), (path), true, -1, FAULTY_NAME, EIO, EACCES)
HOOK(int, mkdir, (const char *path, mode_t mode), (path, mode), true, -1, FAULTY_NAME, EACCES, EIO,
     ENOSPC)
HOOK(int, fchmod, (int fd, mode_t mode), (fd, mode), true, -1, FAULTY_NAME, EIO, EPERM)
HOOK(int, access, (const char *path, int mode), (path, mode), true, -1, FAULTY_NAME, EACCES, EIO,
     ENOMEM)
HOOK(int, stat, (const char *path, struct stat *ret), (path, ret), true, -1, FAULTY_NAME, EIO,
     EACCES, ENOMEM)
HOOK(int, fstat, (int fd, struct stat *ret), (fd, ret), true, -1, FAULTY_NAME, EIO, ENOMEM)
HOOK(int, fstatat, (int dir, const char *path, struct stat *ret, int flags),
     (dir, path, ret, flags), true, -1, FAULTY_NAME, EIO, EACCES, ENOMEM)
HOOK(int, statvfs, (const char *path, struct statvfs *ret), (path, ret), true, -1, FAULTY_NAME, EIO,
     EACCES, EINTR)
HOOK(int, fstatvfs, (int fd, struct statvfs *ret), (fd, ret), true, -1, FAULTY_NAME, EIO, EINTR)
HOOK(struct dirent *, readdir, (DIR * dir), (dir), true, NULL, FAULTY_READ, EIO)
HOOK(int, flock, (int fd, int operation), (fd, operation), true, -1, FAULTY_NAME, ENOLCK)

/* ---- network, events, threads ---------------------------------------------------------------- */

HOOK(int, socket, (int domain, int type, int protocol), (domain, type, protocol), true, -1,
     FAULTY_OPEN, NO_DESCRIPTOR, ENOBUFS)
HOOK(int, accept4, (int fd, struct sockaddr *addr, socklen_t *len, int flags),
     (fd, addr, len, flags), true, -1, FAULTY_OPEN, NO_DESCRIPTOR, ECONNABORTED, EINTR)
HOOK(int, bind, (int fd, const struct sockaddr *addr, socklen_t len), (fd, addr, len), true, -1,
     FAULTY_NET, EADDRINUSE, EADDRNOTAVAIL, EACCES)
HOOK(int, listen, (int fd, int backlog), (fd, backlog), true, -1, FAULTY_NET, EADDRINUSE)
HOOK(int, connect, (int fd, const struct sockaddr *addr, socklen_t len), (fd, addr, len), true, -1,
     FAULTY_NET, ENETUNREACH, EADDRNOTAVAIL, ECONNREFUSED)
HOOK(int, setsockopt, (int fd, int level, int name, const void *value, socklen_t len),
     (fd, level, name, value, len), true, -1, FAULTY_NET, ENOMEM, ENOPROTOOPT)
HOOK(int, getsockname, (int fd, struct sockaddr *addr, socklen_t *len), (fd, addr, len), true, -1,
     FAULTY_NET, ENOBUFS)
HOOK(int, getpeername, (int fd, struct sockaddr *addr, socklen_t *len), (fd, addr, len), true, -1,
     FAULTY_NET, ENOTCONN)
HOOK(int, getaddrinfo,
     (const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **ret),
     (host, port, hints, ret), true, EAI_SYSTEM, FAULTY_NET, NO_DESCRIPTOR)
HOOK(ssize_t, send, (int fd, const void *buf, size_t len, int flags), (fd, buf, len, flags), true,
     -1, FAULTY_NET, ENOBUFS, ECONNRESET, EINTR)
HOOK(ssize_t, sendmsg, (int fd, const struct msghdr *message, int flags), (fd, message, flags),
     true, -1, FAULTY_NET, ENOBUFS, ECONNRESET, EINTR)
HOOK(ssize_t, recv, (int fd, void *buf, size_t len, int flags), (fd, buf, len, flags), true, -1,
     FAULTY_NET, ENOMEM, ECONNRESET, EINTR)
HOOK(ssize_t, readv, (int fd, const struct iovec *parts, int count), (fd, parts, count), true, -1,
     FAULTY_NET, ENOMEM, ECONNRESET, EINTR)
HOOK(int, eventfd, (unsigned count, int flags), (count, flags), true, -1, FAULTY_OPEN,
     NO_DESCRIPTOR)
HOOK(int, pipe2, (int fds[2], int flags), (fds, flags), true, -1, FAULTY_OPEN, EMFILE, ENFILE)
HOOK(int, pipe, (int fds[2]), (fds), true, -1, FAULTY_OPEN, EMFILE, ENFILE)
HOOK(int, epoll_create1, (int flags), (flags), true, -1, FAULTY_OPEN, NO_DESCRIPTOR)
HOOK(int, epoll_create, (int size), (size), true, -1, FAULTY_OPEN, NO_DESCRIPTOR)
HOOK(int, epoll_ctl, (int epoll, int op, int fd, struct epoll_event *event), (epoll, op, fd, event),
     op == EPOLL_CTL_ADD, -1, FAULTY_WATCH, ENOSPC, ENOMEM)
HOOK(int, epoll_wait, (int epoll, struct epoll_event *events, int count, int timeout_ms),
     (epoll, events, count, timeout_ms), true, -1, FAULTY_SIGNAL, EINTR)
HOOK(ssize_t, getrandom, (void *buf, size_t len, unsigned flags), (buf, len, flags), true, -1,
     FAULTY_SIGNAL, EINTR)

int pthread_create(pthread_t *ret, const pthread_attr_t *attr, void *(*run)(void *), void *arg)
{
    REAL(pthread_create)
    return FAILS(FAULTY_THREAD, EAGAIN) ? EAGAIN : real(ret, attr, run, arg);
}

/* ---- LevelDB: an error that came from below -------------------------------------------------- */

static void db_error(char **errptr)
{
    static const char text[] = "IO error: a fault: Input/output error";
    *errptr = __libc_malloc(sizeof(text));
    if (*errptr != NULL)
        memcpy(*errptr, text, sizeof(text));
}

void *leveldb_open(const void *options, const char *name, char **errptr);
char *leveldb_get(void *db, const void *options, const char *key, size_t key_len, size_t *ret_len,
                  char **errptr);
void leveldb_put(void *db, const void *options, const char *key, size_t key_len, const char *value,
                 size_t value_len, char **errptr);
void leveldb_write(void *db, const void *options, void *batch, char **errptr);
void leveldb_iter_get_error(const void *iter, char **errptr);
void leveldb_destroy_db(const void *options, const char *name, char **errptr);

void *leveldb_open(const void *options, const char *name, char **errptr)
{
    REAL(leveldb_open)
    if (!FAILS(FAULTY_DB, EIO))
        return real(options, name, errptr);
    db_error(errptr);
    return NULL;
}

char *leveldb_get(void *db, const void *options, const char *key, size_t key_len, size_t *ret_len,
                  char **errptr)
{
    REAL(leveldb_get)
    if (!FAILS(FAULTY_DB, EIO))
        return real(db, options, key, key_len, ret_len, errptr);
    db_error(errptr);
    *ret_len = 0;
    return NULL;
}

void leveldb_put(void *db, const void *options, const char *key, size_t key_len, const char *value,
                 size_t value_len, char **errptr)
{
    REAL(leveldb_put)
    if (FAILS(FAULTY_DB, EIO))
        db_error(errptr);
    else
        real(db, options, key, key_len, value, value_len, errptr);
}

void leveldb_write(void *db, const void *options, void *batch, char **errptr)
{
    REAL(leveldb_write)
    if (FAILS(FAULTY_DB, EIO))
        db_error(errptr);
    else
        real(db, options, batch, errptr);
}

void leveldb_iter_get_error(const void *iter, char **errptr)
{
    REAL(leveldb_iter_get_error)
    if (FAILS(FAULTY_DB, EIO))
        db_error(errptr);
    else
        real(iter, errptr);
}

void leveldb_destroy_db(const void *options, const char *name, char **errptr)
{
    REAL(leveldb_destroy_db)
    if (FAILS(FAULTY_DB, EIO))
        db_error(errptr);
    else
        real(options, name, errptr);
}
