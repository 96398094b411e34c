/* gfsctl: the command line of the cluster. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "args.h"
#include "client/gfsctl/core/core.h"
#include "client/gfsctl/users/users.h"
#include "common/process/process.h"
#include "gfs_progress.h"
#include "help.h"
#include "operands.h"
#include "path_operands.h"
#include "trace.h"

static void main_show_progress(const char *text)
{
    fprintf(stderr, "gfsctl: %s\n", OUT_SAFE(text));
}

static enum ctl_exit main_run(struct ctl *ctl)
{
    enum ctl_exit result = ctl->command->check(ctl);
    if (result != CTL_OK)
        return result;
    if (ctl->command->options[CTL_OPTION_LOCAL] || ctl_has(ctl, CTL_OPTION_LOCAL)) {
        result = ctl->command->run(ctl);
        gfs_disconnect(ctl->fs); /* if it has connected itself */
        return result;
    }
    result = connect_open(ctl);
    if (result != CTL_OK)
        return result;
    result = trace_begin(ctl);
    if (result == CTL_OK)
        result = operands_run(ctl);
    trace_end(ctl);
    uint32_t age_ms = gfs_shadow_age_ms(ctl->fs);
    if (age_ms != 0)
        fprintf(stderr, "gfsctl: as of %u.%03u s ago, from a follower\n", age_ms / 1000,
                age_ms % 1000);
    gfs_disconnect(ctl->fs);
    return result;
}

static bool main_help(struct ctl *ctl)
{
    if (ctl->topic)
        help_topic(ctl->topic);
    else if (ctl->help && ctl->command)
        help_command(ctl->command);
    else if (ctl->is_brief_help)
        help_brief();
    else if (ctl->help)
        help_program();
    else if (ctl->version)
        help_version(ctl);
    else if (ctl->markdown)
        help_markdown();
    else
        return false;
    return true;
}

/* Each is opened for the other direction, so that using it still fails with EBADF. */
static void main_hold_closed_descriptors(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0 &&
            open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY) < 0) {
            return;
        }
    }
}

int main(int argc, char **argv)
{
    atomic_bool given_up = false;
    struct ctl ctl = {
        .out_is_terminal = isatty(STDOUT_FILENO),
        .given_up = &given_up,
    };
    main_hold_closed_descriptors();
    ctl_commands_init();
    accounts_use_cluster(&ctl);
    sink_install();
    descriptors_raise();      /* each cluster that it works with takes one for each chunkserver */
    signal(SIGPIPE, SIG_IGN); /* a closed connection must not kill us */
    enum ctl_exit result = args_parse(&ctl, argc, argv);
    ctl.shows_progress =
        ctl.progress == CTL_WHEN_AUTO ? isatty(STDERR_FILENO) : ctl.progress == CTL_WHEN_ALWAYS;
    long_call_watch(ctl.shows_progress ? main_show_progress : NULL);
    if (result == CTL_OK && !main_help(&ctl)) {
        struct path_operands paths;
        result = path_operands_resolve(&ctl, &paths);
        result = result == CTL_OK ? main_run(&ctl) : result;
        path_operands_release(&paths);
    }
    enum ctl_exit flushed = out_finish(&ctl);
    free(ctl.args);
    interrupt_deliver();
    return result == CTL_OK ? flushed : result;
}
