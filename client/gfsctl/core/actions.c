#include "actions.h"

#include <string.h>

const struct ctl_action *ctl_action_find(const struct ctl *ctl, const struct ctl_action *table)
{
    const struct ctl_action *action = table;
    bool is_default = ctl->arg_count == 0 || strcmp(ctl->args[0], "list") == 0;
    int count = ctl->arg_count > 0 ? ctl->arg_count - 1 : 0;
    while (!is_default && action->name != NULL && strcmp(action->name, ctl->args[0]) != 0) {
        action++;
    }
    if (action->name == NULL) {
        (void)ctl_usage(ctl, "unknown action '%s'; use %s", ctl->args[0], ctl->command->usage);
    } else if (count < action->least || (action->most >= 0 && count > action->most)) {
        (void)ctl_usage(ctl, "%s takes %s", action->name,
                        action->most != 0 ? action->operands : "no operand");
    } else if (!action->takes_options && ctl_options_overlap(ctl->options, ctl->command->options)) {
        (void)ctl_usage(ctl, "%s takes no options", action->name);
    } else {
        return action;
    }
    return NULL;
}
