/*
 * delay MICROSECONDS: holds each packet of netfilter's queue 0 for that long, and then accepts it.
 * bench/peers compiles and runs it. It stands in for netem, which some kernels lack.
 *
 * It needs only the kernel's headers. It exits on any error, since a lost packet would distort a
 * measurement.
 */
#include <arpa/inet.h>
#include <err.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nfnetlink_queue.h>
#include <linux/netlink.h>
#include <poll.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <time.h>

#define HELD_MAX     65536U
#define BUFFER_BYTES (64 << 20)
#define NS_PER_S     1000000000

/* The kernel numbers a queue's packets from 1, so no message has to be parsed. */
struct queue {
    int fd;
    uint32_t received, accepted; /* the numbers of the last such packets */
    int64_t due_ns[HELD_MAX];    /* by number, as a ring */
};

static int64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * NS_PER_S + now.tv_nsec;
}

struct message {
    struct nlmsghdr header;
    struct nfgenmsg target;
    char attributes[64];
};

static struct message message_of(uint16_t type)
{
    return (struct message){.header = {.nlmsg_len = offsetof(struct message, attributes),
                                       .nlmsg_type = NFNL_SUBSYS_QUEUE << 8 | type,
                                       .nlmsg_flags = NLM_F_REQUEST}};
}

static void message_add(struct message *msg, uint16_t type, const void *value, size_t bytes)
{
    const struct nlattr attribute = {.nla_len = NLA_HDRLEN + bytes, .nla_type = type};
    char *end = (char *)msg + msg->header.nlmsg_len;
    memcpy(end, &attribute, sizeof(attribute));
    memcpy(end + NLA_HDRLEN, value, bytes);
    msg->header.nlmsg_len += NLA_ALIGN(attribute.nla_len);
}

static void queue_send(const struct queue *queue, const struct message *msg)
{
    if (send(queue->fd, msg, msg->header.nlmsg_len, 0) < 0) {
        err(1, "send");
    }
}

static void queue_open(struct queue *queue)
{
    const int bytes = BUFFER_BYTES;
    queue->fd = socket(AF_NETLINK, SOCK_RAW, NETLINK_NETFILTER);
    if (queue->fd < 0 ||
        setsockopt(queue->fd, SOL_SOCKET, SO_RCVBUFFORCE, &bytes, sizeof(bytes)) != 0) {
        err(1, "netlink socket");
    }
    const struct nfqnl_msg_config_cmd command = {.command = NFQNL_CFG_CMD_BIND};
    const struct nfqnl_msg_config_params params = {.copy_mode = NFQNL_COPY_META};
    const uint32_t held_max = htonl(HELD_MAX);
    const uint32_t gso = htonl(NFQA_CFG_F_GSO); /* or the kernel splits large packets */
    struct message msg = message_of(NFQNL_MSG_CONFIG);
    message_add(&msg, NFQA_CFG_CMD, &command, sizeof(command));
    message_add(&msg, NFQA_CFG_PARAMS, &params, sizeof(params));
    message_add(&msg, NFQA_CFG_QUEUE_MAXLEN, &held_max, sizeof(held_max));
    message_add(&msg, NFQA_CFG_FLAGS, &gso, sizeof(gso));
    message_add(&msg, NFQA_CFG_MASK, &gso, sizeof(gso));
    queue_send(queue, &msg);
}

static void queue_receive(struct queue *queue, int64_t delay_ns)
{
    struct {
        struct nlmsghdr header;
        struct nlmsgerr error;
    } msg; /* the rest of a message is discarded */
    if (recv(queue->fd, &msg, sizeof(msg), 0) < 0) {
        err(1, "recv");
    }
    if (msg.header.nlmsg_type == NLMSG_ERROR) {
        errx(1, "netfilter: %s", strerror(-msg.error.error));
    }
    queue->received++;
    queue->due_ns[queue->received % HELD_MAX] = now_ns() + delay_ns;
}

/* Returns the time until the next packet is due, or -1 if none is held. */
static int64_t queue_accept_due(struct queue *queue)
{
    while (queue->accepted != queue->received) {
        int64_t left_ns = queue->due_ns[(queue->accepted + 1) % HELD_MAX] - now_ns();
        if (left_ns > 0) {
            return left_ns;
        }
        queue->accepted++;
        const struct nfqnl_msg_verdict_hdr verdict = {htonl(NF_ACCEPT), htonl(queue->accepted)};
        struct message msg = message_of(NFQNL_MSG_VERDICT);
        message_add(&msg, NFQA_VERDICT_HDR, &verdict, sizeof(verdict));
        queue_send(queue, &msg);
    }
    return -1;
}

int main(int argc, char **argv)
{
    static struct queue queue;
    const int64_t delay_ns = argc == 2 ? 1000 * strtoll(argv[1], NULL, 10) : 0;
    if (delay_ns <= 0) {
        errx(2, "usage: delay MICROSECONDS");
    }
    prctl(PR_SET_TIMERSLACK, 1);
    queue_open(&queue);
    for (;;) {
        int64_t left_ns = queue_accept_due(&queue);
        const struct timespec left = {left_ns / NS_PER_S, left_ns % NS_PER_S};
        struct pollfd readable = {.fd = queue.fd, .events = POLLIN};
        if (ppoll(&readable, 1, left_ns < 0 ? NULL : &left, NULL) > 0) {
            queue_receive(&queue, delay_ns);
        }
    }
}
