/*
 * Layer 2. Linked into each program of a build with COVERAGE=1. Sets one byte of the file MARKS for
 * each function that the program enters. The file is mapped, so the marks survive SIGKILL, and its
 * name is fixed, so they do not depend on the environment. Without the file nothing is recorded.
 */
#include <fcntl.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef MARKS
#define MARKS ""
#endif
#define HOOK __attribute__((no_instrument_function, visibility("hidden")))

/* An instrumented function is longer than this, so each has a byte of its own. See recorder.py. */
#define SLOT_BYTES 16

extern const char image_start[] __asm__("__ehdr_start") __attribute__((visibility("hidden")));
HOOK void enter(void *function, void *caller) __asm__("__cyg_profile_func_enter");
HOOK void leave(void *function, void *caller) __asm__("__cyg_profile_func_exit");

static volatile uint8_t *marks;
static uintptr_t mark_count;

/* The simulator replaces open and close, so this calls the kernel directly. */
__attribute__((constructor(101), no_instrument_function)) static void map_marks(void)
{
    int fd = (int)syscall(SYS_openat, AT_FDCWD, MARKS, O_RDWR | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    size_t size = (size_t)lseek(fd, 0, SEEK_END);
    void *mapped = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (mapped != MAP_FAILED) {
        marks = mapped;
        mark_count = size;
    }
    syscall(SYS_close, fd);
}

void enter(void *function, void *caller)
{
    uintptr_t slot = ((uintptr_t)function - (uintptr_t)image_start) / SLOT_BYTES;
    if (slot < mark_count && marks[slot] == 0) {
        marks[slot] = 1;
    }
}

void leave(void *function, void *caller)
{
}
