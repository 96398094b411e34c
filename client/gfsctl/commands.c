/* commands: the one table; dispatch, --help and docs/reference/gfsctl.md come from it. */
#include <string.h>

#include "client/gfsctl/files/files.h"
#include "client/gfsctl/machine/machine.h"
#include "client/gfsctl/replication/replication.h"
#include "client/gfsctl/snapshots/snapshots.h"
#include "client/gfsctl/users/users.h"

const struct ctl_command ctl_commands[] = {
#define UNWRAP(...) __VA_ARGS__
#define COMMAND(name, usage, summary, text, examples, options, min, max, check, run, group, nth, \
                ...)                                                                             \
    {name,  usage, summary,           text,           examples,   {UNWRAP options}, min, max,    \
     check, run,   CTL_GROUP_##group, .place = (nth), __VA_ARGS__},
#include "client/gfsctl/core/commands.tbl"
#undef COMMAND
};

const size_t ctl_command_count = sizeof ctl_commands / sizeof *ctl_commands;

const struct ctl_command *ctl_command_find(const char *name)
{
    for (size_t i = 0; i < ctl_command_count; i++)
        if (!strcmp(ctl_commands[i].name, name))
            return &ctl_commands[i];
    return NULL;
}

enum ctl_exit ctl_no_check(struct ctl *ctl)
{
    return CTL_OK;
}
