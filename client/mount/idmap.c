#include "idmap.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The initial namespace maps all ids in one range; see user_namespaces(7). */
static bool is_in_user_namespace(void)
{
    char line[64] = "";
    FILE *map = fopen("/proc/self/uid_map", "re");
    if (map == NULL) {
        return false;
    }
    bool maps_all = fgets(line, sizeof(line), map) != NULL && strstr(line, " 4294967295") != NULL;
    fclose(map);
    return !maps_all;
}

struct idmap idmap_of_user(const struct gfs_identity *identity)
{
    struct idmap map = {0};
    if (getuid() == 0 && !is_in_user_namespace()) {
        return map;
    }
    map.user = (struct idmap_pair){identity->uid, getuid()};
    if (identity->gid_count > 0) {
        map.group = (struct idmap_pair){identity->gids[0], getgid()};
    }
    return map;
}
