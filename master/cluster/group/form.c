#include "form.h"

#include <stdio.h>
#include <string.h>

static bool form_is_heard(const struct form_said *said, uint64_t now_ms)
{
    return said->at_ms != 0 && now_ms - said->at_ms <= FORM_FRESH_MS;
}

static bool form_has_us(const struct form *form, const struct form_said *said)
{
    for (uint32_t i = 0; i < said->member_count; i++) {
        if (said->member_id[i] == form->self_id) {
            return true;
        }
    }
    return false;
}

static void form_plan(struct form_plan *ret_plan, enum form_verdict verdict, uint32_t by)
{
    ret_plan->verdict = verdict;
    ret_plan->by = by;
    ret_plan->words[0] = '\0';
}

static void form_await(const struct form *form, uint32_t at, struct form_plan *plan)
{
    const char *problem = form->said[at].problem;
    size_t used = strlen(plan->words);
    snprintf(plan->words + used, sizeof(plan->words) - used, "%s%s%s%s%s", used > 0 ? ", " : "",
             form->members.addr[at], problem[0] != '\0' ? " (" : "", problem,
             problem[0] != '\0' ? ")" : "");
}

/* If a peer is already in a group, that decides. */
static bool form_of_group(const struct form *form, uint64_t now_ms, struct form_plan *ret_plan)
{
    bool refused = false;
    for (uint32_t i = 0; i < form->members.count; i++) {
        const struct form_said *said = &form->said[i];
        if (i == form->members.self || !form_is_heard(said, now_ms) || said->group == 0) {
            continue;
        }
        if (form_has_us(form, said)) {
            form_plan(ret_plan, FORM_JOIN, i);
            return true;
        }
        form_plan(ret_plan, FORM_REFUSE, i);
        snprintf(
            ret_plan->words, sizeof(ret_plan->words),
            "the group of %s does not know this data directory: is its disk mounted? Otherwise "
            "it was emptied, or is another master's",
            form->members.addr[i]);
        refused = true;
    }
    return refused;
}

uint32_t form_left_out_by(const struct form *form, uint64_t group, uint64_t now_ms)
{
    uint32_t at = 0;
    while (at < form->members.count) {
        const struct form_said *said = &form->said[at];
        if (at != form->members.self && form_is_heard(said, now_ms) && said->group == group &&
            said->leads && !form_has_us(form, said)) {
            break;
        }
        at++;
    }
    return at;
}

/* A joining master waits to be added; says which master to ask, or which must come up first. */
static void form_to_be_added(const struct form *form, uint64_t now_ms, struct form_plan *ret_plan)
{
    const struct members *members = &form->members;
    form_plan(ret_plan, FORM_WAIT, 0);
    for (uint32_t i = 0; i < members->count; i++) {
        const struct form_said *said = &form->said[i];
        if (form_is_heard(said, now_ms) && said->group != 0) {
            snprintf(ret_plan->words, sizeof(ret_plan->words),
                     "gfsctl masters add: the group of %s does not have this master yet",
                     members->addr[i]);
            return;
        }
        form_await(form, i, ret_plan);
    }
}

void form_decide(const struct form *form, uint64_t now_ms, struct form_plan *ret_plan)
{
    const struct members *members = &form->members;
    if (members->self == members->count) {
        form_to_be_added(form, now_ms, ret_plan);
        return;
    }
    if (form_of_group(form, now_ms, ret_plan)) {
        return;
    }
    form_plan(ret_plan, members->self == 0 ? FORM_FOUND : FORM_WAIT, 0);
    for (uint32_t i = 0; i < members->count; i++) {
        const struct form_said *said = &form->said[i];
        if (i == members->self) {
            continue;
        }
        if (!form_is_heard(said, now_ms)) {
            ret_plan->verdict = FORM_WAIT;
            form_await(form, i, ret_plan);
        } else if (!said->same_list || said->id == form->self_id) {
            form_plan(ret_plan, FORM_REFUSE, i);
            snprintf(ret_plan->words, sizeof(ret_plan->words),
                     said->same_list ? "%s has the id of this master: its data was copied"
                                     : "%s was started with another list of --peers",
                     members->addr[i]);
            return;
        }
    }
    if (ret_plan->verdict == FORM_WAIT && ret_plan->words[0] == '\0') {
        snprintf(ret_plan->words, sizeof(ret_plan->words), "%s, which founds the group",
                 members->addr[0]);
    }
}

bool form_has_warmer(const struct form *form, uint32_t reported_servers, uint64_t now_ms)
{
    for (uint32_t i = 0; i < form->members.count; i++) {
        const struct form_said *said = &form->said[i];
        if (i != form->members.self && form_is_heard(said, now_ms) &&
            reported_servers * 10ULL < said->reported_servers * 9ULL) {
            return true;
        }
    }
    return false;
}
