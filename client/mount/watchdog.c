#include "watchdog.h"

#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "client/lib/inode/inode.h"
#include "client/mount/kernel/kernel.h"
#include "common/base/base.h"
#include "common/loop/loop.h"
#include "common/process/process.h"
#include "monitor.h"
#include "request.h"
#include "supervised.h"

#define TICK_MS         200U
#define HANDLED_WAIT_MS 10000U /* for a handled signal; longer than a failover */
#define EXIT_STUCK_MS   3000U  /* after a signal to the daemon, while a request is unanswered */
#define EXIT_MS         30000U /* after such a signal, in any case */
#define TRIM_INODES     10000U /* forgotten ones, after which memory is returned */

static struct {
    pthread_t server;
    atomic_bool is_signalled;
    pthread_mutex_t lock;              /* held through a tick */
    struct mount *mount;               /* NULL: stopped */
    size_t most_inodes;                /* since memory was returned */
    char masters[SAVED_MASTERS_BYTES]; /* as saved */
} dog = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* A process that goes on repeats its call, so that must be harmless. A READ may be a page fault,
 * where an error is SIGBUS, or a read-ahead that has outlived its process. */
static bool is_interrupted(const struct request_wait *wait)
{
    switch (signals_of_thread(wait->thread)) {
    case SIGNALS_GONE:
        return wait->type == VFS_READ && !(wait->flags & O_DIRECT);
    case SIGNALS_HANDLED:
        return wait->waited_ms >= HANDLED_WAIT_MS && vfs_op_is_query(wait->type);
    case SIGNALS_ENDING:
        return true;
    default:
        return false;
    }
}

static void return_memory(struct vfs *vfs)
{
    size_t count = vfs_inode_count(vfs);
    dog.most_inodes = MAX(dog.most_inodes, count);
    if (dog.most_inodes - count >= MAX(TRIM_INODES, count)) {
        malloc_trim(0);
        dog.most_inodes = count;
    }
}

static void save_masters(const struct mount *mount)
{
    char masters[SAVED_MASTERS_BYTES];
    inode_list_masters(mount->fs, masters);
    if (strcmp(masters, dog.masters) != 0) {
        saved_set_masters(mount->daemon.state_fd, memcpy(dog.masters, masters, sizeof(masters)));
    }
}

static void tick(struct mount *mount)
{
    credential_log_expiry(gfs_credential_end_ms(mount->fs) / 1000);
    return_memory(mount->vfs);
    monitor_retry(mount);
    save_masters(mount);
    /* An invalidation may need an answer to a request, and could not be killed without one. */
    if (dog.is_signalled && vfs_stop(mount->vfs)) {
        fuse_session_exit(mount->session);
        /* NOLINTNEXTLINE(bugprone-bad-signal-to-kill-thread): it only interrupts the loop's wait */
        pthread_kill(dog.server, SIGTERM);
    }
}

static __attribute__((noreturn)) void *watch(void *arg)
{
    for (uint64_t signalled_ms = 0;; signalled_ms += dog.is_signalled ? TICK_MS : 0) {
        clock_sleep_us((uint64_t)TICK_MS * 1000);
        bool is_stuck = request_interrupt(is_interrupted) >= EXIT_STUCK_MS;
        pthread_mutex_lock(&dog.lock);
        if (signalled_ms >= (is_stuck ? EXIT_STUCK_MS : EXIT_MS)) {
            break;
        }
        if (dog.mount != NULL) {
            tick(dog.mount);
        }
        pthread_mutex_unlock(&dog.lock);
    }
    log_plain("gfs-mount: the cluster does not answer; unsynced writes are lost");
    supervised_ending();
    log_flush();
    _exit(1);
}

static void on_signal(int signo)
{
    dog.is_signalled = true;
}

bool watchdog_start(struct mount *mount)
{
    const struct sigaction action = {.sa_handler = on_signal};
    pthread_t thread;
    dog.mount = mount;
    dog.server = pthread_self();
    int code = thread_start_masked(watch, NULL, &thread);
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
    dog.mount = NULL;
    pthread_mutex_unlock(&dog.lock);
}
