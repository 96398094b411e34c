#include "masters.h"

#include <stdio.h>
#include <string.h>

#include "rpc.pb-c.h"

static const uint8_t no_cluster[GFS_UUID_BYTES];

static uint32_t find(const struct masters *masters, const char *addr)
{
    for (uint32_t i = 0; i < masters->count; i++)
        if (strcmp(masters->list[i].addr, addr) == 0)
            return i;
    return MASTERS_NOBODY;
}

/* Calls need numeric addresses, and names are not resolved here. */
static bool is_numeric(const char *addr)
{
    return strlen(addr) < ADDR_TEXT_MAX_BYTES && addr_is_valid(addr) &&
           strspn(addr, "0123456789abcdefABCDEF.:[]%") == strlen(addr);
}

static void replace(struct masters *masters, uint32_t at, const char *addr)
{
    for (uint32_t i = 0; i < masters->count; i++) {
        masters->list[i].omits &= ~(1u << at);
        if (masters->list[i].names == at) {
            masters->list[i].names = MASTERS_NOBODY;
        }
    }
    masters->list[at] = (struct masters_one){.names = MASTERS_NOBODY};
    strcpy(masters->list[at].addr, addr);
}

/* A free slot. Masters that move fill the list with dead addresses, so in a full list one of those
 * is reused. */
static uint32_t place_for_named(struct masters *masters, uint32_t by)
{
    if (masters->count < MASTERS_MAX) {
        return masters->count++;
    }
    for (uint32_t i = 0; i < masters->count; i++) {
        const struct masters_one *one = &masters->list[i];
        if (i != by && i != masters->now && one->failed && !one->answered) {
            return i;
        }
    }
    return MASTERS_NOBODY;
}

/* The index of a master that master `by` has named. It is added if it is not in the list: the group
 * has grown, or a member has moved. */
static uint32_t named(struct masters *masters, uint32_t by, const char *leader)
{
    uint32_t i;

    if (!leader || !leader[0] || !is_numeric(leader))
        return MASTERS_NOBODY;
    i = find(masters, leader);
    if (i != MASTERS_NOBODY)
        return masters->list[i].foreign ? MASTERS_NOBODY : i;
    i = place_for_named(masters, by);
    if (i != MASTERS_NOBODY) {
        replace(masters, i, leader);
    }
    return i;
}

static void why_set(struct masters_one *one, const char *why)
{
    const char *at = why;

    /* The address is printed before the reason anyway. */
    const char *addr = strstr(why, one->addr);
    if (addr != NULL && (addr == why || addr[strlen(one->addr)] == ':')) {
        at = addr + strlen(one->addr);
        at += strspn(at, ": ");
    }
    snprintf(one->why, sizeof(one->why), "%s", at);
}

/* Weight of master i's report. 0: none; 1: a follower names a leader; 2: it claims to lead; 3: it
 * claims to lead and is the one we use. */
static int worth(const struct masters *masters, uint32_t i)
{
    const struct masters_one *one = &masters->list[i], *named_one;

    if (!one->answered || one->foreign || one->term < masters->term)
        return 0;
    if (one->leads)
        return i == masters->now ? 3 : 2;
    if (one->names >= masters->count)
        return 0;
    named_one = &masters->list[one->names];
    return named_one->foreign || (named_one->failed && named_one->failed_term >= one->term) ? 0 : 1;
}

/* Chooses the leader again after new information. */
static void choose(struct masters *masters)
{
    uint32_t best = MASTERS_NOBODY;
    int most = 0;

    if (!masters->settled)
        return;
    for (uint32_t i = 0; i < masters->count; i++) {
        const struct masters_one *one = &masters->list[i];

        /* A master that knows no leader may be a candidate: perhaps nobody won its term. */
        if (one->answered && !one->foreign && one->term > masters->term &&
            (one->leads || one->names != MASTERS_NOBODY))
            masters->term = one->term;
    }
    for (uint32_t i = 0; i < masters->count; i++) {
        int is = worth(masters, i);

        if (is > most) {
            most = is;
            best = masters->list[i].leads ? i : masters->list[i].names;
        }
    }
    masters->known = best != MASTERS_NOBODY || masters->count == 1;
    if (best != MASTERS_NOBODY)
        masters->now = best;
}

const char *masters_now(const struct masters *masters)
{
    return masters->list[masters->now].addr;
}

void masters_prefer_answering(struct masters *masters)
{
    for (uint32_t i = 0; i < masters->count && !masters->known; i++) {
        const struct masters_one *one = &masters->list[i];
        if (one->answered && !one->foreign && !masters->list[masters->now].answered) {
            masters->now = i;
        }
    }
}

bool masters_may_be_slow(const struct masters *masters)
{
    uint32_t silent = 0;
    uint32_t answering = 0;
    uint32_t voters = 0;
    for (uint32_t i = 0; i < masters->count; i++) {
        const struct masters_one *one = &masters->list[i];
        silent += one->failed && one->is_silent;
        answering += one->answered;
        voters += one->answered && !one->foreign &&
                  memcmp(one->cluster_id, no_cluster, GFS_UUID_BYTES) != 0;
    }
    return 2 * (silent > 0 ? silent + answering : voters) > masters->count;
}

static bool is_ours(const struct masters *masters, const uint8_t cluster_id[GFS_UUID_BYTES])
{
    return masters->settled && memcmp(cluster_id, masters->cluster_id, GFS_UUID_BYTES) == 0;
}

/* A single master with too early a term is refused by its chunkservers, and needs --term. */
static bool is_followed(const struct masters *masters, uint32_t at, uint32_t term)
{
    for (uint32_t i = 0; i < masters->count; i++) {
        const struct masters_one *one = &masters->list[i];
        if (one->answered && !one->failed && one->names == at && one->term == term) {
            return true;
        }
    }
    return false;
}

static void lower_term(struct masters *masters, uint32_t term)
{
    masters->term = term;
    for (uint32_t i = 0; i < masters->count; i++) {
        struct masters_one *one = &masters->list[i];
        one->answered = one->answered && one->term <= term;
        one->term = one->answered ? one->term : 0;
        one->highest_term = one->failed_term = 0;
    }
}

void masters_heard(struct masters *masters, const struct masters_word *word)
{
    uint32_t i = find(masters, word->addr), names;
    struct masters_one *one;

    if (i == MASTERS_NOBODY || (masters->list[i].foreign && !is_ours(masters, word->cluster_id)))
        return;
    masters->list[i].foreign = false;
    names = word->follows ? named(masters, i, word->leader) : MASTERS_NOBODY;
    one = &masters->list[i];
    if (word->term < masters->term && one->highest_term >= masters->term &&
        is_ours(masters, word->cluster_id) &&
        (word->follows ? names != MASTERS_NOBODY : is_followed(masters, i, word->term))) {
        lower_term(masters, word->term);
    }
    one->highest_term = word->term > one->highest_term ? word->term : one->highest_term;
    one->answered = true;
    one->failed = false;
    one->leads = !word->follows;
    one->term = word->term;
    one->names = names;
    memcpy(one->cluster_id, word->cluster_id, GFS_UUID_BYTES);
    bool is_empty = memcmp(one->cluster_id, no_cluster, GFS_UUID_BYTES) == 0;
    const char *why = is_empty ? "has no metadata: is its disk mounted?" : "follows";
    why_set(one, one->leads ? "" : why);
    if (masters->settled && memcmp(masters->cluster_id, no_cluster, GFS_UUID_BYTES) != 0 &&
        memcmp(one->cluster_id, no_cluster, GFS_UUID_BYTES) != 0 &&
        memcmp(one->cluster_id, masters->cluster_id, GFS_UUID_BYTES) != 0)
        one->foreign = true;
    choose(masters);
}

/* The group may have grown since the list was given, or the list named only one member. */
static void learn(struct masters *masters, uint32_t by, const char *text)
{
    char addr[ADDR_TEXT_MAX_BYTES];

    for (const char *at = text; *at;) {
        size_t len = strcspn(at, ",");

        if (len < sizeof(addr)) {
            memcpy(addr, at, len);
            addr[len] = '\0';
            named(masters, by, addr);
        }
        at += len + (at[len] == ',');
    }
}

static uint32_t omitted_by(const struct masters *masters, const char *group)
{
    uint32_t omits = group[0] ? (1u << masters->count) - 1 : 0;

    for (const char *at = group; *at;) {
        size_t len = strcspn(at, ",");

        for (uint32_t i = 0; i < masters->count; i++)
            if (strlen(masters->list[i].addr) == len && !memcmp(masters->list[i].addr, at, len))
                omits &= ~(1u << i);
        at += len + (at[len] == ',');
    }
    return omits;
}

bool masters_add_group(struct masters *masters, const char *group)
{
    if (masters->count > 1 || !masters->settled || omitted_by(masters, group) != 0) {
        return false;
    }
    learn(masters, 0, group);
    return masters->count > 1;
}

void masters_heard_pong(struct masters *masters, const char *addr, uint32_t term,
                        const struct Gfs__Pong *pong)
{
    uint8_t cluster_id[GFS_UUID_BYTES] = {0};

    if (pong->cluster_id.len == GFS_UUID_BYTES)
        memcpy(cluster_id, pong->cluster_id.data, GFS_UUID_BYTES);
    masters_heard(masters, &(struct masters_word){.addr = addr,
                                                  .cluster_id = cluster_id,
                                                  .term = term,
                                                  .follows = pong->follows,
                                                  .leader = pong->leader});
    uint32_t i = find(masters, addr);
    if (i != MASTERS_NOBODY)
        masters->list[i].omits = omitted_by(masters, pong->masters);
    if (pong->masters[0] && i != MASTERS_NOBODY && !masters->list[i].foreign && masters->settled) {
        learn(masters, i, pong->masters);
        choose(masters);
    }
}

bool masters_answered(struct masters *masters, const char *addr, uint32_t term)
{
    uint32_t i = find(masters, addr);

    if (term < masters->term)
        return false;
    masters->term = term;
    if (i != MASTERS_NOBODY) {
        struct masters_one *one = &masters->list[i];

        one->failed = false;
        one->answered = one->leads = true;
        one->term = one->highest_term = term;
    }
    return true;
}

bool masters_is_old(const struct masters *masters, uint32_t at)
{
    const struct masters_one *one = &masters->list[at];

    return one->answered && one->leads && !one->foreign && one->term < masters->term;
}

bool masters_is_fault(enum gfs_err err)
{
    return err == GFS_ERR_CONN || err == GFS_ERR_NOT_LEADER || err == GFS_ERR_STOPPING ||
           err == GFS_ERR_OTHER_CLUSTER || err == GFS_ERR_CREDENTIAL;
}

void masters_failed(struct masters *masters, const char *addr, enum gfs_err err, const char *detail,
                    const char *leader)
{
    uint32_t i = find(masters, addr), names;
    struct masters_one *one;

    if (i == MASTERS_NOBODY)
        return;
    names = named(masters, i, leader);
    one = &masters->list[i];
    /* A timeout on a retry says less than the earlier failure: keep that reason. */
    if (err != GFS_ERR_TIMEOUT || !one->failed) {
        why_set(one, detail[0] ? detail : gfs_err_text(err));
        one->is_silent = err == GFS_ERR_TIMEOUT;
    }
    one->foreign |= err == GFS_ERR_OTHER_CLUSTER && masters->count > 1;
    one->failed = true;
    one->failed_term = masters->term;
    one->leads = false;
    one->answered = names != MASTERS_NOBODY;
    one->names = names;
    if (one->answered && one->term < masters->term)
        one->term = masters->term;
    choose(masters);
    if (masters->known || masters->now != i)
        return;
    for (uint32_t step = 1; step < masters->count; step++) {
        uint32_t next = (i + step) % masters->count;

        if (!masters->list[next].foreign) {
            masters->now = next;
            return;
        }
    }
}

static uint32_t votes_for(const struct masters *masters, uint32_t at)
{
    const uint8_t *cluster_id = masters->list[at].cluster_id;
    uint32_t votes = 0;

    if (memcmp(cluster_id, no_cluster, GFS_UUID_BYTES) == 0)
        return 0;
    for (uint32_t i = 0; i < masters->count; i++)
        votes += memcmp(masters->list[i].cluster_id, cluster_id, GFS_UUID_BYTES) == 0;
    return votes;
}

bool masters_is_enough(const struct masters *masters)
{
    uint32_t ended = 0;

    for (uint32_t i = 0; i < masters->count; i++) {
        const struct masters_one *one = &masters->list[i];

        if (2 * votes_for(masters, i) > masters->count)
            return true;
        ended += one->answered || one->failed;
    }
    return ended == masters->count;
}

void masters_settle(struct masters *masters)
{
    uint32_t best = MASTERS_NOBODY, most = 0;

    for (uint32_t i = 0; i < masters->count; i++) {
        uint32_t votes = votes_for(masters, i);

        if (votes > most) {
            most = votes;
            best = i;
        }
    }
    if (best != MASTERS_NOBODY) {
        memcpy(masters->cluster_id, masters->list[best].cluster_id, GFS_UUID_BYTES);
        for (uint32_t i = 0; i < masters->count; i++) {
            struct masters_one *one = &masters->list[i];

            one->foreign |= memcmp(one->cluster_id, no_cluster, GFS_UUID_BYTES) != 0 &&
                            memcmp(one->cluster_id, masters->cluster_id, GFS_UUID_BYTES) != 0;
        }
        masters->settled = true;
    }
    choose(masters);
}

/* The slot for a new address: that of an obsolete one, or else a new slot. */
static uint32_t place_for_new(struct masters *masters, const struct masters *fresh)
{
    for (uint32_t i = 0; i < masters->count; i++) {
        const struct masters_one *one = &masters->list[i];

        if ((masters->count == 1 || one->failed || one->foreign) &&
            find(fresh, one->addr) == MASTERS_NOBODY)
            return i;
    }
    return masters->count < MASTERS_MAX ? masters->count++ : MASTERS_NOBODY;
}

bool masters_renew(struct masters *masters, const struct masters *fresh)
{
    bool changed = false;

    for (uint32_t i = 0; i < fresh->count; i++) {
        uint32_t at;

        if (find(masters, fresh->list[i].addr) != MASTERS_NOBODY)
            continue;
        at = place_for_new(masters, fresh);
        if (at == MASTERS_NOBODY)
            break;
        replace(masters, at, fresh->list[i].addr);
        changed = true;
    }
    if (changed)
        choose(masters);
    return changed;
}

static void text_add(char *text, const struct masters_one *one, const char *why)
{
    size_t used = strlen(text);

    snprintf(text + used, MASTERS_TEXT_BYTES - used, "%s%s%s%s%s", used ? ", " : "", one->addr,
             why[0] ? " (" : "", why, why[0] ? ")" : "");
}

void masters_text(const struct masters *masters, char ret_text[MASTERS_TEXT_BYTES])
{
    ret_text[0] = '\0';
    for (uint32_t i = 0; i < masters->count; i++)
        text_add(ret_text, &masters->list[i],
                 masters->list[i].foreign ? "of another cluster" : masters->list[i].why);
}

void masters_foreign_text(const struct masters *masters, char ret_text[MASTERS_TEXT_BYTES])
{
    ret_text[0] = '\0';
    for (uint32_t i = 0; i < masters->count; i++)
        if (masters->list[i].foreign)
            text_add(ret_text, &masters->list[i], "of another cluster");
}

void masters_add_strays(const struct masters *masters, char inout_text[MASTERS_TEXT_BYTES])
{
    uint32_t omits = masters->known ? masters->list[masters->now].omits : 0;

    for (uint32_t i = 0; i < masters->count; i++)
        if (omits >> i & 1 && masters->list[i].failed && !masters->list[i].foreign)
            text_add(inout_text, &masters->list[i], "does not answer, and is not in the group");
}
