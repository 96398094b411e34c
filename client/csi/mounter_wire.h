/*
 * mounter_wire: the protocol between a node's driver and its mounter. Layer 7.
 *
 * A connection carries one request and one reply. A request is a packet of words that each end with
 * a NUL, and a descriptor of the driver's gfs-mount. A mounter outlives many releases of the
 * driver, so this must never change.
 */
#ifndef CSI_MOUNTER_WIRE_H
#define CSI_MOUNTER_WIRE_H

#include <stdbool.h>
#include <stdint.h>

#define MOUNTER_MOUNT   "mount"   /* POINT URL OPTIONS */
#define MOUNTER_UPGRADE "upgrade" /* starts that of all mounts that run another program */

#define MOUNTER_WORDS         4
#define MOUNTER_REQUEST_BYTES 16384
#define MOUNTER_FAILED        1
#define MOUNTER_USAGE         2

struct mounter_request {
    char text[MOUNTER_REQUEST_BYTES];
    const char *words[MOUNTER_WORDS]; /* missing ones are empty */
    int program;
};

struct mounter_reply {
    uint8_t status; /* as gfs-mount's exit status */
    char text[1023];
};

/* `words` ends with NULL. False: see errno. */
bool mounter_ask(const char *socket_path, int program, const char *const *words,
                 struct mounter_reply *ret_reply);
bool mounter_receive(int fd, struct mounter_request *ret_request);
void mounter_answer(int fd, int status, const char *text);

#endif
