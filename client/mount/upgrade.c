#include "upgrade.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <unistd.h>

#include "channel.h"
#include "client/mount/kernel/kernel.h"
#include "common/process/process.h"

#define UNMAPPED_UID 65534U /* stands for every user outside a user namespace */
#define BACKLOG      8

static socklen_t make_address(dev_t number, struct sockaddr_un *ret_address)
{
    *ret_address = (struct sockaddr_un){.sun_family = AF_UNIX};
    int len = snprintf(ret_address->sun_path + 1, sizeof(ret_address->sun_path) - 1,
                       "gfs-mount/%u:%u", major(number), minor(number));
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len);
}

static uid_t peer_uid(int channel)
{
    struct ucred peer = {.uid = (uid_t)-1};
    socklen_t len = sizeof(peer);
    getsockopt(channel, SOL_SOCKET, SO_PEERCRED, &peer, &len);
    return peer.uid;
}

static bool maps_all_users(void)
{
    char map[128] = "";
    FILE *file = fopen("/proc/self/uid_map", "re");
    bool is_read = file != NULL && fgets(map, sizeof(map), file) != NULL;
    if (file != NULL) {
        fclose(file);
    }
    return is_read && strstr(map, " 4294967295\n") != NULL;
}

int upgrade_listen(dev_t number)
{
    struct sockaddr_un address;
    socklen_t len = make_address(number, &address);
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && (bind(fd, (struct sockaddr *)&address, len) != 0 || listen(fd, BACKLOG) != 0)) {
        channel_close(&fd);
    }
    return fd;
}

int upgrade_accept(int listener)
{
    int channel = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (channel < 0) {
        return -1;
    }
    uid_t uid = peer_uid(channel);
    if (uid != 0 && (uid != geteuid() || (uid == UNMAPPED_UID && !maps_all_users()))) {
        channel_send_text(channel, CHANNEL_RESULT, "only root or the user who mounted it may");
        channel_close(&channel);
    }
    return channel;
}

/* The user who mounted it. False: it is not a mount of ours. */
static bool find_owner(dev_t number, uid_t *ret_uid)
{
    char wanted[32], found[32];
    snprintf(wanted, sizeof(wanted), "%u:%u", major(number), minor(number));
    FILE *table = fopen("/proc/self/mountinfo", "re");
    char *line = NULL;
    size_t size = 0;
    const char *owner = NULL;
    while (table != NULL && owner == NULL && getline(&line, &size, table) > 0) {
        const char *type = strstr(line, " - fuse.gfs");
        if (type != NULL && sscanf(line, "%*s %*s %31s", found) == 1 &&
            strcmp(found, wanted) == 0) {
            owner = strstr(strrchr(type, ' '), ",user_id=");
        }
    }
    if (owner != NULL) {
        *ret_uid = (uid_t)strtoul(owner + strlen(",user_id="), NULL, 10);
    }
    bool is_found = owner != NULL;
    free(line);
    if (table != NULL) {
        fclose(table);
    }
    return is_found;
}

/* NULL, or why it failed. */
static const char *ask(const char *mountpoint, int channel, int program,
                       struct channel_message *result)
{
    struct sockaddr_un address;
    uid_t owner;
    dev_t number = device_number(mountpoint);
    if (number == 0) {
        return strerror(errno);
    }
    if (!find_owner(number, &owner)) {
        return "no cluster is mounted there";
    }
    struct stat st;
    if (fstat(program, &st) == 0 && st.st_dev == number) {
        return "this program is stored on that mount; copy it to a local disk";
    }
    socklen_t len = make_address(number, &address);
    if (connect(channel, (struct sockaddr *)&address, len) != 0) {
        return "it has no supervisor in this network namespace; a dead mount, or one of an older "
               "release, must be unmounted and mounted again";
    }
    /* The table has the owner's id in the mount's user namespace, where root may be any user. */
    if (peer_uid(channel) != owner && peer_uid(channel) != 0 && peer_uid(channel) != geteuid()) {
        return "its supervisor's socket belongs to another user";
    }
    channel_send(channel, CHANNEL_UPGRADE, NULL, 0, program);
    if (!channel_receive(channel, true, result)) {
        return "the mount has ended";
    }
    return result->len_bytes > 0 ? result->text : NULL;
}

int upgrade_run(const char *mountpoint)
{
    struct channel_message result;
    int program = open("/proc/self/exe", O_PATH | O_CLOEXEC);
    int channel = program >= 0 ? socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0) : -1;
    const char *why = channel >= 0 ? ask(mountpoint, channel, program, &result) : strerror(errno);
    if (why != NULL) {
        log_plain("gfs-mount: cannot upgrade %s: %s", mountpoint, why);
    }
    channel_close(&program);
    channel_close(&channel);
    return why != NULL;
}
