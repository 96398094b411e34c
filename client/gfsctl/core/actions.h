/* actions: a command whose first operand chooses what it does. Layer 7. */
#ifndef GFSCTL_ACTIONS_H
#define GFSCTL_ACTIONS_H

#include "ctl.h"

/* A table ends with a zeroed row. Its first row lists, and is the default. */
struct ctl_action {
    const char *name;
    const char *operands;
    int least, most; /* -1: any number */
    bool takes_options;
    int argument;
    enum ctl_exit (*run)(const struct ctl *ctl, int argument);
};

/* NULL: a usage error was printed. */
const struct ctl_action *ctl_action_find(const struct ctl *ctl, const struct ctl_action *table);

/* Defines COMMAND_check and COMMAND_run. */
#define CTL_ACTIONS_DEFINE(command, table)                               \
    static enum ctl_exit command##_check(struct ctl *ctl)                \
    {                                                                    \
        return ctl_action_find(ctl, table) != NULL ? CTL_OK : CTL_USAGE; \
    }                                                                    \
    static enum ctl_exit command##_run(struct ctl *ctl)                  \
    {                                                                    \
        const struct ctl_action *action = ctl_action_find(ctl, table);   \
        return action->run(ctl, action->argument);                       \
    }

#endif
