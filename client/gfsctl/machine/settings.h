/* settings: machine.conf, in which init and join remember what they have set up. */
#ifndef GFSCTL_SETTINGS_H
#define GFSCTL_SETTINGS_H

#include "client/gfsctl/serve/serve.h"

#define SETTINGS_FILE      "machine.conf"
#define SETTINGS_DISKS_MAX (LAYOUT_SERVERS_MAX - 1) /* the state directory takes one place */

enum setting {
    SETTING_LISTEN, /* the master's address; disk N uses the port N higher */
    SETTING_HTTP,
    SETTING_S3,
    SETTING_MOUNT,
    SETTING_MOUNT_OPTIONS,
    SETTING_MASTERS, /* only on the first machine: the intended size of the group */
    SETTING_JOIN,    /* the other masters, when this machine's master was created */
    SETTING_MEMBER,  /* set once that master was added to the group */
    SETTING_TOKEN,   /* a digest of the last token used */
    SETTING_DISK,    /* disk1; the others follow */
    SETTING_COUNT = SETTING_DISK + SETTINGS_DISKS_MAX,
};

/* Heap texts; NULL: not set. */
struct settings {
    char *values[SETTING_COUNT];
};

/* A missing file sets nothing. Both print the error. */
enum ctl_exit settings_load(struct settings *settings, const struct ctl *ctl, const char *dir);
enum ctl_exit settings_save(const struct settings *settings, const struct ctl *ctl,
                            const char *dir);
/* Copies the value, which may be NULL. */
void settings_set(struct settings *settings, enum setting setting, const char *value);
void settings_release(struct settings *settings);

#endif
