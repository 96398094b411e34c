#include "pair.h"

#include <assert.h>

static uint64_t higher(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

bool pair_holds(const Gfs__PairState *pair, uint64_t snapshot)
{
    return snapshot != 0 &&
           (snapshot == pair->common || snapshot == pair->next || snapshot == pair->own);
}

void pair_note_recovery(Gfs__PairState *pair, uint64_t recovery, bool is_unfinished, int64_t now_ms)
{
    if (pair->recovery != recovery) {
        pair->recovery = recovery;
        pair->lost_history = true;
        pair->writer = 0; /* it would not copy the keys again */
    }
    if (pair->lost_history && pair->is_primary && !is_unfinished) {
        pair->lost_history = false;
        pair->number = higher(pair->number, (uint64_t)now_ms); /* past the lost rounds */
        pair_drop_snapshots(pair);                             /* they may have lost files too */
    }
}

static bool is_demoted(const Gfs__PairState *pair)
{
    return pair->own != 0 && pair->is_complete;
}

/* ---- the side that is asked ---- */

void pair_hear(Gfs__PairState *pair, const Gfs__PairState *peer)
{
    pair->has_two_primaries = pair->is_primary && peer->is_primary;
    pair->peer_term = higher(pair->peer_term, peer->term);
    if (!pair->is_primary && pair->own == 0) {
        pair->term = higher(pair->term, pair->peer_term);
    }
    if (pair->is_primary) {
        pair->missing_names = peer->is_primary ? 0 : peer->missing_names;
    }
    if (peer->is_primary || pair->applying != 0 || !pair_holds(peer, pair->next)) {
        return;
    }
    if (pair->own == pair->next) {
        pair->own = 0;
    }
    pair->common = pair->next;
    pair->next = 0;
    pair->synced_ms = pair->next_ms;
    pair->locked_names = pair->failed_names = 0;
    pair->has_dropped_snapshots = false;
}

const char *pair_check_offer(const Gfs__PairState *pair, const Gfs__PairState *peer)
{
    if (peer->is_primary) {
        return "a primary takes no changes";
    }
    if (!pair->is_primary && (!is_demoted(pair) || pair->applying != 0 || is_demoted(peer))) {
        return "both sides are standbys; run gfsctl replication promote on the one that was to "
               "take over";
    }
    if (pair->lost_history) {
        return "it has lost metadata, so the standby may have the last copy of files and keys; "
               "follow gfsctl status there, or run gfsctl replication promote --force on the "
               "standby and demote the other side";
    }
    bool lacks_changes = peer->has_changes || peer->peer_recovery != pair->recovery;
    if (is_demoted(peer) && lacks_changes && !peer->was_forced && peer->term > pair->term) {
        return "the standby took over later, and has changes that the primary lacks; demote the "
               "primary and promote the standby, or give them up with gfsctl replication demote "
               "--force on the standby";
    }
    if (peer->own == 0 && peer->number > pair->number) {
        return "the standby is newer than its primary, which was restored; run gfsctl replication "
               "promote --force on the standby, and then demote the side that is to follow";
    }
    return NULL;
}

const char *pair_check_promotion(const Gfs__PairState *pair, const Gfs__PairState *peer)
{
    bool lacks_changes = is_demoted(pair) && pair->has_changes && pair->term >= peer->term &&
                         !pair_holds(peer, pair->own);
    bool lacks_rounds = peer->lost_history && !pair->lost_history && pair->is_complete;
    return lacks_changes || lacks_rounds
               ? "the other side has changes that this one lacks; promote that, and switch when "
                 "this one has caught up, or give them up with --force"
               : NULL;
}

Gfs__PairOffer pair_offer(Gfs__PairState *pair, const Gfs__ReplicationPullRequest *pull,
                          bool is_changed, uint64_t fresh, int64_t now_ms)
{
    const Gfs__PairState *peer = pull->state;
    Gfs__PairOffer offer = GFS__PAIR_OFFER__INIT;
    assert(pair_check_offer(pair, peer) == NULL && fresh != 0);
    offer.common = pair_holds(peer, pair->common) && !peer->lost_history ? pair->common : 0;
    bool is_peer_at_base = offer.common != 0 && peer->own == 0 && peer->applying == 0;
    if (pair->is_primary && pair->next == 0 && is_peer_at_base && !is_changed &&
        !pull->even_if_unchanged && pair->locked_names == 0) {
        pair->synced_ms = now_ms;
        return offer;
    }
    /* The standby may have `next` already if this request is late, so it is offered again. */
    if (pair->next == 0 || (pair->next == pull->rejects && pair->next != pair->own)) {
        pair->next = pair->is_primary ? fresh : pair->own;
        pair->next_ms = now_ms;
        pair->number++;
    }
    offer.snapshot = pair->next;
    offer.number = pair->number;
    offer.recovery = pair->recovery;
    offer.age_ms = now_ms > pair->next_ms ? (uint64_t)(now_ms - pair->next_ms) : 0;
    return offer;
}

void pair_drop_snapshots(Gfs__PairState *pair)
{
    assert(pair->is_primary && pair->own == 0);
    pair->common = pair->next = 0;
    pair->has_dropped_snapshots = true;
}

/* ---- the standby ---- */

bool pair_must_keep(const Gfs__PairState *pair, const Gfs__PairOffer *offer)
{
    return offer->recovery != 0 && offer->recovery != pair->peer_recovery && pair->own == 0;
}

const char *pair_begin(Gfs__PairState *pair, const Gfs__PairOffer *offer, uint64_t next_inode,
                       int64_t now_ms)
{
    if (pair->is_primary) {
        return "it is a primary";
    }
    if (offer->common != 0 && !pair_holds(pair, offer->common)) {
        return "the offer is out of date";
    }
    pair->peer_recovery = offer->recovery != 0 ? offer->recovery : pair->peer_recovery;
    if (offer->snapshot == 0) {
        pair->synced_ms = now_ms;
    } else if (pair->applying != offer->snapshot) {
        pair->applying = offer->snapshot;
        pair->applying_number = offer->number;
        pair->first_inode = next_inode;
        pair->next_ms = offer->age_ms < (uint64_t)now_ms ? now_ms - (int64_t)offer->age_ms : 0;
    }
    return NULL;
}

const char *pair_commit(Gfs__PairState *pair, const Gfs__ReplicationStepRequest *step)
{
    uint64_t snapshot = step->offer->snapshot;
    if (snapshot == 0 || pair->applying != snapshot) {
        return pair->common == snapshot && pair->applying == 0 ? NULL : "that round has not begun";
    }
    assert(!pair->is_primary);
    pair->common = snapshot;
    pair->next = pair->own = pair->applying = 0;
    pair->number = pair->applying_number;
    pair->peer_event = higher(pair->peer_event, step->offer->last_event);
    pair->term = higher(pair->term, pair->peer_term);
    pair->synced_ms = pair->next_ms;
    pair->locked_names = step->locked_names;
    pair->missing_names = step->missing_names;
    pair->failed_names = step->failed_names;
    pair->is_complete = true;
    pair->has_dropped_snapshots = pair->lost_history = false;
    return NULL;
}

/* ---- roles ---- */

const char *pair_demote(Gfs__PairState *pair, uint64_t fresh, bool is_changed, bool is_forced)
{
    pair->was_forced |= is_forced;
    if (!pair->is_primary) {
        return is_forced ? NULL : "it is a standby already";
    }
    pair->has_changes = is_changed;
    pair->is_primary = pair->has_two_primaries = false;
    pair->own = fresh;
    pair->writer = pair->missing_names = 0;
    return NULL;
}

const char *pair_promote(Gfs__PairState *pair, uint64_t writer, bool is_forced, int64_t now_ms)
{
    uint64_t newest = pair->own != 0 ? pair->own : pair->common;
    if (pair->is_primary) {
        return "it is a primary already";
    }
    if (!pair->is_complete) {
        return "its first copy is not complete; gfsctl replication stop makes it writable as it is";
    }
    if (pair->writer != writer || (pair->applying != 0 && pair->applying != newest)) {
        return "another process has changed it meanwhile; repeat the command";
    }
    /* The clock orders only promotions that did not know of each other. */
    pair->term = higher(higher(pair->term, pair->peer_term) + 1, (uint64_t)now_ms);
    pair->was_forced = is_forced;
    pair->is_primary = true;
    pair->own = pair->applying = pair->writer = pair->missing_names = 0;
    return NULL;
}
