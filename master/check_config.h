/* check_config: gfs-master --check-config, for what only a master needs to start. Floor 6. */
#ifndef MASTER_CHECK_CONFIG_H
#define MASTER_CHECK_CONFIG_H

#include <stdbool.h>

#include "common/process/process.h"
#include "master/core/service/core.h"

#define CHECK_CONFIG_AUDIT_DIR "--audit-dir must exist and be writable"

bool check_config_audit_dir(const struct master_options *options);
/* dir: as startup_check found it. */
bool check_config_master(const struct master_options *options, const struct daemon_dir *dir,
                         char ret_why[CONFIG_WHY_BYTES]);

#endif
