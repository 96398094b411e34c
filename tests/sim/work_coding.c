/*
 * An operator who changes the policy `code` of the root, and the pauses without which no shared
 * file would ever be coded.
 *
 *   workers   busy ...... | rest: leases expire, conversions begin | busy ...... | rest
 *                                        some workers wake up here ^, at a slice
 */
#include "build.pb-c.h"
#include "gfs.h"
#include "master/core/service/core.h"
#include "sim_coding.h"
#include "sim_overload.h"
#include "work.h"

#define BUSY_MAX_US       (2 * SIM_S)
#define REST_EXTRA_US     (3 * SIM_S) /* beyond the lease */
#define LOG_LEASES        6U          /* until a file with records may be coded */
#define CHANGE_MAX_US     (8 * SIM_S)
#define CHANGE_AGAIN_US   (200 * SIM_MS)
#define LOST_ONE_IN       200U
#define FILLS_LOST_ONE_IN 8U
#define GOAL_MAX          5U
#define BUILDS_MAX        8U
#define JITTER_US         (6 * SIM_MS)

static struct {
    uint64_t rest_from_us, rest_until_us;
    uint64_t builds; /* so far; also the channel of those who wait for more */
} coding;

/* ---- the policy ---- */

static enum gfs_err set_code(struct gfs *fs, const char *code, bool force)
{
    /* The checks at the end expect the code to be used, wherever the servers are. */
    uint32_t racks = sim->healed || work_draw(2) ? 1 : (uint32_t)work_draw(4);
    const struct gfs_policy_change changes[] = {
        {.key = "code", .word = code},
        {.key = "code_after_s", .value = work_draw(3) == 0 ? 1 + work_draw(2) : 0},
        {.key = "racks", .value = racks, .unset = racks == 0},
    };
    enum gfs_err err = gfs_policy_set(fs, "/", changes, 3, force);

    sim_trace("policy code=%s racks=%u: %s", code, racks, gfs_err_name(err));
    if (err != GFS_OK && err != GFS_ERR_CANNOT_MEET && !work_is_transient(err)) {
        sim_fail("code=%s is refused with %s: %s", code, gfs_err_name(err), gfs_last_error());
    }
    return err;
}

static const char *draw_code(void)
{
    static const char *const CODES[] = {"2+1", "2+1", "2+2", "2+2",  "2+3",  "4+1",
                                        "4+2", "4+2", "4+2", "auto", "none", "none"};
    static const char *const WIDE[] = {"8+1", "8+2", "8+4", "4+4", "auto"};

    if (sim->server_count == SIM_SERVERS_MAX && work_draw(2)) {
        return WIDE[work_draw(sizeof(WIDE) / sizeof(WIDE[0]))];
    }
    return CODES[work_draw(sizeof(CODES) / sizeof(CODES[0]))];
}

bool work_coding_change(struct gfs *fs)
{
    for (;;) {
        const char *code = draw_code();
        /* The master still counts a server whose disk is lost, until the operator forgets it. */
        if (sim->healed && code[1] == '+' &&
            (uint32_t)(code[0] - '0' + code[2] - '0') > sim->server_count) {
            continue;
        }
        enum gfs_err err = set_code(fs, code, false);

        if (err == GFS_OK) {
            return code[0] != 'n';
        }
        if (err != GFS_ERR_CANNOT_MEET) {
            sim_sleep_us(CHANGE_AGAIN_US);
        }
    }
}

/* False: it may have been set on some files only. */
static bool set_goal(struct gfs *fs, uint32_t goal)
{
    enum gfs_err err = gfs_set_goal(fs, "/", goal, true, NULL);

    sim_trace("setgoal %u: %s", goal, gfs_err_name(err));
    return err == GFS_OK;
}

void work_coding_run(struct worker *worker)
{
    bool changes_goals = sim->server_count >= GOAL_MAX && sim->options.seed / 11 % 3 == 0;

    while (!sim->healed) {
        if (changes_goals && work_draw(2) == 0) {
            (void)set_goal(worker->fs, 3 + (uint32_t)work_draw(GOAL_MAX - 2));
        }
        if (work_draw(8) == 0) { /* what cannot be met must wait, and break no limit */
            (void)set_code(worker->fs, draw_code(), true);
        } else if (!work_coding_change(worker->fs)) {
            sim_sleep_us(work_draw(CHANGE_MAX_US / 3));
            continue;
        }
        if (work_draw(3) == 0) { /* the next conversion meets the leftovers of this one */
            work_coding_await_builds(CHANGE_MAX_US / 2);
            sim_sleep_us(work_draw(CHANGE_AGAIN_US));
        } else {
            sim_sleep_us(work_draw(CHANGE_MAX_US));
        }
    }
    while (changes_goals && !set_goal(worker->fs, sim->work->goal)) {
        sim_sleep_us(CHANGE_AGAIN_US);
    }
    (void)work_coding_change(worker->fs);
}

/* ---- slices and pauses ---- */

/* Other faults seldom fail one target's slice and leave that server in the chunk's lease. */
enum gfs_err work_coding_on_call(enum gfs_msg type, const ProtobufCMessage *msg)
{
    if (type == GFS_MSG_BUILD || type == GFS_MSG_WRITE_PART) {
        coding.builds++;
        sim_wake(&coding.builds);
    }
    if (type != GFS_MSG_BUILD) {
        return GFS_OK;
    }
    bool fills = ((const Gfs__BuildRequest *)msg)->kind == GFS__BUILD_REQUEST__KIND__FILL;
    if (sim->options.no_faults || sim_overload_is_only_fault() ||
        (sim->healed && !work_races_are_running()) ||
        work_draw(fills ? FILLS_LOST_ONE_IN : LOST_ONE_IN) > 0) {
        return GFS_OK;
    }
    sim_trace("fault: a slice is lost");
    return work_draw(2) ? GFS_ERR_TIMEOUT : GFS_ERR_NO_SPACE;
}

static void on_waited(void *arg)
{
    sim_wake(&coding.builds);
}

void work_coding_await_builds(uint64_t most_us)
{
    uint64_t until_us = sim->now_us + most_us;
    uint64_t wanted = coding.builds + 1 + work_draw(BUILDS_MAX);

    sim_after(NULL, most_us, "waited for slices", on_waited, NULL);
    while (coding.builds < wanted && sim->now_us < until_us) {
        sim_wait(&coding.builds, "slices");
    }
    sim_sleep_us(work_draw(JITTER_US));
}

static void plan_rest(void)
{
    const struct service *service = sim_service_of(sim_master());
    uint64_t lease_us = service != NULL ? service_options(service)->lease_ms * SIM_MS : 0;

    coding.rest_from_us = sim->now_us + work_draw(BUSY_MAX_US);
    coding.rest_until_us = coding.rest_from_us + lease_us * (work_draw(8) == 0 ? LOG_LEASES : 1) +
                           work_draw(REST_EXTRA_US);
}

void work_coding_rest(void)
{
    if (!sim->options.coding || sim->healed) {
        return;
    }
    if (sim->now_us >= coding.rest_until_us) {
        plan_rest();
    }
    if (sim->now_us < coding.rest_from_us) {
        sim_sleep_us(work_draw(BUSY_MAX_US / 8)); /* or the work would be over before the rest */
    } else if (work_draw(3) == 0) {
        work_coding_await_builds(coding.rest_until_us - sim->now_us);
    } else {
        sim_sleep_us(coding.rest_until_us - sim->now_us);
    }
}
