#include "mounter_wire.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "unix_socket.h"

#define REPLY_TIMEOUT_S 100 /* the kubelet waits for two minutes */

union control {
    char bytes[CMSG_SPACE(sizeof(int))];
    struct cmsghdr header;
};

bool mounter_ask(const char *socket_path, int program, const char *const *words,
                 struct mounter_reply *ret_reply)
{
    struct iovec parts[MOUNTER_WORDS];
    union control control = {{0}};
    struct msghdr message = {.msg_iov = parts,
                             .msg_control = &control,
                             .msg_controllen = sizeof(control)};
    for (; *words != NULL; words++) {
        parts[message.msg_iovlen++] = (struct iovec){(char *)*words, strlen(*words) + 1};
    }
    control.header.cmsg_len = CMSG_LEN(sizeof(program));
    control.header.cmsg_level = SOL_SOCKET;
    control.header.cmsg_type = SCM_RIGHTS;
    memcpy(CMSG_DATA(&control.header), &program, sizeof(program));
    int fd = unix_socket_connect(socket_path, SOCK_SEQPACKET);
    if (fd < 0) {
        return false;
    }
    const struct timeval limit = {.tv_sec = REPLY_TIMEOUT_S};
    errno = ECONNRESET;
    bool is_answered = setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) == 0 &&
                       sendmsg(fd, &message, MSG_NOSIGNAL) > 0 &&
                       recv(fd, ret_reply, sizeof(*ret_reply), 0) == sizeof(*ret_reply);
    ret_reply->text[sizeof(ret_reply->text) - 1] = '\0';
    close(fd);
    return is_answered;
}

bool mounter_receive(int fd, struct mounter_request *ret_request)
{
    memset(ret_request, 0, sizeof(*ret_request));
    struct iovec part = {ret_request->text, sizeof(ret_request->text) - MOUNTER_WORDS};
    union control control = {{0}};
    struct msghdr message = {.msg_iov = &part,
                             .msg_iovlen = 1,
                             .msg_control = &control,
                             .msg_controllen = CMSG_LEN(sizeof(int))};
    if (recvmsg(fd, &message, MSG_CMSG_CLOEXEC) < 0 || control.header.cmsg_type != SCM_RIGHTS) {
        return false;
    }
    memcpy(&ret_request->program, CMSG_DATA(&control.header), sizeof(int));
    if (message.msg_flags & MSG_TRUNC) {
        close(ret_request->program);
        return false;
    }
    const char *at = ret_request->text;
    for (size_t i = 0; i < MOUNTER_WORDS; i++) {
        ret_request->words[i] = at;
        at += strlen(at) + 1;
    }
    return true;
}

void mounter_answer(int fd, int status, const char *text)
{
    struct mounter_reply reply = {.status = (uint8_t)status};
    snprintf(reply.text, sizeof(reply.text), "%s", text);
    send(fd, &reply, sizeof(reply), MSG_NOSIGNAL);
}
