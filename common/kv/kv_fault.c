#include "kv_fault.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define KV_FAULT_MAPS       "/proc/self/maps"
#define KV_FAULT_LINE_BYTES 8192
/* Tables tracked by name; with more, every directory counts as affected. */
#define KV_FAULT_TABLES 64u
/* Each replaced page adds mappings, and a process may have 65,530: after this many faults a whole
 * mapping is replaced at once. */
#define KV_FAULT_SINGLE_PAGES 1024u
/* A table's footer, the trailer of its index block and the number of that block's restarts. */
#define KV_FAULT_TAIL_BYTES (48u + 5u + 4u)

struct kv_fault_table {
    _Atomic bool ready; /* name is there */
    char name[KV_FAULT_NAME_BYTES];
};

/* The mapping that contains an address. */
struct kv_fault_map {
    uintptr_t start;
    uintptr_t end;
    char name[KV_FAULT_NAME_BYTES]; /* directory/file */
};

/* Global, since signal handlers are process-wide and take no argument. */
static struct {
    bool survives;
    int maps_fd; /* open from the start: a fault comes when there may be no descriptor left */
    uintptr_t page_bytes;
    _Atomic uint64_t count;
    _Atomic uint32_t taken;
    _Atomic uint32_t last;
    struct kv_fault_table tables[KV_FAULT_TABLES];
} fault = {.maps_fd = -1};

/* ---- which mapping: only calls that a signal handler may make -------------------------------- */

static const char *hex_read(const char *at, uintptr_t *ret_number)
{
    uintptr_t number = 0;
    for (;; at++) {
        unsigned digit = *at >= '0' && *at <= '9'   ? (unsigned)(*at - '0')
                         : *at >= 'a' && *at <= 'f' ? (unsigned)(*at - 'a') + 10
                                                    : 16;
        if (digit == 16)
            break;
        number = number * 16 + digit;
    }
    *ret_number = number;
    return at;
}

static bool tail_is(const char *text, size_t len, const char *tail)
{
    size_t tail_len = strlen(tail);
    return len >= tail_len && memcmp(text + len - tail_len, tail, tail_len) == 0;
}

/* Takes directory/file of the path of a table or a segment; false for other files. */
static bool name_take(const char *path, char ret_name[KV_FAULT_NAME_BYTES])
{
    size_t len = strlen(path);
    if (tail_is(path, len, " (deleted)"))
        len -= strlen(" (deleted)");
    if (!tail_is(path, len, ".ldb") && !tail_is(path, len, ".sst") &&
        !tail_is(path, len, "/segment"))
        return false;
    size_t from = len;
    for (unsigned slashes = 0; from > 0; from--) {
        slashes += path[from - 1] == '/';
        if (slashes == 2)
            break;
    }
    if (len - from >= KV_FAULT_NAME_BYTES)
        return false;
    memcpy(ret_name, path + from, len - from);
    ret_name[len - from] = '\0';
    return true;
}

/* "start-end r--s offset device inode   path". True: address lies in it, and it is a table. */
static bool line_take(const char *line, uintptr_t address, bool *ret_over,
                      struct kv_fault_map *ret_map)
{
    const char *at = hex_read(line, &ret_map->start);
    ret_map->end = ret_map->start;
    if (*at == '-')
        at = hex_read(at + 1, &ret_map->end);
    *ret_over = ret_map->end > address;
    const char *path = strchr(at, '/');
    return *ret_over && ret_map->start <= address && strncmp(at, " r--s ", 6) == 0 &&
           path != NULL && name_take(path, ret_map->name);
}

static bool map_find(uintptr_t address, struct kv_fault_map *ret_map)
{
    char text[KV_FAULT_LINE_BYTES];
    size_t held = 0;
    off_t offset = 0;
    for (;;) {
        ssize_t got = pread(fault.maps_fd, text + held, sizeof(text) - held, offset);
        if (got <= 0)
            return false;
        offset += got;
        held += (size_t)got;
        char *line = text;
        char *end;
        while ((end = memchr(line, '\n', held - (size_t)(line - text))) != NULL) {
            bool over;
            *end = '\0';
            bool found = line_take(line, address, &over, ret_map);
            if (over)
                return found;
            line = end + 1;
        }
        held -= (size_t)(line - text);
        memmove(text, line, held);
        if (held == sizeof(text))
            return false;
    }
}

/* ---- the handler ----------------------------------------------------------------------------- */

/* Must run before the filler page becomes visible. */
static void fault_note(const char *name)
{
    uint32_t taken = atomic_load(&fault.taken);
    for (uint32_t i = 0; i < taken && i < KV_FAULT_TABLES; i++) {
        struct kv_fault_table *table = &fault.tables[i];
        if (atomic_load(&table->ready) && strcmp(table->name, name) == 0)
            goto out;
    }
    uint32_t slot = atomic_fetch_add(&fault.taken, 1);
    if (slot < KV_FAULT_TABLES) {
        strcpy(fault.tables[slot].name, name);
        atomic_store(&fault.tables[slot].ready, true);
        atomic_store(&fault.last, slot);
    }
out:
    atomic_fetch_add(&fault.count, 1);
}

/*
 * LevelDB must see an error in the filler, never an entry: it parses zeros as an entry with an
 * empty key, and fails an assertion. 0xff ends no varint, and is an impossible restart count. But
 * LevelDB rereads the restart count of the index block, the last before the footer, without
 * checking it: there we put zeros, which mean an empty block.
 */
static void filler_make(uint8_t *made, uintptr_t start, uintptr_t bytes,
                        const struct kv_fault_map *map)
{
    uintptr_t last = map->end - fault.page_bytes;
    uintptr_t zeros = last - KV_FAULT_TAIL_BYTES; /* the file ends somewhere in its last page */
    memset(made, 0xff, bytes);
    if (start + bytes > zeros) {
        uintptr_t from = start > zeros ? start : zeros;
        memset(made + (from - start), 0, start + bytes - from);
    }
}

static bool filler_put(uintptr_t address, const struct kv_fault_map *map)
{
    uintptr_t start = address & ~(fault.page_bytes - 1);
    uintptr_t bytes = fault.page_bytes;
    if (atomic_load(&fault.count) > KV_FAULT_SINGLE_PAGES) {
        start = map->start;
        bytes = map->end - map->start;
    }
    /* Fill it at another address first, or other threads could see it half done. */
    void *made = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (made == MAP_FAILED)
        return false;
    filler_make(made, start, bytes, map);
    if (mprotect(made, bytes, PROT_READ) == 0 &&
        mremap(made, bytes, bytes, MREMAP_MAYMOVE | MREMAP_FIXED, (void *)start) == (void *)start)
        return true;
    munmap(made, bytes);
    return false;
}

static void say(const char *text)
{
    ssize_t put = write(STDERR_FILENO, text, strlen(text));
    (void)put;
}

static void on_bus(int signo, siginfo_t *info, void *context)
{
    int saved = errno;
    struct kv_fault_map map;
    uintptr_t address = (uintptr_t)info->si_addr;
    if (info->si_code == BUS_ADRERR && map_find(address, &map)) {
        if (fault.survives) {
            fault_note(map.name);
            if (filler_put(address, &map)) {
                errno = saved;
                return;
            }
        }
        say("disk read error in a page of ");
        say(map.name);
        say("\n");
    }
    /* Die by the signal: the faulting instruction raises it again on return, or else we do. */
    signal(signo, SIG_DFL);
    if (info->si_code <= 0)
        raise(signo);
}

/* ---- the rest -------------------------------------------------------------------------------- */

static enum gfs_err fault_install(bool survives)
{
    struct sigaction action = {.sa_sigaction = on_bus, .sa_flags = SA_SIGINFO};
    if (fault.maps_fd < 0)
        fault.maps_fd = open(KV_FAULT_MAPS, O_RDONLY | O_CLOEXEC);
    if (fault.maps_fd < 0)
        return GFS_ERR_LOCAL;
    fault.page_bytes = (uintptr_t)sysconf(_SC_PAGESIZE);
    fault.survives = survives;
    sigemptyset(&action.sa_mask);
    return sigaction(SIGBUS, &action, NULL) == 0 ? GFS_OK : GFS_ERR_LOCAL;
}

enum gfs_err kv_fault_survive(void)
{
    return fault_install(true);
}

enum gfs_err kv_fault_tell(void)
{
    return fault_install(false);
}

uint64_t kv_fault_count(void)
{
    return atomic_load(&fault.count);
}

bool kv_fault_in(const char *directory)
{
    uint32_t taken = atomic_load(&fault.taken);
    size_t len = strlen(directory);
    if (taken > KV_FAULT_TABLES)
        return true;
    for (uint32_t i = 0; i < taken; i++) {
        const struct kv_fault_table *table = &fault.tables[i];
        /* An entry that is not ready yet is for a filler page that nobody has seen. */
        if (atomic_load(&table->ready) && strncmp(table->name, directory, len) == 0 &&
            table->name[len] == '/')
            return true;
    }
    return false;
}

void kv_fault_last(char ret_name[KV_FAULT_NAME_BYTES])
{
    const struct kv_fault_table *table = &fault.tables[atomic_load(&fault.last)];
    ret_name[0] = '\0';
    if (atomic_load(&table->ready))
        strcpy(ret_name, table->name);
}
