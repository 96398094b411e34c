/*
 * files: commands about names and files: ls, stat, find, du, mkdir, rm, mv, append, tail, trash,
 * policy, snapshot. Door of client/gfsctl/files.
 */
#ifndef GFSCTL_FILES_ROOM_H
#define GFSCTL_FILES_ROOM_H

#include "client/gfsctl/core/core.h"

enum ctl_exit head_run(struct ctl *ctl);
enum ctl_exit test_check(struct ctl *ctl);
enum ctl_exit test_run(struct ctl *ctl);
enum ctl_exit list_run(struct ctl *ctl);
enum ctl_exit stat_check(struct ctl *ctl);
enum ctl_exit stat_run(struct ctl *ctl);
enum ctl_exit find_check(struct ctl *ctl);
enum ctl_exit find_run(struct ctl *ctl);
enum ctl_exit link_check(struct ctl *ctl);
enum ctl_exit link_run(struct ctl *ctl);
enum ctl_exit link_read(struct ctl *ctl);
enum ctl_exit xattr_check_get(struct ctl *ctl);
enum ctl_exit xattr_get(struct ctl *ctl);
enum ctl_exit xattr_check_set(struct ctl *ctl);
enum ctl_exit xattr_set(struct ctl *ctl);
enum ctl_exit names_mkdir(struct ctl *ctl);
enum ctl_exit names_check_rm(struct ctl *ctl);
enum ctl_exit names_rm(struct ctl *ctl);
enum ctl_exit names_mv(struct ctl *ctl);
enum ctl_exit names_touch(struct ctl *ctl);
enum ctl_exit names_check_size(struct ctl *ctl);
enum ctl_exit names_truncate(struct ctl *ctl);
enum ctl_exit names_check_goal(struct ctl *ctl);
enum ctl_exit names_setgoal(struct ctl *ctl);
enum ctl_exit quotas_run(struct ctl *ctl);
enum ctl_exit du_check(struct ctl *ctl);
enum ctl_exit du_run(struct ctl *ctl);
enum ctl_exit tree_tree(struct ctl *ctl);
enum ctl_exit append_run(struct ctl *ctl);
enum ctl_exit tail_check(struct ctl *ctl);
enum ctl_exit tail_run(struct ctl *ctl);
enum ctl_exit integrity_snapshot(struct ctl *ctl);
enum ctl_exit integrity_checksum(struct ctl *ctl);
enum ctl_exit integrity_check_scrub(struct ctl *ctl);
enum ctl_exit integrity_scrub(struct ctl *ctl);
enum ctl_exit compare_run(struct ctl *ctl); /* scrub --compare */
extern const char policy_help[];
enum ctl_exit policy_check(struct ctl *ctl);
enum ctl_exit policy_run(struct ctl *ctl);
extern const char retention_help[];
enum ctl_exit retention_check(struct ctl *ctl);
enum ctl_exit retention_run(struct ctl *ctl);
/* For stat. The text ends the line. */
void retention_print(const struct gfs_inode_attr *attr);
void retention_add_json(cJSON *object, const struct gfs_inode_attr *attr);
enum ctl_exit trash_check(struct ctl *ctl);
enum ctl_exit trash_run(struct ctl *ctl);
enum ctl_exit undelete_run(struct ctl *ctl);
enum ctl_exit warmup_run(struct ctl *ctl);

#endif
