#include "delivery.h"

#include <stdlib.h>
#include <string.h>

#include "client/lib/admin/admin.h"
#include "common/fetch/fetch.h"
#include "common/process/process.h"
#include "record.h"

#define SENDERS        8U
#define CLAIM_POLL_MS  2000U
#define EVENT_POLL_MS  100U
#define BACKOFF_MAX_MS 10000U  /* less than a claim lasts */
#define GIVE_WAY_MS    3000U   /* of failures, after which another gateway may try */
#define SERIAL_MS      600000U /* after a time-out, in which there is one connection at a time */
#define PAGE_MS        3000U   /* after which no further request begins */

_Static_assert(PAGE_MS + FETCH_TIMEOUT_MS < WEBHOOK_CLAIM_MS, "requests end before the claim does");

struct sender {
    struct worker *worker;
    struct fetch fetch;
    uint64_t delivered; /* the number of its last event */
    bool has_work, has_failed, has_thread;
    pthread_t thread;
};

struct worker {
    struct delivery *delivery;
    Gfs__WebhookPullRequest pull;
    Gfs__WebhookPullReply *page;
    uint64_t until_ms, failing_since_ms, next_loss_notice_ms;
    uint64_t serial_until_ms;
    struct fetch notice;
    char *authorization;
    char error[FETCH_ERROR_BYTES];
    struct sender senders[SENDERS];
    pthread_t thread;
};

struct delivery {
    struct gateway *gateway;
    char *directory;
    atomic_bool is_stopping;
    pthread_mutex_t lock;
    pthread_cond_t stopped;
    pthread_t thread;
    struct worker *workers[WEBHOOKS_MAX];
};

/* False: the gateway is stopping. */
static bool pause_ms(struct delivery *delivery, uint64_t wait_ms)
{
    pthread_mutex_lock(&delivery->lock);
    if (!delivery->is_stopping && wait_ms > 0) {
        clock_cond_wait_ms(&delivery->stopped, &delivery->lock, wait_ms);
    }
    pthread_mutex_unlock(&delivery->lock);
    return !delivery->is_stopping;
}

/* ---- one page ---- */

struct message {
    size_t bucket_bytes;
    struct notification notification;
    const Gfs__ChangeTarget *target;
};

/* NULL: there is nothing to send. */
static struct sender *sender_of(struct worker *worker, const Gfs__ChangeEvent *event,
                                struct message *ret_message)
{
    const char *directory = worker->delivery->directory;
    size_t name_at = strnlen(event->path, strcmp(directory, "/") == 0 ? 1 : strlen(directory) + 1);
    ret_message->bucket_bytes = name_at + strcspn(event->path + name_at, "/");
    for (size_t i = 0; i < event->n_targets; i++) {
        ret_message->target = event->targets[i];
        if (ret_message->target->slot == worker->page->webhook->slot &&
            notification_of(event, ret_message->bucket_bytes, &ret_message->notification)) {
            const char *key = ret_message->notification.key;
            return &worker->senders[crc32c(0, key, strlen(key)) % SENDERS];
        }
    }
    return NULL;
}

static bool post(const struct worker *worker, struct fetch *fetch, const char *json)
{
    const struct fetch_request request = {.url = worker->page->webhook->url,
                                          .ca = worker->page->webhook->ca,
                                          .authorization = worker->authorization,
                                          .json = json,
                                          .cancels = &worker->delivery->is_stopping,
                                          .ignores_body = true};
    bool is_accepted = fetch_send(fetch, &request);
    if (fetch == &worker->notice || worker->serial_until_ms != 0) {
        fetch_close(fetch);
    }
    return is_accepted;
}

/* False: it was not accepted, or there was no time to send it. */
static bool post_event(struct sender *sender, const Gfs__ChangeEvent *event,
                       const struct message *message)
{
    const struct worker *worker = sender->worker;
    char *json = NULL;
    size_t len_bytes = 0;
    FILE *out = open_memstream(&json, &len_bytes);
    if (out == NULL) {
        return false;
    }
    record_write(out, worker->delivery->gateway->options.region, event, message->bucket_bytes,
                 &message->notification, message->target);
    bool is_ready = ferror(out) == 0;
    is_ready &= fclose(out) == 0 && clock_now_us() / 1000 < worker->until_ms;
    sender->has_failed |= is_ready && !post(worker, &sender->fetch, json);
    free(json);
    return is_ready && !sender->has_failed;
}

/* A message that is about no object, in the form of AWS's test event. `more` is JSON. */
static void post_notice(struct worker *worker, const char *name, const char *more)
{
    char date[TEXT_DATE_BYTES], json[256];
    text_iso_date(clock_wall_ms(), date);
    (void)snprintf(json, sizeof(json),
                   "{\"Service\":\"Amazon S3\",\"Event\":\"%s\",\"Time\":\"%s\",%s}\n", name, date,
                   more);
    (void)post(worker, &worker->notice, json);
}

/* only: NULL for all senders, in the order of the events. */
static void send_in_order(struct worker *worker, const struct sender *only)
{
    for (size_t i = 0; i < worker->page->n_events; i++) {
        const Gfs__ChangeEvent *event = worker->page->events[i];
        struct message message;
        struct sender *sender = sender_of(worker, event, &message);
        if (sender != NULL && (only == NULL || sender == only) && sender->has_work &&
            event->number > sender->delivered) {
            sender->has_work = post_event(sender, event, &message);
            sender->delivered = sender->has_work ? event->number : sender->delivered;
        }
    }
}

static void *send_events(void *arg)
{
    const struct sender *sender = arg;
    send_in_order(sender->worker, sender);
    return NULL;
}

/* Parallel requests may have queued at a receiver with one worker, or behind an idle connection. */
static void choose_pace(struct worker *worker, bool has_timed_out)
{
    uint64_t now_ms = clock_now_us() / 1000;
    if (has_timed_out) {
        worker->serial_until_ms = now_ms + SERIAL_MS;
        for (size_t i = 0; i < SENDERS; i++) {
            fetch_close(&worker->senders[i].fetch);
        }
    } else if (now_ms >= worker->serial_until_ms) {
        worker->serial_until_ms = 0;
    }
}

/* Advances the cursor over what was delivered, and finds the senders with work. False: none. */
static bool review(struct worker *worker)
{
    bool has_work = false;
    for (size_t i = 0; i < worker->page->n_events; i++) {
        const Gfs__ChangeEvent *event = worker->page->events[i];
        struct message message;
        struct sender *sender = sender_of(worker, event, &message);
        if (sender != NULL && event->number > sender->delivered) {
            has_work = sender->has_work = true;
        }
        worker->pull.cursor = has_work ? worker->pull.cursor : event->number;
    }
    return has_work;
}

/* A successor would repeat what was accepted after the cursor. That is the lesser evil only if the
 * receiver is out of reach. */
static bool gives_way(struct worker *worker, const struct sender *failed)
{
    uint64_t now_ms = clock_now_us() / 1000;
    bool would_repeat = false;
    if (failed == NULL || worker->error[0] == '\0') {
        worker->failing_since_ms = now_ms;
        return false;
    }
    for (size_t i = 0; i < SENDERS; i++) {
        would_repeat |= worker->senders[i].delivered > worker->pull.cursor;
    }
    return now_ms - worker->failing_since_ms >= GIVE_WAY_MS &&
           (!would_repeat || !failed->fetch.has_connected);
}

/* False: a request has failed. */
static bool send_page(struct worker *worker)
{
    const struct sender *failed = NULL;
    bool has_timed_out = false;
    (void)review(worker);
    for (struct sender *sender = worker->senders; sender < worker->senders + SENDERS; sender++) {
        sender->worker = worker;
        sender->has_failed = false;
        sender->has_thread = sender->has_work && worker->serial_until_ms == 0 &&
                             thread_start_masked(send_events, sender, &sender->thread) == 0;
    }
    for (struct sender *sender = worker->senders; sender < worker->senders + SENDERS; sender++) {
        if (sender->has_thread) {
            pthread_join(sender->thread, NULL);
            sender->has_work = false;
        }
    }
    send_in_order(worker, NULL);
    for (struct sender *sender = worker->senders; sender < worker->senders + SENDERS; sender++) {
        sender->has_work = false;
        failed = sender->has_failed ? sender : failed;
        has_timed_out |= sender->has_failed && sender->fetch.has_timed_out;
    }
    choose_pace(worker, has_timed_out);
    worker->page->more |= review(worker);
    worker->pull.gives_way = gives_way(worker, failed);
    const char *error = failed != NULL ? failed->fetch.error : NULL;
    if ((error != NULL) != (worker->error[0] != '\0') && !worker->delivery->is_stopping) {
        log_event(error != NULL ? LOG_WARN : LOG_INFO, "s3_webhook", "name=%s result=%s",
                  worker->page->webhook->name, error != NULL ? "failing" : "ok");
    }
    snprintf(worker->error, sizeof(worker->error), "%s", error != NULL ? error : "");
    worker->pull.error = worker->error;
    return error == NULL;
}

/* Sends one that is due, instead of the page: the claim has no time for both. A receiver that does
 * not understand a notice holds back no event. */
static bool send_notice(struct worker *worker)
{
    const Gfs__Webhook *webhook = worker->page->webhook;
    if (webhook->is_testing) {
        post_notice(worker, "s3:TestEvent", "\"Bucket\":\"\",\"RequestId\":\"\",\"HostId\":\"\"");
        worker->pull.test_answer = worker->notice.error;
        return true;
    }
    if (webhook->lost == 0 || clock_now_us() / 1000 < worker->next_loss_notice_ms) {
        return false;
    }
    post_notice(worker, "gfs:EventsLost", "\"Records\":[]");
    worker->pull.announced_lost = worker->notice.status / 100 == 2 ? webhook->lost : 0;
    worker->next_loss_notice_ms = clock_now_us() / 1000 + BACKOFF_MAX_MS;
    return true;
}

/* ---- one webhook ---- */

static bool pull(struct worker *worker)
{
    gfs__webhook_pull_reply__free_unpacked(worker->page, NULL);
    worker->page = NULL;
    worker->until_ms = clock_now_us() / 1000 + PAGE_MS;
    const struct call call = {.type = GFS_MSG_WEBHOOK_PULL,
                              .msg = &worker->pull.base,
                              .what = "webhooks",
                              .budget_ms = PAGE_MS};
    if (newer_call_copy(worker->delivery->gateway->fs, &call, call.what, &worker->page) != GFS_OK) {
        return false;
    }
    const ProtobufCBinaryData token =
        worker->page->webhook != NULL ? worker->page->webhook->token : (ProtobufCBinaryData){0};
    worker->pull.test_answer = worker->pull.error = (char *)"";
    worker->pull.announced_lost = 0;
    free(worker->authorization);
    worker->authorization = NULL;
    if (token.len > 0 && asprintf(&worker->authorization, "%s%.*s",
                                  memchr(token.data, ' ', token.len) != NULL ? "" : "Bearer ",
                                  (int)token.len, (const char *)token.data) < 0) {
        worker->authorization = NULL;
        return false;
    }
    return true;
}

static void *serve(void *arg)
{
    struct worker *worker = arg;
    for (uint64_t wait_ms = 0; pause_ms(worker->delivery, wait_ms);) {
        const uint64_t cursor = worker->pull.cursor;
        if (!pull(worker)) {
            wait_ms = EVENT_POLL_MS;
        } else if (worker->page->webhook == NULL) {
            return NULL;
        } else if (send_notice(worker)) {
            wait_ms = 0;
        } else if (send_page(worker)) {
            wait_ms = worker->page->more ? 0 : EVENT_POLL_MS;
        } else {
            /* The pause begins with a fresh claim, and with the error reported. */
            (void)pull(worker);
            bool is_stuck = worker->pull.cursor == cursor; /* at the same event */
            wait_ms = min_u64((is_stuck ? 2 * wait_ms : 0) + EVENT_POLL_MS, BACKOFF_MAX_MS);
        }
    }
    worker->pull.releases = true;
    if (worker->delivery->gateway->has_master) {
        (void)pull(worker);
    }
    return NULL;
}

static void worker_free(struct worker *worker)
{
    for (size_t i = 0; i < SENDERS; i++) {
        fetch_release(&worker->senders[i].fetch);
    }
    fetch_release(&worker->notice);
    gfs__webhook_pull_reply__free_unpacked(worker->page, NULL);
    free(worker->authorization);
    free(worker);
}

/* NULL: all webhooks are served. */
static struct worker *claim(struct delivery *delivery)
{
    uint8_t random[GFS_UUID_BYTES];
    struct worker *worker = need_memory(sizeof(*worker));
    *worker = (struct worker){.delivery = delivery, .pull = GFS__WEBHOOK_PULL_REQUEST__INIT};
    uuid_make(random);
    worker->pull.directory = delivery->directory;
    worker->pull.holder = be64_get(random) | 1;
    worker->pull.claims = worker->pull.sends_tests = true;
    bool has_claim = pull(worker) && worker->page->webhook != NULL;
    worker->pull.claims = false;
    if (has_claim && thread_start_masked(serve, worker, &worker->thread) == 0) {
        return worker;
    }
    worker_free(worker);
    return NULL;
}

static void *run(void *arg)
{
    struct delivery *delivery = arg;
    for (bool runs = true; runs;) {
        runs = pause_ms(delivery, CLAIM_POLL_MS);
        bool claims = runs && delivery->gateway->has_master;
        for (struct worker **at = delivery->workers; at < delivery->workers + WEBHOOKS_MAX; at++) {
            if (*at != NULL &&
                (runs ? pthread_tryjoin_np : pthread_join)((*at)->thread, NULL) == 0) {
                worker_free(*at);
                *at = NULL;
            }
            if (*at == NULL && claims) {
                *at = claim(delivery);
                claims = *at != NULL;
            }
        }
    }
    return NULL;
}

static void delivery_free(struct delivery *delivery)
{
    pthread_cond_destroy(&delivery->stopped);
    pthread_mutex_destroy(&delivery->lock);
    free(delivery->directory);
    free(delivery);
}

struct delivery *delivery_start(struct gateway *gateway)
{
    size_t len = strlen(gateway->options.root);
    while (len > 1 && gateway->options.root[len - 1] == '/') {
        len--;
    }
    struct delivery *delivery = need_memory(sizeof(*delivery));
    *delivery = (struct delivery){.gateway = gateway,
                                  .directory = strndup(gateway->options.root, len),
                                  .lock = PTHREAD_MUTEX_INITIALIZER};
    clock_cond_init(&delivery->stopped);
    if (delivery->directory == NULL || thread_start_masked(run, delivery, &delivery->thread) != 0) {
        delivery_free(delivery);
        return NULL;
    }
    return delivery;
}

void delivery_stop(struct delivery *take_delivery)
{
    if (take_delivery != NULL) {
        pthread_mutex_lock(&take_delivery->lock);
        take_delivery->is_stopping = true;
        pthread_cond_broadcast(&take_delivery->stopped);
        pthread_mutex_unlock(&take_delivery->lock);
        pthread_join(take_delivery->thread, NULL);
        delivery_free(take_delivery);
    }
}
