/*
 * channel: messages between the supervisor, its daemons and `gfs-mount --upgrade`. Layer 7.
 * docs/internals/mount-restart.md has their order.
 *
 * The two ends may be of different releases. So the numbers and layouts here never change, and an
 * unknown message is ignored.
 */
#ifndef MOUNT_CHANNEL_H
#define MOUNT_CHANNEL_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CHANNEL_VARIABLE   "GFS_MOUNT_CHANNEL" /* has a successor's descriptor */
#define CHANNEL_DATA_BYTES 32768U
#define CHANNEL_USER_BYTES 80U

enum channel_type {
    /* from the supervisor */
    CHANNEL_HELLO = 1,  /* struct channel_hello, and the saved state's descriptor */
    CHANNEL_START = 2,  /* the descriptor for standard error; the predecessor has ended */
    CHANNEL_DEVICE = 3, /* the kernel's INIT request, and /dev/fuse; neither if mounting failed */
    CHANNEL_RETIRE = 4,
    CHANNEL_UNMOUNTED = 5,
    CHANNEL_RESULT = 6, /* of an upgrade: an error text, or nothing */
    /* from a daemon */
    CHANNEL_PREPARED = 20, /* it can take over; its directory in /proc */
    CHANNEL_MOUNT = 21,    /* struct channel_mount */
    CHANNEL_READY = 22,    /* its directory in /proc */
    CHANNEL_RETIRED = 23,
    CHANNEL_STAYS = 24,  /* why it cannot retire */
    CHANNEL_ENDING = 25, /* its exit will be no crash */
    CHANNEL_UNMOUNT = 26,
    /* from --upgrade */
    CHANNEL_UPGRADE = 40, /* the new program's descriptor */
};

/* What a successor cannot derive from the command line. */
struct channel_hello {
    uint64_t root; /* the mounted inode */
    int64_t at_ms;
    uint64_t is_upgrade;
    char mountpoint[PATH_MAX];
    char cwd[PATH_MAX];            /* for relative paths in options */
    char user[CHANNEL_USER_BYTES]; /* of the last daemon */
};

struct channel_mount {
    uint64_t root;
    char options[CHANNEL_DATA_BYTES / 2]; /* for libfuse */
    char user[CHANNEL_USER_BYTES];        /* of its credential; empty: it has none */
};

struct channel_message {
    uint32_t type;
    int fd; /* -1: none. Otherwise the receiver closes it */
    size_t len_bytes;
    union { /* zeros follow the data */
        char text[CHANNEL_DATA_BYTES + 1];
        struct channel_hello hello;
        struct channel_mount mount;
    };
};

/* Sends a copy of passed_fd, unless that is -1. A failure shows as the peer's end. */
void channel_send(int channel, enum channel_type type, const void *data, size_t len_bytes,
                  int passed_fd);
void channel_send_text(int channel, enum channel_type type, const char *text);
/* False: the peer has ended, or nothing is there and `waits` is not set. */
bool channel_receive(int channel, bool waits, struct channel_message *ret_message);
/* Closes a descriptor unless it is -1, and sets it to that. */
void channel_close(int *inout_fd);

#endif
