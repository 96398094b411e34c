/* help: --help for the program and each command, gfsctl help TOPIC, and the same texts for
 * docs/reference/gfsctl.md. */
#ifndef GFSCTL_HELP_H
#define GFSCTL_HELP_H

#include "client/gfsctl/core/core.h"

void help_brief(void); /* one screen */
void help_program(void);
void help_command(const struct ctl_command *command);
void help_topic(const struct topic *topic);
void help_markdown(void);
enum ctl_exit help_version(struct ctl *ctl);

#endif
