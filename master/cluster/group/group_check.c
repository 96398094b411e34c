/* group_check: whether the options fit the data directory, decided without opening the log. */
#include <stdio.h>
#include <string.h>

#include "common/process/process.h"
#include "group_int.h"

enum gfs_err group_read_list(const struct group_options *options, struct members *ret_members,
                             char *ret_detail)
{
    *ret_members = (struct members){0};
    if (options->peers[0] != '\0') {
        return members_parse(options->peers, options->listen, ret_members, ret_detail);
    }
    if (options->join[0] != '\0') {
        return members_parse_join(options->join, options->listen, ret_members, ret_detail);
    }
    snprintf(ret_detail, GROUP_DETAIL_BYTES, "it is not in a group yet: give --peers, or --join");
    return GFS_ERR_INVAL;
}

static enum gfs_err check_distinct(const struct members *members, char *ret_detail)
{
    char addrs[MEMBERS_MAX][ADDR_TEXT_MAX_BYTES];
    for (uint32_t i = 0; i < members->count; i++) {
        if (addr_resolve(members->addr[i], GFS_PORT_MASTER_DEFAULT, addrs[i]) != GFS_OK) {
            addrs[i][0] = '\0';
            continue;
        }
        for (uint32_t j = 0; j < i; j++) {
            if (strcmp(addrs[i], addrs[j]) == 0) {
                snprintf(ret_detail, GROUP_DETAIL_BYTES, GROUP_SAME_MASTER, members->addr[j],
                         members->addr[i]);
                return GFS_ERR_INVAL;
            }
        }
    }
    return GFS_OK;
}

enum gfs_err group_check_start(const struct group_options *options, uint32_t stamped_term,
                               char *ret_detail)
{
    if (group_was_here(options->data_dir)) {
        return GFS_OK; /* the log names the members */
    }
    if (stamped_term != 0) {
        snprintf(ret_detail, GROUP_DETAIL_BYTES, GROUP_LOG_LOST);
        return GFS_ERR_BAD_FORMAT;
    }
    if (options->peers[0] == '\0' && options->join[0] == '\0') {
        return GFS_OK;
    }
    struct members members;
    enum gfs_err err = group_read_list(options, &members, ret_detail);
    if (err != GFS_OK) {
        return err;
    }
    if (!uuid_is_zero(options->cluster_id)) {
        snprintf(ret_detail, GROUP_DETAIL_BYTES, GROUP_WAS_SINGLE);
        return GFS_ERR_BAD_FORMAT;
    }
    return check_distinct(&members, ret_detail);
}
