#include "operands.h"

#include <stdlib.h>

#include "client/gfsctl/core/core.h"

/* Each operand is held back until the next one or the end, to know whether there are several. */
struct operands {
    const struct ctl *ctl;
    const char *target; /* by CTL_INTO */
    char *held;
    bool are_several;
    unsigned number;
    enum ctl_exit result;
};

static void run_held(struct operands *operands)
{
    char *target =
        operands->target && operands->are_several ? ctl_join(operands->target, "") : NULL;
    const char *args[] = {operands->held, target ? target : operands->target, NULL};
    struct ctl one = *operands->ctl;
    one.args = args;
    one.arg_count = operands->target ? 2 : 1;
    one.number = operands->are_several ? ++operands->number : 0;
    one.go_on = operands->are_several ? CTL_GO_ON_NAMES : NULL;
    if (one.command->run(&one) != CTL_OK)
        operands->result = CTL_FAILED;
    free(target);
    free(operands->held);
    operands->held = NULL;
}

static enum ctl_exit add(void *arg, const char *path, const struct gfs_attr *attr)
{
    struct operands *operands = arg;
    if (operands->held) {
        operands->are_several = true;
        run_held(operands);
    }
    operands->held = ctl_escape(path, false);
    return ctl_is_over(operands->ctl) ? CTL_FAILED : CTL_OK;
}

enum ctl_exit operands_run(struct ctl *ctl)
{
    uint64_t how = ctl->command->options;
    int count = how & CTL_INTO ? ctl->arg_count - 1 : ctl->arg_count;
    if (!(how & (CTL_EACH | CTL_INTO)) || count == 0)
        return ctl->command->run(ctl);
    struct operands operands = {.ctl = ctl,
                                .target = how & CTL_INTO ? ctl->args[count] : NULL,
                                .are_several = count > 1};
    for (int i = 0; i < count && !ctl_is_over(ctl); i++) {
        /* No globbing with --follow: the first match would never finish. */
        if (!(how & CTL_GLOB) || !glob_is_pattern(ctl->args[i]) || ctl_has(ctl, CTL_OPTION_FOLLOW))
            add(&operands, ctl->args[i], NULL);
        else if (glob_each(ctl, ctl->args[i], add, &operands) != CTL_OK)
            operands.result = CTL_FAILED;
    }
    if (operands.held && !ctl_is_over(ctl))
        run_held(&operands);
    free(operands.held);
    return operands.result;
}
