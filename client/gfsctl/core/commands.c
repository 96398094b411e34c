/* commands: the one table; dispatch, --help and docs/reference/gfsctl.md come from it. */
#include <stdlib.h>
#include <string.h>

#include "ctl.h"

extern struct ctl_command commands_end[] __asm__("__stop_ctl_commands");
size_t ctl_command_count;

static int by_place(const void *one, const void *other)
{
    const struct ctl_command *a = one, *b = other;
    return a->group != b->group ? (int)a->group - (int)b->group : a->place - b->place;
}

void ctl_commands_init(void)
{
    ctl_command_count = ((uintptr_t)commands_end - (uintptr_t)ctl_commands) / sizeof *ctl_commands;
    qsort(ctl_commands, ctl_command_count, sizeof *ctl_commands, by_place);
}

const struct ctl_command *ctl_command_find(const char *name)
{
    for (size_t i = 0; i < ctl_command_count; i++) {
        if (!strcmp(ctl_commands[i].name, name)) {
            return &ctl_commands[i];
        }
    }
    return NULL;
}

enum ctl_exit ctl_no_check(struct ctl *ctl)
{
    return CTL_OK;
}
