/* commands: the one table; dispatch, --help and docs/reference/gfsctl.md come from it. */
#include <string.h>

#include "client/gfsctl/cluster/cluster.h"
#include "client/gfsctl/drill/drills.h"
#include "client/gfsctl/files/files.h"
#include "client/gfsctl/machine/machine.h"
#include "client/gfsctl/replication/replication.h"
#include "client/gfsctl/serve/serve.h"
#include "client/gfsctl/snapshots/snapshots.h"
#include "client/gfsctl/status/status_command.h"
#include "client/gfsctl/teams/teams.h"
#include "client/gfsctl/transfer/transfer.h"
#include "client/gfsctl/users/users.h"
#include "client/gfsctl/watch/watch.h"
#include "complete.h"
#include "help.h"
#include "shell.h"

const struct ctl_command ctl_commands[] = {
// clang-format off
#include "commands_transfer.tbl"
#include "commands_files.tbl"
#include "commands_cluster.tbl"
#include "commands_users.tbl"
#include "commands_machine.tbl"
#include "commands_serve.tbl"
#include "commands_drill.tbl"
    // clang-format on
    {"chmod",
     "[-R] MODE PATH...",
     "change permissions",
     "MODE is octal or symbolic, as in chmod(1). Permissions are enforced only in clusters that "
     "require credentials; see gfsctl help security.",
     "gfsctl chmod 640 /etc/app.conf\n"
     "gfsctl chmod -R u=rwX,go=rX /films",
     {CTL_WITH(RECURSIVE)},
     2,
     -1,
     owner_check_mode,
     owner_chmod},
    {"chown",
     "[-R] OWNER[:GROUP]|:GROUP PATH...",
     "change the owner or group",
     "A new file belongs to the user who created it. The cluster stores numeric ids; names are "
     "looked up in the CA's names file (gfsctl help security), then on this machine. In a "
     "cluster that requires credentials, only the group admin may change a file's owner.",
     "gfsctl chown ann:staff /films/movie.mkv\n"
     "gfsctl chown -R 1000 /home/ann",
     {CTL_WITH(RECURSIVE)},
     2,
     -1,
     owner_check,
     owner_chown},
    {"shell",
     "",
     "run commands interactively, with history and completion",
     "Type gfsctl commands without the word gfsctl; quoting works as in sh, but each command "
     "takes one line. A line that ends with a backslash is refused, and ends a script. "
     "cd [PATH|-] changes "
     "the working directory in the cluster, pwd prints it, and relative paths start from it. Tab "
     "completes commands, options and paths, and the arrow keys recall earlier lines. Ctrl-C "
     "interrupts the running command; exit or Ctrl-D leaves the shell. If standard input is not "
     "a terminal, the exit status is that of the last command.",
     "gfsctl shell\n"
     "gfsctl --cluster home shell <commands",
     {0},
     0,
     0,
     NULL,
     shell_run},
    {"complete",
     "-- WORD...",
     "print completions, for the scripts of bash, zsh and fish",
     "WORD... is the command line after gfsctl, without quoting. The last word, which may be "
     "empty, is the one to complete. Prints one candidate per line, followed by a tab and a "
     "description. The line :files means that local files are candidates too.",
     "gfsctl complete -- ls --re\n"
     "gfsctl complete -- ls /films/",
     {CTL_WITH(LOCAL)},
     1,
     -1,
     NULL,
     complete_run},
    {"status",
     "[--details] | clear [ID]",
     "show whether the cluster is healthy, and what to do",
     "Shows masters, chunkservers, gateways, mounts, writable space, degraded data, repair, "
     "limits, "
     "credentials and the last backup. Each problem comes with the next command. The exit status "
     "is 0 if the cluster is healthy, else 1; hints do not count. It waits 3 s for a leader, "
     "unless --timeout is given.\n\n"
     "A gateway or mount that ends without a clean stop is a problem until it starts again. clear "
     "removes all of those from the list, or the one with this ID.",
     "gfsctl status\n"
     "gfsctl status --details\n"
     "gfsctl status clear",
     {CTL_WITH(DETAILS), CTL_WITH(LOCAL)},
     0,
     2,
     NULL,
     status_run},
    {"version",
     "",
     "print the version of gfsctl",
     NULL,
     "gfsctl version",
     {CTL_WITH(LOCAL)},
     0,
     0,
     NULL,
     help_version},
};

const size_t ctl_command_count = sizeof ctl_commands / sizeof *ctl_commands;

const struct ctl_command *ctl_command_find(const char *name)
{
    for (size_t i = 0; i < ctl_command_count; i++)
        if (!strcmp(ctl_commands[i].name, name))
            return &ctl_commands[i];
    return NULL;
}
