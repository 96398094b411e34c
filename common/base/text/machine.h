/* machine: names of the machines that chunkservers run on. Floor 1. */
#ifndef COMMON_MACHINE_H
#define COMMON_MACHINE_H

#include <stdbool.h>

#define MACHINE_NAME_BYTES 254u /* a DNS name, such as that of a Kubernetes node, and a NUL */
#define MACHINE_NAME_RULE  "at most 253 printable ASCII characters without spaces"
/* Starts an argument that means all chunkservers of a machine. */
#define MACHINE_PREFIX "host:"
#define RACK_PREFIX    "rack:" /* likewise */

/* "" is valid and stands for the default. */
bool machine_name_is_valid(const char *name);
/* `name`, or if that is NULL or "", the host part of addr without brackets. */
void machine_name(const char *name, const char *addr, char ret_name[MACHINE_NAME_BYTES]);
/* NAME if the argument is "host:NAME", else NULL. */
const char *machine_of_argument(const char *argument);
/* Likewise for "rack:NAME". */
const char *rack_of_argument(const char *argument);
/* Whether a machine's name is one that people chose, and not an IP address. */
bool machine_is_word(const char *name);
/* Whether host:NAME means the machine of the server at `addr`. Up to 0.5.0, a machine whose name
 * begins with no letter or has a colon went by its address, so that still works. */
bool machine_is_called(const char *machine, const char *addr, const char *name);

#endif
