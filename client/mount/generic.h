/* generic: the options that mount(8) and mount.fuse3(8) define for all file systems. Layer 7. */
#ifndef MOUNT_GENERIC_H
#define MOUNT_GENERIC_H

#include <stdbool.h>

/* The MS_ flags that the options turn on and off. The last mention of a flag counts. */
struct generic_flags {
    unsigned long on;
    unsigned long off;
    unsigned long contested; /* turned on, and then off in the form `suid=on` */
    bool has_implied;        /* mount(8) has turned on flags that nobody named */
};

/*
 * Takes an option, whose value may be NULL. It goes into the flags, is appended to the options for
 * libfuse, or is ignored. Returns NULL, or a refusal that the option's name completes.
 */
const char *generic_take(const char *name, const char *value, struct generic_flags *flags,
                         char **inout_kernel);
/* mount(8) moves `nosuid` ahead of `suid=on`, whichever came last, so a helper takes the
 * restriction again. Returns the next such option, or NULL. */
const char *generic_next_restriction(struct generic_flags *flags);
/* Sets the flags that this libfuse cannot pass on. Logs its failure. */
bool generic_after_mount(const struct generic_flags *flags, const char *mountpoint);
/* Changes the flags of a mount; is_fake only checks. is_helper: mount(8) has listed all flags that
 * are to be on. Logs its failure. */
bool generic_remount(const struct generic_flags *flags, const char *mountpoint, bool is_helper,
                     bool is_fake);

#endif
