#include "watchdog.h"

#include <assert.h>
#include <errno.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>
#include <utlist.h>

#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/process/process.h"
#include "invalidate.h"
#include "signals.h"

#define TICK_MS         200U
#define ENDING_WAIT_MS  1000U  /* before a signal that ends the process interrupts its call */
#define HANDLED_WAIT_MS 10000U /* before another signal does; longer than a failover */
#define EXIT_STUCK_MS   3000U  /* after a signal to the daemon, while a request is unanswered */
#define EXIT_MS         30000U /* after such a signal, in any case */

enum state {
    RUNNING,
    PARKED,
    OUTDATED, /* an abandoned change has ended, and the kernel does not know its effect */
};

/* A request without a reply. The kernel limits their number. */
struct pending {
    struct fuse_in_header in;
    uint64_t nodes[2]; /* the second is the target of a rename or copy, or repeats the first */
    uint64_t since_ms;
    enum state state;
    bool is_abandoned;
    bool is_written;                 /* a WRITE whose data libgfs has */
    struct gfs_cancel_token *cancel; /* may be NULL */
    void *message;                   /* while it is parked */
    struct pending *prev, *next;
};

static struct {
    struct mount *mount;
    atomic_bool is_signalled;
    pthread_mutex_t lock;
    pthread_cond_t job_ended;
    struct pending *requests; /* in order of arrival */
    size_t abandoned_count;
    size_t job_count;
    atomic_bool is_stopping;
} dog = {.lock = PTHREAD_MUTEX_INITIALIZER, .job_ended = PTHREAD_COND_INITIALIZER};

static _Thread_local uint64_t serving; /* the last request that this thread took */

static uint64_t now_ms(void)
{
    return clock_now_us() / 1000;
}

/* ---- kinds of requests ---- */

static bool has_reply(uint32_t opcode)
{
    return opcode != FUSE_FORGET && opcode != FUSE_BATCH_FORGET && opcode != FUSE_INTERRUPT &&
           opcode != FUSE_NOTIFY_REPLY;
}

static bool is_release(uint32_t opcode)
{
    return opcode == FUSE_RELEASE || opcode == FUSE_RELEASEDIR;
}

static bool is_listing(uint32_t opcode)
{
    return opcode == FUSE_READDIR || opcode == FUSE_READDIRPLUS;
}

static bool is_query(uint32_t opcode)
{
    return opcode == FUSE_LOOKUP || opcode == FUSE_GETATTR || opcode == FUSE_READLINK ||
           opcode == FUSE_OPEN || opcode == FUSE_OPENDIR || opcode == FUSE_STATFS ||
           opcode == FUSE_ACCESS || opcode == FUSE_GETXATTR || opcode == FUSE_LISTXATTR ||
           opcode == FUSE_GETLK || opcode == FUSE_LSEEK || is_listing(opcode);
}

static bool is_change(uint32_t opcode)
{
    return !is_query(opcode) && opcode != FUSE_READ && opcode != FUSE_FSYNC;
}

static uint64_t second_node(const struct fuse_in_header *in)
{
    if (in->opcode == FUSE_RENAME || in->opcode == FUSE_RENAME2) {
        return ((const struct fuse_rename_in *)(in + 1))->newdir;
    }
    if (in->opcode == FUSE_COPY_FILE_RANGE) {
        return ((const struct fuse_copy_file_range_in *)(in + 1))->nodeid_out;
    }
    return in->nodeid;
}

/* ---- the table; all with the lock ---- */

/* Such a request may be waiting for a page, or be parked behind one that is. So the READ or WRITE
 * of that page must pass it, which changes the outcome of neither. */
static bool lets_data_pass(const struct pending *request)
{
    uint32_t opcode = request->in.opcode;
    return request->is_written || opcode == FUSE_SETLK || opcode == FUSE_SETLKW ||
           opcode == FUSE_FLUSH;
}

static bool holds_back(const struct pending *earlier, const struct pending *later)
{
    uint32_t opcode = earlier->in.opcode;
    bool shares_node = false;
    if ((later->in.opcode == FUSE_READ || later->in.opcode == FUSE_WRITE) &&
        lets_data_pass(earlier)) {
        return false;
    }
    for (size_t i = 0; i < 2; i++) {
        shares_node |= earlier->nodes[i] == later->nodes[0] || earlier->nodes[i] == later->nodes[1];
    }
    return earlier->is_abandoned && earlier->state != OUTDATED && shares_node &&
           (is_change(opcode) || is_release(later->in.opcode) ||
            (is_listing(opcode) && is_listing(later->in.opcode)));
}

static bool must_wait(const struct pending *request)
{
    const struct pending *earlier = dog.abandoned_count > 0 ? dog.requests : request;
    while (earlier != request && !holds_back(earlier, request)) {
        earlier = earlier->next;
    }
    return earlier != request;
}

static void take_out(struct pending *request)
{
    dog.abandoned_count -= request->is_abandoned;
    DL_DELETE(dog.requests, request);
}

static void pending_free(struct pending *request)
{
    free(request->message);
    free(request);
}

/* ---- libfuse's reads and writes ---- */

/* False: it is parked. */
static bool admit(const struct fuse_in_header *in)
{
    struct pending *request = need_memory(sizeof(*request));
    *request =
        (struct pending){.in = *in, .nodes = {in->nodeid, second_node(in)}, .since_ms = now_ms()};
    serving = in->unique;
    pthread_mutex_lock(&dog.lock);
    DL_APPEND(dog.requests, request);
    bool waits = must_wait(request);
    if (waits) {
        request->state = PARKED;
        request->message = memcpy(need_memory(in->len), in, in->len);
    }
    pthread_mutex_unlock(&dog.lock);
    return !waits;
}

static ssize_t read_request(int fd, void *buffer, size_t size_bytes, void *arg)
{
    const struct fuse_in_header *in = buffer;
    for (;;) {
        ssize_t bytes = read(fd, buffer, size_bytes);
        if (bytes < (ssize_t)sizeof(*in) || !has_reply(in->opcode) || admit(in)) {
            return bytes;
        }
    }
}

void watchdog_note_written(void)
{
    struct pending *request;
    pthread_mutex_lock(&dog.lock);
    DL_SEARCH_SCALAR(dog.requests, request, in.unique, serving);
    assert(request != NULL && request->in.opcode == FUSE_WRITE);
    request->is_written = true;
    pthread_mutex_unlock(&dog.lock);
}

void watchdog_cancel_with(struct gfs_cancel_token *cancel)
{
    struct pending *request;
    pthread_mutex_lock(&dog.lock);
    DL_SEARCH_SCALAR(dog.requests, request, in.unique, serving);
    assert(request != NULL);
    request->cancel = cancel;
    if (request->is_abandoned) {
        gfs_cancel(cancel);
    }
    pthread_mutex_unlock(&dog.lock);
}

/* Only the invalidation of attributes waits neither for a page nor for a directory's lock. */
static bool may_block(const struct iovec *notification)
{
    const struct fuse_out_header *out = notification[0].iov_base;
    const struct fuse_notify_inval_inode_out *inode = notification[1].iov_base;
    return out->error != FUSE_NOTIFY_INVAL_INODE || inode->off >= 0;
}

static ssize_t write_reply(int fd, struct iovec *parts, int count, void *arg)
{
    const struct fuse_out_header *out = parts[0].iov_base;
    if (out->unique == 0) {
        assert(serving == 0 || !may_block(parts)); /* see pages.h */
        return writev(fd, parts, count);
    }
    struct pending *request;
    pthread_mutex_lock(&dog.lock);
    DL_SEARCH_SCALAR(dog.requests, request, in.unique, out->unique);
    bool is_late = request != NULL && request->is_abandoned;
    if (is_late && is_change(request->in.opcode)) {
        request->state = OUTDATED;
    } else if (request != NULL) {
        take_out(request);
        pending_free(request);
    }
    pthread_mutex_unlock(&dog.lock);
    if (is_late) {
        errno = ENOENT;
        return -1;
    }
    return writev(fd, parts, count);
}

/* ---- jobs: they may block, so each has a thread ---- */

static void end_job(void)
{
    pthread_mutex_lock(&dog.lock);
    dog.job_count--;
    pthread_cond_signal(&dog.job_ended);
    pthread_mutex_unlock(&dog.lock);
}

static void *run_job(void *arg)
{
    struct pending *job = arg;
    if (job->message != NULL) {
        serving = job->in.unique;
        const struct fuse_buf buffer = {.size = job->in.len, .mem = job->message};
        fuse_session_process_buf(dog.mount->session, &buffer);
    }
    for (size_t i = 0; job->message == NULL && i < 2; i++) {
        const struct gfs_invalidation what = {.struct_size = sizeof(what),
                                              .inode = mount_swap_root(dog.mount, job->nodes[i]),
                                              .data = true};
        invalidate_changed(dog.mount, &what);
    }
    pending_free(job);
    end_job();
    return NULL;
}

/* If there is no thread, the next tick tries again. */
static void start_job(struct pending *request)
{
    pthread_t thread;
    struct pending *job = need_memory(sizeof(*job));
    *job = *request;
    if (pthread_create(&thread, NULL, run_job, job) != 0) {
        free(job);
        return;
    }
    pthread_detach(thread);
    dog.job_count++;
    if (request->state == PARKED) {
        request->state = RUNNING;
        request->message = NULL;
    } else {
        take_out(request);
        pending_free(request);
    }
}

/* ---- ticks ---- */

/* A process that goes on repeats its call, so that must be harmless. A READ may be a page fault,
 * where an error is SIGBUS. */
static bool is_interrupted(const struct pending *request, uint64_t waited_ms)
{
    if (request->is_abandoned || request->in.pid == 0 || is_release(request->in.opcode) ||
        waited_ms < ENDING_WAIT_MS) {
        return false;
    }
    enum signals_kind kind = signals_of_thread(request->in.pid);
    return kind == SIGNALS_ENDING || (kind == SIGNALS_HANDLED && waited_ms >= HANDLED_WAIT_MS &&
                                      is_query(request->in.opcode));
}

static void abandon(struct pending *request)
{
    const struct fuse_out_header out = {.len = sizeof(out),
                                        .error = -EINTR,
                                        .unique = request->in.unique};
    if (write(fuse_session_fd(dog.mount->session), &out, sizeof(out)) < 0) {
        return;
    }
    request->is_abandoned = true;
    dog.abandoned_count++;
    if (request->cancel != NULL) {
        gfs_cancel(request->cancel);
    }
    /* A FLUSH must still run: it releases the process's locks. */
    if (request->state == PARKED && request->in.opcode != FUSE_FLUSH) {
        take_out(request);
        pending_free(request);
    }
}

/* Returns for how long the oldest request has waited. */
static uint64_t tick(void)
{
    struct pending *request, *next;
    uint64_t longest_ms = 0;
    pthread_mutex_lock(&dog.lock);
    uint64_t now = now_ms();
    DL_FOREACH_SAFE (dog.is_stopping ? NULL : dog.requests, request, next) {
        uint64_t waited_ms = now - request->since_ms;
        longest_ms = waited_ms > longest_ms ? waited_ms : longest_ms;
        if (request->state == OUTDATED || (request->state == PARKED && !must_wait(request))) {
            start_job(request);
        } else if (is_interrupted(request, waited_ms)) {
            abandon(request);
        }
    }
    pthread_mutex_unlock(&dog.lock);
    return longest_ms;
}

/* It counts as a job, because the connection is freed after watchdog_stop. */
static void check_credential(void)
{
    pthread_mutex_lock(&dog.lock);
    bool is_connected = !dog.is_stopping;
    dog.job_count += is_connected;
    pthread_mutex_unlock(&dog.lock);
    if (is_connected) {
        credential_log_expiry(gfs_credential_end_ms(dog.mount->fs) / 1000);
        end_job();
    }
}

static __attribute__((noreturn)) void *watch(void *arg)
{
    uint64_t signalled_ms = 0;
    for (;;) {
        clock_sleep_us((uint64_t)TICK_MS * 1000);
        bool is_stuck = tick() >= EXIT_STUCK_MS;
        invalidate_missed(dog.mount);
        check_credential();
        signalled_ms += atomic_load(&dog.is_signalled) ? TICK_MS : 0;
        if (signalled_ms >= (is_stuck ? EXIT_STUCK_MS : EXIT_MS)) {
            break;
        }
    }
    log_plain("gfs-mount: the cluster does not answer; unsynced writes are lost");
    pthread_mutex_lock(&dog.lock);
    if (!dog.is_stopping) {
        fuse_session_unmount(dog.mount->session);
    }
    log_flush();
    _exit(1);
}

static void on_signal(int signo)
{
    if (!atomic_exchange(&dog.is_signalled, true) && !dog.is_stopping) {
        fuse_session_exit(dog.mount->session);
    }
}

bool watchdog_start(struct mount *mount)
{
    static const struct fuse_custom_io IO = {.read = read_request, .writev = write_reply};
    const struct sigaction action = {.sa_handler = on_signal};
    pthread_t thread;
    sigset_t signals;
    dog.mount = mount;
    int code = -fuse_session_custom_io(mount->session, &IO, fuse_session_fd(mount->session));
    if (code == 0) {
        thread_signals_block(&signals);
        code = pthread_create(&thread, NULL, watch, NULL);
        thread_signals_restore(&signals);
    }
    if (code != 0) {
        log_plain("gfs-mount: cannot watch requests: %s", strerror(code));
        return false;
    }
    pthread_detach(thread);
    sigaction(SIGTERM, &action, NULL);
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGHUP, &action, NULL);
    return true;
}

void watchdog_stop(void)
{
    pthread_mutex_lock(&dog.lock);
    while (dog.job_count > 0) {
        pthread_cond_wait(&dog.job_ended, &dog.lock);
    }
    dog.is_stopping = true;
    pthread_mutex_unlock(&dog.lock);
}
