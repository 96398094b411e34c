/* gfsctl webhook: the URLs to which buckets may send notifications. Layer 7. */
#include <inttypes.h>
#include <string.h>

#include "client/gfsctl/users/users.h"
#include "client/lib/admin/admin.h"
#include "common/health/health.h"
#include "common/process/process.h"
#include "watch.h"

#define TEST_POLL_US 100000U
#define CLAIM_POLLS  50U /* an idle gateway asks for work every 2 s */

static enum ctl_exit change(const struct ctl *ctl, Gfs__WebhookAction action,
                            Gfs__Webhook *settings)
{
    uint8_t id[GFS_UUID_BYTES];
    Gfs__WebhookChangeRequest msg = GFS__WEBHOOK_CHANGE_REQUEST__INIT;
    uuid_make(id);
    msg.op_id = (ProtobufCBinaryData){sizeof(id), id};
    msg.action = action;
    msg.name = (char *)ctl->args[1];
    msg.webhook = settings;
    return ca_report(ctl, newer_ask(ctl->fs, GFS_MSG_WEBHOOK_CHANGE, &msg.base, "webhooks", NULL));
}

/* The webhook that the command names, or an empty one. The caller frees *inout_reply. */
static const Gfs__Webhook *look_up(const struct ctl *ctl, Gfs__WebhooksReply **inout_reply)
{
    static const Gfs__Webhook none = GFS__WEBHOOK__INIT;
    const Gfs__WebhooksRequest msg = GFS__WEBHOOKS_REQUEST__INIT;
    gfs__webhooks_reply__free_unpacked(*inout_reply, NULL);
    *inout_reply = NULL;
    enum gfs_err err = newer_ask(ctl->fs, GFS_MSG_WEBHOOKS, &msg.base, "webhooks", inout_reply);
    for (size_t i = 0; err == GFS_OK && i < (*inout_reply)->n_webhooks; i++) {
        if (strcmp((*inout_reply)->webhooks[i]->name, ctl->args[1]) == 0) {
            return (*inout_reply)->webhooks[i];
        }
    }
    return &none;
}

/* A gateway sends the test event. A receiver that is down is no error: it may be started later. */
static void report_added(const struct ctl *ctl)
{
    Gfs__WebhooksReply *reply = NULL;
    const Gfs__Webhook *webhook = look_up(ctl, &reply);
    for (uint32_t polls = 0;
         webhook->is_testing && (webhook->is_served || polls < CLAIM_POLLS) && !ctl_is_over(ctl);
         polls++) {
        clock_sleep_us(TEST_POLL_US);
        webhook = look_up(ctl, &reply);
    }
    const char *answer =
        webhook->test_answer[0] != '\0' ? webhook->test_answer : "no gateway has sent it";
    char *arn = ctl_format("arn:gfs:sqs::%s:webhook", ctl->args[1]);
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "arn", arn);
        out_add_text(object, "test", answer);
        out_json(object);
    } else {
        printf("%s\n", arn);
        (void)fprintf(stderr, "test event: %s\n", OUT_SAFE(answer));
    }
    free(arn);
    gfs__webhooks_reply__free_unpacked(reply, NULL);
}

static enum ctl_exit add(const struct ctl *ctl, int action)
{
    Gfs__Webhook settings = GFS__WEBHOOK__INIT;
    char *token = s3_key_read_option(ctl, CTL_OPTION_TOKEN_FILE, "--token-file");
    settings.ca = s3_key_read_option(ctl, CTL_OPTION_CA_FILE, "--ca-file");
    settings.url = (char *)ctl->args[2];
    settings.directory = ctl_strip(ctl_value_or(ctl, CTL_OPTION_ROOT, "/buckets"));
    settings.token = (ProtobufCBinaryData){token != NULL ? strlen(token) : 0, (uint8_t *)token};
    enum ctl_exit result =
        token != NULL && settings.ca != NULL ? change(ctl, action, &settings) : CTL_FAILED;
    if (result == CTL_OK) {
        report_added(ctl);
    }
    free(token);
    free(settings.ca);
    free(settings.directory);
    return result;
}

static enum ctl_exit act(const struct ctl *ctl, int action)
{
    Gfs__WebhooksReply *reply = NULL;
    uint64_t backlog =
        action == GFS__WEBHOOK_ACTION__WEBHOOK_REMOVE ? look_up(ctl, &reply)->backlog : 0;
    enum ctl_exit result = change(ctl, action, NULL);
    if (result == CTL_OK && backlog > 0) {
        (void)fprintf(stderr, "waiting events dropped: %" PRIu64 "\n", backlog);
    }
    const char *skipped = result == CTL_OK && action == GFS__WEBHOOK_ACTION__WEBHOOK_SKIP
                              ? look_up(ctl, &reply)->skipped
                              : "";
    if (skipped[0] != '\0') {
        (void)fprintf(stderr, "dropped the event of %s\n", OUT_SAFE(skipped));
    }
    gfs__webhooks_reply__free_unpacked(reply, NULL);
    return result;
}

static void print_webhook(struct rows *rows, const Gfs__Webhook *webhook)
{
    const char *state = webhook->is_served ? webhook->error : "no gateway serves its directory";
    if (!rows->ctl->json) {
        if (rows->count++ == 0) {
            printf("%-16s %10s %8s %8s %-10s %s\n", "NAME", "DELIVERED", "BACKLOG", "LOST", "LAG",
                   "URL");
        }
        printf("%-16s %10" PRIu64 " %8" PRIu64 " %8" PRIu64 " %-10s %s%s%s\n",
               OUT_SAFE(webhook->name), webhook->delivered, webhook->backlog, webhook->lost,
               HEALTH_SPAN((int64_t)webhook->lag_s), OUT_SAFE(webhook->url), *state ? "; " : "",
               OUT_SAFE(state));
        if (*state != '\0' && webhook->oldest[0] != '\0') {
            printf("  oldest waiting event: %s\n", OUT_SAFE(webhook->oldest));
        }
        return;
    }
    cJSON *object = out_object();
    out_add_text(object, "name", webhook->name);
    out_add_text(object, "url", webhook->url);
    out_add_text(object, "directory", webhook->directory);
    out_add_u64(object, "delivered", webhook->delivered);
    out_add_u64(object, "backlog", webhook->backlog);
    out_add_u64(object, "lost", webhook->lost);
    out_add_u64(object, "lag_s", webhook->lag_s);
    out_add_text(object, "error", state);
    out_add_text(object, "oldest", webhook->oldest);
    out_add_text(object, "skipped", webhook->skipped);
    out_list_add(&rows->list, object);
}

static enum ctl_exit list(const struct ctl *ctl, int unused)
{
    const Gfs__WebhooksRequest msg = GFS__WEBHOOKS_REQUEST__INIT;
    Gfs__WebhooksReply *reply = NULL;
    struct rows rows = {.ctl = ctl};
    enum gfs_err err = newer_ask(ctl->fs, GFS_MSG_WEBHOOKS, &msg.base, "webhooks", &reply);
    for (size_t i = 0; err == GFS_OK && i < reply->n_webhooks; i++) {
        print_webhook(&rows, reply->webhooks[i]);
    }
    gfs__webhooks_reply__free_unpacked(reply, NULL);
    return rows_end(&rows, err, "no webhooks");
}

static const struct ctl_action ACTIONS[] = {
    {"ls", "", 0, 0, false, 0, list},
    {"add", "NAME URL", 2, 2, true, GFS__WEBHOOK_ACTION__WEBHOOK_ADD, add},
    {"rm", "NAME", 1, 1, false, GFS__WEBHOOK_ACTION__WEBHOOK_REMOVE, act},
    {"skip", "NAME", 1, 1, false, GFS__WEBHOOK_ACTION__WEBHOOK_SKIP, act},
    {"clear", "NAME", 1, 1, false, GFS__WEBHOOK_ACTION__WEBHOOK_CLEAR, act},
    {0},
};

CTL_ACTIONS_DEFINE(webhook, ACTIONS)

COMMAND(
    "webhook", "[ls|add|rm|skip|clear] [NAME] [URL]", "manage the receivers of S3 notifications",
    "add defines a URL, and prints the ARN for the notification rules of buckets. A gateway "
    "sends a test event, whose answer is reported but does not affect the exit status. "
    "Repeating add replaces the settings, and keeps the backlog. ls shows the backlog, the last "
    "error and the event that waits. skip drops and names that event, for a receiver that "
    "refuses it. clear resets the count of lost events. Only administrators may use this "
    "command.",
    "gfsctl webhook add thumbnails http://127.0.0.1:8000/hook\n"
    "gfsctl webhook ls",
    (CTL_WITH(TOKEN_FILE), CTL_WITH(CA_FILE), CTL_WITH(ROOT)), 0, 3, webhook_check, webhook_run,
    FOLLOW, 2);
