/*
 * Journals how long a session has been silent, so that the next leader goes on counting. Layer 6.
 *
 * Invariants:
 * - No leader counts more silence than the client does. A client counts from its last renewal, so a
 *   session is renewed only once its record durably has no silence.
 * - Only the leader of the next epoch relies on a record. One in between may be of an older
 *   release, which renews sessions without changing their records.
 * - Silence counts in whole steps. So a leader that lasts for less than a step adds nothing, and
 *   every leader leaves a session at least one step to find it.
 */
#include <assert.h>

#include "sessions_shell.h"

#define STEPS_IN_A_TIMEOUT 5U
#define IDLE_STEPS         2U /* a KEEPALIVE may wait for a third of the timeout */

static uint32_t step_ms(const struct session *session)
{
    return (session->record.timeout_ms + STEPS_IN_A_TIMEOUT - 1) / STEPS_IN_A_TIMEOUT;
}

static uint32_t whole_steps_ms(const struct session *session, uint64_t silent_ms)
{
    return min_u64(silent_ms / step_ms(session), STEPS_IN_A_TIMEOUT - 1) * step_ms(session);
}

void session_inherit_silence(const struct service *service, struct session *session)
{
    struct session_record *record = &session->record;
    if (record->silent_epoch + 1 == service_parts(service)->epoch) {
        session->earlier_silence_ms = whole_steps_ms(session, record->silent_ms);
    }
    record->silent_ms = record->silent_epoch = 0; /* later leaders ignore what is stored */
}

static uint32_t silence_to_save_ms(const struct service *service, const struct session *session)
{
    uint64_t silent_ms = session_silent_ms(module_sessions(service)->table, session);
    if (session->state == SESSION_ACTIVE && silent_ms < (uint64_t)IDLE_STEPS * step_ms(session)) {
        return 0;
    }
    if (loop_now_ms() < module_sessions(service)->returning_until_ms) {
        /* It may be waiting for its handshake, which is the failover's fault. */
        silent_ms =
            min_u64(silent_ms, max_u64(session->earlier_silence_ms, session->record.silent_ms));
    }
    return whole_steps_ms(session, silent_ms);
}

bool session_save(struct service *service, struct session *session,
                  const struct session_record *record)
{
    struct changes changes;
    changes_init(&changes);
    if (service_is_outdated(service) || journal_full(service_journal(service)) ||
        changes_reserve(&changes, SESSION_RECORD_MAX_BYTES) != GFS_OK) {
        return false;
    }
    session->record = *record;
    session_record_put(record, &changes);
    service_save_as(service, &changes, SAVE_ASIDE, NULL);
    changes_release(&changes);
    return true;
}

bool session_save_silence(struct service *service, struct session *session)
{
    assert(session->state < SESSION_ENDING);
    uint32_t silent_ms = silence_to_save_ms(service, session);
    uint32_t epoch = silent_ms > 0 ? service_parts(service)->epoch : 0;
    if (silent_ms != session->record.silent_ms || epoch != session->record.silent_epoch) {
        struct session_record record = session->record;
        record.silent_ms = silent_ms;
        record.silent_epoch = epoch;
        if (!session_save(service, session, &record)) {
            return false;
        }
        shell_of(session)->silence_sequence = journal_appended(service_journal(service));
    }
    uint64_t sequence = shell_of(session)->silence_sequence;
    return sequence == 0 || sequence <= journal_durable(service_journal(service));
}
