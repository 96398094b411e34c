#include "thread_background.h"

#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#define THREAD_BACKGROUND_NICE 10

void thread_background(void)
{
    /* On Linux a thread has a nice value of its own; without it all works, less evenly. */
    (void)setpriority(PRIO_PROCESS, (id_t)syscall(SYS_gettid), THREAD_BACKGROUND_NICE);
}
