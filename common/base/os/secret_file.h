/* secret_file: which permissions a file with a key may have. Floor 2. */
#ifndef COMMON_SECRET_FILE_H
#define COMMON_SECRET_FILE_H

#include <stdbool.h>
#include <sys/stat.h>

#define SECRET_FILE_HINT " (in a Kubernetes Secret: defaultMode 0440)"

/*
 * True if only its owner has access, or if root owns it and lets one group read it. The latter is
 * how Kubernetes (fsGroup) and systemd hand a secret to a service, which cannot change the mode.
 * A writable file of the caller's own is never shared that way, even if the caller is root.
 */
bool secret_file_is_private(const struct stat *st);

#endif
