#include "groups.h"

#include <string.h>

#define GROUP_NAMES_MAX 12

static const struct {
    const char *title;
    const char *names[GROUP_NAMES_MAX];
} groups[] = {
    {"Copy and read files",
     {"put", "get", "mirror", "cat", "head", "tail", "append", "checksum", "warmup"}},
    {"Browse", {"ls", "find", "tree", "stat", "du", "test"}},
    {"Organize and restore",
     {"mkdir", "touch", "cp", "mv", "snapshot", "snapshots", "truncate", "rm", "trash",
      "undelete"}},
    {"Follow changes", {"watch", "webhook"}},
    {"Links and extended attributes", {"ln", "readlink", "getfattr", "setfattr"}},
    {"Replication, quotas and retention",
     {"setgoal", "policy", "quotas", "ratelimit", "retention"}},
    {"Users and permissions",
     {"chmod", "chown", "getfacl", "setfacl", "access", "whoami", "login", "token", "ca",
      "security", "s3"}},
    {"Teams and sign-in", {"user", "group", "oidc", "readers"}},
    {"Monitor and diagnose",
     {"status", "df", "servers", "top", "events", "repair", "fsck", "scrub", "why", "whatif",
      "locks", "drill"}},
    {"Set up a cluster", {"serve", "init", "join", "leave", "recover"}},
    {"Administer the cluster",
     {"ok-to-stop", "drain", "undrain", "maintenance", "forget", "masters", "upgrade", "sessions",
      "options", "set", "unset"}},
    {"Back up and recover", {"replication", "backup", "rebuild", "rollback", "orphans"}},
};

#define GROUP_COUNT (sizeof groups / sizeof *groups)

static bool is_listed(const char *name)
{
    for (size_t i = 0; i < GROUP_COUNT; i++) {
        for (size_t n = 0; n < GROUP_NAMES_MAX && groups[i].names[n]; n++) {
            if (strcmp(groups[i].names[n], name) == 0) {
                return true;
            }
        }
    }
    return false;
}

void groups_each(groups_fn *fn)
{
    for (size_t i = 0; i < GROUP_COUNT; i++) {
        for (size_t n = 0; n < GROUP_NAMES_MAX && groups[i].names[n]; n++) {
            const struct ctl_command *command = ctl_command_find(groups[i].names[n]);
            if (command) {
                fn(n == 0 ? groups[i].title : NULL, command);
            }
        }
    }
    const char *title = "Other commands";
    for (size_t i = 0; i < ctl_command_count; i++) {
        if (!is_listed(ctl_commands[i].name)) {
            fn(title, &ctl_commands[i]);
            title = NULL;
        }
    }
}
