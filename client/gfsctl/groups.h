/* groups: the functions behind the commands, one file a group; commands.c lists them. */
#ifndef GFSCTL_GROUPS_H
#define GFSCTL_GROUPS_H

#include "ctl.h"

enum ctl_exit put_check(struct ctl *ctl);
enum ctl_exit put_run(struct ctl *ctl);
enum ctl_exit get_check(struct ctl *ctl);
enum ctl_exit get_run(struct ctl *ctl);
enum ctl_exit mirror_check(struct ctl *ctl);
enum ctl_exit mirror_run(struct ctl *ctl);
enum ctl_exit cat_run(struct ctl *ctl);
enum ctl_exit copy_run(struct ctl *ctl);
enum ctl_exit head_run(struct ctl *ctl);
enum ctl_exit test_check(struct ctl *ctl);
enum ctl_exit test_run(struct ctl *ctl);
enum ctl_exit list_run(struct ctl *ctl);
enum ctl_exit stat_check(struct ctl *ctl);
enum ctl_exit stat_run(struct ctl *ctl);
enum ctl_exit find_check(struct ctl *ctl);
enum ctl_exit find_run(struct ctl *ctl);
enum ctl_exit names_mkdir(struct ctl *ctl);
enum ctl_exit names_check_rm(struct ctl *ctl);
enum ctl_exit names_rm(struct ctl *ctl);
enum ctl_exit names_mv(struct ctl *ctl);
enum ctl_exit names_touch(struct ctl *ctl);
enum ctl_exit names_check_size(struct ctl *ctl);
enum ctl_exit names_truncate(struct ctl *ctl);
enum ctl_exit whoami_run(struct ctl *ctl);
enum ctl_exit whoami_access(struct ctl *ctl);
enum ctl_exit owner_check_mode(struct ctl *ctl);
enum ctl_exit owner_chmod(struct ctl *ctl);
enum ctl_exit owner_check(struct ctl *ctl);
enum ctl_exit owner_chown(struct ctl *ctl);
enum ctl_exit facl_get(struct ctl *ctl);
enum ctl_exit facl_check(struct ctl *ctl);
enum ctl_exit facl_set(struct ctl *ctl);
enum ctl_exit names_check_goal(struct ctl *ctl);
enum ctl_exit names_setgoal(struct ctl *ctl);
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
enum ctl_exit policy_check(struct ctl *ctl);
enum ctl_exit policy_run(struct ctl *ctl);
enum ctl_exit rebuild_backup(struct ctl *ctl);
enum ctl_exit rebuild_check_orphans(struct ctl *ctl);
enum ctl_exit rebuild_check_run(struct ctl *ctl);
enum ctl_exit rebuild_run(struct ctl *ctl);
enum ctl_exit rebuild_orphans(struct ctl *ctl);
enum ctl_exit cluster_df(struct ctl *ctl);
enum ctl_exit cluster_servers(struct ctl *ctl);
enum ctl_exit drill_check(struct ctl *ctl);
enum ctl_exit drill_run(struct ctl *ctl);
enum ctl_exit masters_check(struct ctl *ctl);
enum ctl_exit masters_run(struct ctl *ctl);
enum ctl_exit servers_list(struct ctl *ctl);
enum ctl_exit servers_drain(struct ctl *ctl);
enum ctl_exit servers_undrain(struct ctl *ctl);
enum ctl_exit servers_check_maintenance(struct ctl *ctl);
enum ctl_exit servers_maintenance(struct ctl *ctl);
enum ctl_exit servers_forget(struct ctl *ctl);
enum ctl_exit admin_options(struct ctl *ctl);
enum ctl_exit admin_set(struct ctl *ctl);
enum ctl_exit admin_unset(struct ctl *ctl);
enum ctl_exit admin_events(struct ctl *ctl);
enum ctl_exit fsck_run(struct ctl *ctl);
enum ctl_exit why_run(struct ctl *ctl);
enum ctl_exit whatif_check(struct ctl *ctl);
enum ctl_exit whatif_run(struct ctl *ctl);
enum ctl_exit top_run(struct ctl *ctl);
enum ctl_exit trash_check(struct ctl *ctl);
enum ctl_exit trash_run(struct ctl *ctl);
enum ctl_exit undelete_run(struct ctl *ctl);
enum ctl_exit complete_run(struct ctl *ctl);
enum ctl_exit shell_run(struct ctl *ctl);
enum ctl_exit repair_run(struct ctl *ctl);
enum ctl_exit security_run(struct ctl *ctl);

#endif
