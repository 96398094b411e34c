#include "device.h"

#define FUSE_USE_VERSION 312
#include <errno.h>
#include <fcntl.h>
#include <fuse3/fuse_lowlevel.h>
#include <linux/fuse.h>
#include <poll.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/loop/loop.h"
#include "common/mounts/mounts.h"
#include "common/process/process.h"
#include "common/subprocess/subprocess.h"

/* Of protocol 7.40, which Debian 12's header lacks. */
#define NOTIFY_RESEND     7
#define FLAGS2_HAS_RESEND (1U << 7)

#define REQUEST_MAX_BYTES (2U << 20)
#define REFUSE_MAX_MS     10000U
/* Closing the device fails a waiting request with ECONNABORTED, but auto_unmount needs ENOTCONN. */
#define REFUSE_LINGER_MS 200U
#define REFUSE_POLL_MS   20

dev_t device_number(const char *mountpoint)
{
    struct statx st;
    if (statx(AT_FDCWD, mountpoint, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, 0, &st) != 0) {
        return 0;
    }
    return makedev(st.stx_dev_major, st.stx_dev_minor);
}

static bool read_init(struct device *device)
{
    const struct fuse_in_header *in = (const struct fuse_in_header *)device->init;
    const struct fuse_init_in *init = (const struct fuse_init_in *)(in + 1);
    ssize_t bytes = read(device->fd, device->init, sizeof(device->init));
    if (bytes < (ssize_t)sizeof(*in) || in->opcode != FUSE_INIT) {
        log_plain("gfs-mount: /dev/fuse: %s", strerror(bytes < 0 ? errno : EPROTO));
        return false;
    }
    device->init_bytes = (size_t)bytes;
    device->can_resend = (init->flags2 & FLAGS2_HAS_RESEND) != 0;
    return true;
}

bool device_mount(struct device *device, const char *mountpoint, const char *options)
{
    static const struct fuse_lowlevel_ops NO_OPS;
    struct fuse_args args = FUSE_ARGS_INIT(0, NULL);
    struct fuse_session *session = NULL;
    if (fuse_opt_add_arg(&args, "gfs-mount") == 0 && fuse_opt_add_arg(&args, "-o") == 0 &&
        fuse_opt_add_arg(&args, options) == 0) {
        session = fuse_session_new(&args, &NO_OPS, sizeof(NO_OPS), NULL);
    }
    fuse_opt_free_args(&args);
    if (session == NULL) {
        return false;
    }
    if (fuse_session_mount(session, mountpoint) != 0) {
        fuse_session_destroy(session);
        return false;
    }
    device->session = session;
    device->fd = fuse_session_fd(session);
    device->number = device_number(mountpoint);
    fcntl(device->fd, F_SETFD, FD_CLOEXEC);
    return read_init(device);
}

/* libfuse knows only the original path. */
static void unmount_moved(const char *point)
{
    const char *const argv[] = {"fusermount3", "-uqz", point, NULL};
    if (umount2(point, MNT_DETACH | UMOUNT_NOFOLLOW) != 0) {
        subprocess_run(argv[0], argv, NULL, NULL, NULL);
    }
}

void device_unmount(struct device *device, const char *mountpoint)
{
    if (device->session == NULL) {
        return;
    }
    struct mounts_entry entry;
    bool has_moved = false;
    if (device_number(mountpoint) == device->number) {
        fuse_session_unmount(device->session);
    } else {
        /* The number of a file system that is gone may be another's by now. */
        has_moved = mounts_find_device(device->number, &entry) &&
                    device_number(entry.point) == device->number && !device_is_gone(device->fd);
    }
    fuse_session_destroy(device->session); /* first, so that no request of the unmount waits */
    device->session = NULL;
    if (has_moved) {
        unmount_moved(entry.point);
    }
}

bool device_is_gone(int fd)
{
    struct pollfd polled = {.fd = fd};
    return poll(&polled, 1, 0) == 1;
}

static bool send_header(int fd, uint64_t unique, int32_t error)
{
    const struct fuse_out_header out = {.len = sizeof(out), .error = error, .unique = unique};
    return write(fd, &out, sizeof(out)) == sizeof(out);
}

bool device_resend(int fd)
{
    return send_header(fd, 0, NOTIFY_RESEND);
}

/* It works only if the control file system is mounted. */
static void abort_connection(dev_t number)
{
    char digits[16] = "";
    char *first = digits + sizeof(digits) - 1;
    for (unsigned rest = minor(number); rest > 0; rest /= 10) {
        *--first = (char)('0' + rest % 10);
    }
    char path[64];
    stpcpy(stpcpy(stpcpy(path, "/sys/fs/fuse/connections/"), first), "/abort");
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd >= 0) {
        ssize_t written = write(fd, "1", 1);
        (void)written;
        close(fd);
    }
}

static void refuse_one(int fd)
{
    static uint64_t request[REQUEST_MAX_BYTES / sizeof(uint64_t)];
    const struct fuse_in_header *in = (const struct fuse_in_header *)request;
    if (read(fd, request, sizeof(request)) >= (ssize_t)sizeof(*in) && in->opcode != FUSE_FORGET &&
        in->opcode != FUSE_BATCH_FORGET && in->opcode != FUSE_INTERRUPT) {
        send_header(fd, in->unique, -ENOTCONN);
    }
}

void device_refuse(int fd, dev_t number, int pipe_fd)
{
    fcntl(fd, F_SETFL, O_NONBLOCK);
    uint64_t began_ms = clock_now_us() / 1000, resent_ms = 0;
    for (uint64_t now_ms = began_ms; now_ms - began_ms < REFUSE_MAX_MS && !device_is_gone(fd);
         now_ms = clock_now_us() / 1000) {
        if (now_ms - began_ms >= REFUSE_LINGER_MS && device_is_gone(pipe_fd)) {
            return;
        }
        /* Repeatedly, because a dying thread may still take a request. */
        if (now_ms - resent_ms >= REFUSE_POLL_MS) {
            resent_ms = now_ms;
            if (!device_resend(fd) && !device_is_gone(fd)) {
                abort_connection(number);
            }
        }
        struct pollfd polled = {.fd = fd, .events = POLLIN};
        if (poll(&polled, 1, REFUSE_POLL_MS) == 1) {
            refuse_one(fd);
        }
    }
}

/* The kernel raises the size before it copies the bytes of a store, but only if there are some. So
 * this stores a last byte that cannot be read, and changes no data. */
void device_extend_size(int fd, uint64_t node, uint64_t size_bytes)
{
    struct fuse_notify_store_out store = {.nodeid = node, .offset = size_bytes - 1, .size = 1};
    struct fuse_out_header header = {.len = sizeof(header) + sizeof(store) + store.size,
                                     .error = FUSE_NOTIFY_STORE};
    const struct iovec parts[] = {{&header, sizeof(header)},
                                  {&store, sizeof(store)},
                                  {NULL, store.size}};
    ssize_t refused = writev(fd, parts, 3);
    (void)refused;
}
