#include "operands.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "client/gfsctl/lookup/lookup.h"

/* Each operand is held back until the next one or the end, to know whether there are several. */
struct operands {
    const struct ctl *ctl;
    const char *target; /* by INTO */
    char *held;
    void *placed; /* tsearch tree of the sources that went into the target, by last component */
    bool are_several;
    unsigned number;
    enum ctl_exit result;
};

static int compare_names(const void *a, const void *b)
{
    return strcmp(ctl_basename(a), ctl_basename(b));
}

/* Refuses a source that would replace an earlier one of the same command in the target. */
static enum ctl_exit run_into(struct operands *operands, struct ctl *one)
{
    const char *source = one->args[0], *name = ctl_basename(source);
    if (!strcmp(name, ".") || !strcmp(name, "..")) {
        return one->command->run(one); /* merged into the target itself */
    }
    char **earlier = tfind(source, &operands->placed, compare_names);
    if (earlier && strcmp(*earlier, source) != 0) {
        return ctl_fail(one, "%s: skipped, because it would replace %s in %s", source, *earlier,
                        operands->target);
    }
    enum ctl_exit result = one->command->run(one);
    /* A tree that failed may be there in part. */
    if (!earlier && (result == CTL_OK || ctl_has(one, CTL_OPTION_BELOW))) {
        memory_check(tsearch(ctl_escape(source, false), &operands->placed, compare_names) != NULL);
    }
    return result;
}

static void run_held(struct operands *operands)
{
    const char *args[] = {operands->held, operands->target, NULL};
    struct ctl one = *operands->ctl;
    one.args = args;
    one.arg_count = operands->target ? 2 : 1;
    one.number = operands->are_several ? ++operands->number : 0;
    one.go_on = operands->are_several ? CTL_GO_ON_NAMES : NULL;
    if ((operands->target ? run_into(operands, &one) : one.command->run(&one)) != CTL_OK)
        operands->result = CTL_FAILED;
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
    operands->held = operands->target ? ctl_strip(path) : ctl_escape(path, false);
    return ctl_is_over(operands->ctl) ? CTL_FAILED : CTL_OK;
}

enum ctl_exit operands_run(struct ctl *ctl)
{
    const bool *how = ctl->command->options;
    bool has_target = how[CTL_OPTION_INTO] && ctl->arg_count > 1;
    int count = has_target ? ctl->arg_count - 1 : ctl->arg_count;
    const char *target = has_target ? ctl->args[count] : "."; /* get PATH */
    if (!(how[CTL_OPTION_EACH] || how[CTL_OPTION_INTO]) || count == 0)
        return ctl->command->run(ctl);
    struct operands operands = {.ctl = ctl,
                                .target = how[CTL_OPTION_INTO] ? target : NULL,
                                .are_several = count > 1};
    for (int i = 0; i < count && !ctl_is_over(ctl); i++) {
        /* No globbing with --follow: the first match would never finish. */
        if (!how[CTL_OPTION_GLOB] || !glob_is_pattern(ctl->args[i]) ||
            ctl_has(ctl, CTL_OPTION_FOLLOW))
            add(&operands, ctl->args[i], NULL);
        else if (glob_each(ctl, ctl->args[i], add, &operands) != CTL_OK)
            operands.result = CTL_FAILED;
    }
    if (operands.held && !ctl_is_over(ctl))
        run_held(&operands);
    free(operands.held);
    tdestroy(operands.placed, free);
    return operands.result;
}
