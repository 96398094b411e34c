/* drill: `gfsctl drill`. Damage done on purpose to a throw-away cluster, and what comes of it. */
#include "drill.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "client/gfsctl/core/core.h"

static const struct drill_act *drill_find(const char *name)
{
    for (size_t i = 0; i < drill_act_count; i++)
        if (strcmp(drill_acts[i].name, name) == 0)
            return &drill_acts[i];
    return NULL;
}

static enum ctl_exit drill_check(struct ctl *ctl)
{
    bool alone = ctl->arg_count == 1 &&
                 (strcasecmp(ctl->args[0], "list") == 0 || strcmp(ctl->args[0], "all") == 0);
    for (int i = 0; i < ctl->arg_count && !alone; i++)
        if (drill_find(ctl->args[i]) == NULL)
            return ctl_usage(ctl, "there is no drill '%s': gfsctl drill list shows them",
                             ctl->args[i]);
    return CTL_OK;
}

static void drill_list(const struct ctl *ctl)
{
    struct out_list list = {0};
    for (size_t i = 0; i < drill_act_count; i++) {
        if (!ctl->json) {
            printf("%-14s %s\n", drill_acts[i].name, drill_acts[i].summary);
            continue;
        }
        cJSON *object = out_object();
        out_add_text(object, "drill", drill_acts[i].name);
        out_add_text(object, "summary", drill_acts[i].summary);
        out_list_add(&list, object);
    }
    if (ctl->json)
        out_list_end(&list);
}

/* FAILED also when an expectation did not hold. */
static enum ctl_exit drill_one(struct ctl *ctl, const struct drill_act *act, const char *bin,
                               struct out_list *list)
{
    struct drill drill = {.ctl = ctl};
    drill_report_begin(&drill.report, act->name, act->summary, ctl->json);
    enum ctl_exit result = drill_cluster_init(&drill.cluster, ctl, bin, act->masters);
    if (result == CTL_OK)
        result = act->run(&drill);
    drill_load_stop(&drill.load);
    if (drill.events_mark != 0 && !interrupt_pending())
        drill_events_tell(&drill.cluster, drill.events_mark, &drill.report);
    drill_cluster_release(&drill.cluster);
    if (result != CTL_OK && !interrupt_pending())
        drill_expect(&drill.report, false, "the drill could be played to its end");
    bool held = drill_report_end(&drill.report, list);
    return held && result == CTL_OK ? CTL_OK : CTL_FAILED;
}

static enum ctl_exit drill_run(struct ctl *ctl)
{
    char bin[CHILD_PATH_BYTES];
    struct out_list list = {0};
    int failed = 0, played = 0;
    if (strcasecmp(ctl->args[0], "list") == 0) {
        drill_list(ctl);
        return CTL_OK;
    }
    if (child_find_programs(ctl, bin) != CTL_OK)
        return CTL_FAILED;
    interrupt_install();
    bool all = strcmp(ctl->args[0], "all") == 0;
    int count = all ? (int)drill_act_count : ctl->arg_count;
    for (int i = 0; i < count && !interrupt_pending(); i++) {
        const struct drill_act *act = all ? &drill_acts[i] : drill_find(ctl->args[i]);
        failed += drill_one(ctl, act, bin, &list) != CTL_OK;
        played++;
    }
    if (ctl->json)
        out_list_end(&list);
    if (interrupt_pending())
        return CTL_FAILED;
    return failed == 0 ? CTL_OK
                       : ctl_fail(ctl, "%d of %d drills did not end as they should; see above",
                                  failed, played);
}

COMMAND("drill", "[--bin DIR] list|all|NAME...", "run failure drills on a temporary cluster",
        "Each drill starts its own master and chunkservers on this machine, writes and reads "
        "files, injects a failure and reports whether the cluster recovered as expected. It cleans "
        "up afterwards and touches no other cluster. It needs about 200 MiB in $TMPDIR and at most "
        "a minute, and no root privileges. Timeouts are shorter than in a real cluster: a server "
        "is declared down within 2 s. The exit status is 0 only if all drills pass.",
        "gfsctl drill list\n"
        "gfsctl drill kill-server flip-bytes\n"
        "gfsctl --json drill all | jq '.[] | {drill, held, took_ms}'",
        (CTL_WITH(BIN), CTL_WITH(LOCAL)), 1, -1, drill_check, drill_run, MONITOR, 12);
