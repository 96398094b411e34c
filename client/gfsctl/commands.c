/* commands: the one table; dispatch, --help and docs/gfsctl.md come from it. */
#include <string.h>

#include "client/gfsctl/cluster/cluster.h"
#include "client/gfsctl/drill/drills.h"
#include "client/gfsctl/files/files.h"
#include "client/gfsctl/transfer/transfer.h"
#include "client/gfsctl/users/users.h"
#include "complete.h"
#include "shell.h"

/* The keys, out of their table. */
#define POLICY(NAME, name, number, type, min, max, unit, help) " " #name " (" help ")"
static const char policy_keys_text[] =
    "Keys that a directory does not set are inherited from the nearest parent that does. A policy "
    "applies to new files; existing files keep what they have (setgoal -R changes their goal). "
    "get shows the keys set on PATH itself; explain shows everything that applies to new files "
    "there, and where it is set. KEY= without a value, or KEY=inherit, removes a key from PATH. A "
    "policy that the cluster cannot satisfy now is refused without --force. Keys:"
#include "gfs_policy.tbl"
    ".";
#undef POLICY

#define COMMANDS_HAS(option) ((uint64_t)1 << CTL_OPTION_##option)

const struct ctl_command ctl_commands[] = {
    {"put",
     "[-r] [--goal N] [--chunk-size BYTES] [--force] [--resume] [--print-crc] LOCAL...|- PATH",
     "store a local file, or with -r a tree",
     "LOCAL may be - for standard input, of any length. If PATH is a directory or ends in /, as it "
     "must for several files, the file keeps its name. An existing file is replaced only with "
     "--force. The file appears under its name when it is complete and on stable storage of every "
     "replica; a put that fails or is killed leaves nothing there. If the goal is above the number "
     "of servers, the file gets as many replicas as there are servers.\n\n"
     "With --resume the data goes to .NAME.gfspart first. That stays if the put is stopped, and "
     "the "
     "next one with --resume continues it, after comparing checksums.\n\n"
     "With -r, LOCAL is a directory and is stored with everything below it: files, empty "
     "directories, symbolic links, permissions and times. Files that are there already and are the "
     "same are left alone, so `gfsctl put -r photos /backup/` can be repeated, and goes on where "
     "it was stopped. What cannot be stored, such as a pipe, is named, and the exit status is then "
     "1.",
     "gfsctl put movie.mkv /films/\n"
     "tar c docs | gfsctl put --goal 2 - /backup/docs.tar\n"
     "gfsctl put --force new.conf /etc/app.conf\n"
     "gfsctl put --resume disk.img /backup/\n"
     "gfsctl put -r photos /backup/",
     COMMANDS_HAS(BELOW) | COMMANDS_HAS(GOAL) | COMMANDS_HAS(CHUNK_SIZE) | COMMANDS_HAS(FORCE) |
         COMMANDS_HAS(RESUME) | COMMANDS_HAS(PRINT_CRC) | CTL_INTO,
     2, -1, put_check, put_run},
    {"get", "[-r] [--resume] [--at TIME] [--shadow[=SECONDS]] PATH... [LOCAL|-]",
     "fetch a file, or with -r a tree",
     "The data is written to a temporary file .NAME.gfsget.PID beside LOCAL, which is synced and "
     "renamed when complete, so LOCAL is never partial. If LOCAL is a directory, the file keeps "
     "its name; - is standard output. An existing LOCAL is replaced; a symbolic link, a pipe or a "
     "device is written to. Of a symbolic link in the cluster the file it leads to is fetched. "
     "--at fetches the file that "
     "had this name at that time. That fails if the file was modified since (append, truncate, "
     "writes in place), because old data is kept only for files that were replaced or removed.\n\n"
     "With --resume the data goes to .NAME.gfspart, which stays if the get is stopped. The next "
     "one "
     "with --resume continues it, and compares checksums at the end.\n\n"
     "With -r, PATH is a directory and is fetched with everything below it, into LOCAL if that "
     "exists. Files that are there already with the same size and time are left alone. Symbolic "
     "links "
     "stay links.",
     "gfsctl get /films/movie.mkv .\n"
     "gfsctl get -r /backup/photos .\n"
     "gfsctl get /backup/docs.tar - | tar t\n"
     "gfsctl get --at '2 hours ago' /etc/app.conf app.conf.before",
     COMMANDS_HAS(BELOW) | COMMANDS_HAS(RESUME) | COMMANDS_HAS(AT) | COMMANDS_HAS(SHADOW) |
         CTL_INTO | CTL_GLOB,
     1, -1, get_check, get_run},
    {"mirror", "[--delete] [--dry-run] [--checksum] SOURCE TARGET",
     "make a tree of the cluster like a local one, or a local one like the cluster's",
     "One of the two is local, and the other, written gfs:/PATH, in the cluster. What is in the "
     "directory SOURCE is copied into the directory TARGET, unless it is there with the same size "
     "and time. If only the time differs, checksums are compared before anything is sent. With "
     "--delete, what is not in SOURCE is removed from TARGET; in the cluster it goes to the trash. "
     "An empty SOURCE is refused then. "
     "After an interruption, the next run goes on where this one stopped. What cannot be copied, "
     "such as a pipe, is named, and the exit status is then 1.",
     "gfsctl mirror photos gfs:/backup/photos\n"
     "gfsctl mirror --delete --dry-run photos gfs:/backup/photos\n"
     "gfsctl mirror --checksum gfs:/backup/photos photos",
     COMMANDS_HAS(DELETE) | COMMANDS_HAS(DRY_RUN) | COMMANDS_HAS(BY_CRC), 2, 2, mirror_check,
     mirror_run},
    {"cat", "[--records] [--at TIME] [--shadow[=SECONDS]] PATH...",
     "write files to standard output", NULL,
     "gfsctl cat '/logs/2026-*' | wc -l\n"
     "gfsctl cat --records /events | jq .",
     COMMANDS_HAS(RECORDS) | COMMANDS_HAS(AT) | COMMANDS_HAS(SHADOW) | CTL_EACH | CTL_GLOB, 1, -1,
     NULL, cat_run},
    {"head", "[-n N|-c SIZE] [--at TIME] [--shadow[=SECONDS]] PATH...",
     "write the beginning of files to standard output", "The first 10 lines.",
     "gfsctl head /logs/a\n"
     "gfsctl head -c 1M /films/movie.mkv | file -",
     COMMANDS_HAS(FIRST) | COMMANDS_HAS(BYTES) | COMMANDS_HAS(AT) | COMMANDS_HAS(SHADOW) |
         CTL_EACH | CTL_GLOB,
     1, -1, NULL, head_run},
    {"tail", "[-f] [--records] [-n N|-c SIZE] PATH...", "write the end of files to standard output",
     "The last 10 lines, or with --records the last 10 appended records. With -f it continues "
     "with new data as soon as every replica has it, and ends with an error when the file is "
     "removed.",
     "gfsctl tail -n 100 /logs/a\n"
     "gfsctl tail -f --records /events | jq .",
     COMMANDS_HAS(FOLLOW) | COMMANDS_HAS(RECORDS) | COMMANDS_HAS(LAST) | COMMANDS_HAS(BYTES) |
         CTL_EACH | CTL_GLOB,
     1, -1, tail_check, tail_run},
    {"append", "[--lines] PATH", "append standard input to a file as a record",
     "The record is appended as a whole and exactly once, at an offset that the service chooses, "
     "whoever else appends to the file at the same time. It may have at most a quarter of the "
     "file's chunk size. With --lines each line is a record and is appended as soon as it is "
     "read. A missing file is created. --json prints the offset of each record; tail and cat read "
     "records with --records.",
     "date | gfsctl append /events\n"
     "producer | gfsctl append --lines /events",
     COMMANDS_HAS(LINES), 1, 1, NULL, append_run},
    {"ls", "[-lahRdtSr1] [--color[=WHEN]] [--at TIME] [--shadow[=SECONDS]] [PATH...]",
     "list directories (default /)",
     "Prints one name per line, in byte order. -l prints type and permissions, goal, owner, group, "
     "size, time of change and name, and where a symbolic link points. --at shows the names at "
     "that time, as far back as the master's option trash-s "
     "reaches. Files that were removed, replaced or moved since are listed where they were, "
     "unless they were removed with --now or purged. Sizes and times are the present ones, "
     "except for replaced files; --json has `changed_since` for files that were written to "
     "since.",
     "gfsctl ls /\n"
     "gfsctl ls -lR /films\n"
     "gfsctl ls -lht /logs\n"
     "gfsctl ls -d '/logs/2026-*'\n"
     "gfsctl ls --at '2 hours ago' /films",
     COMMANDS_HAS(LONG) | COMMANDS_HAS(HUMAN) | COMMANDS_HAS(RECURSIVE) | COMMANDS_HAS(ITSELF) |
         COMMANDS_HAS(BY_TIME) | COMMANDS_HAS(BY_SIZE) | COMMANDS_HAS(REVERSE) |
         COMMANDS_HAS(ONE_A_LINE) | COMMANDS_HAS(ALL) | COMMANDS_HAS(COLOR) | COMMANDS_HAS(AT) |
         COMMANDS_HAS(SHADOW),
     0, -1, NULL, list_run},
    {"find", "[--name PATTERN] [--type f|d|l] [--size +SIZE|-SIZE] [--newer TIME] [PATH...]",
     "list what is below a directory and as wanted",
     "Prints one path per line, each directory before what is in it. Conditions are combined. "
     "-name, -type and the others may have one dash, as in find(1).",
     "gfsctl find --name '*.log' --size +100M /logs\n"
     "gfsctl find --type f --newer '1 day ago' /films\n"
     "gfsctl find -0 --name '*.tmp' / | xargs -0 gfsctl rm",
     COMMANDS_HAS(NAME) | COMMANDS_HAS(TYPE) | COMMANDS_HAS(SIZE) | COMMANDS_HAS(NEWER) |
         COMMANDS_HAS(PRINT0) | COMMANDS_HAS(PRINT) | COMMANDS_HAS(AT) | COMMANDS_HAS(SHADOW),
     0, -1, find_check, find_run},
    {"stat", "[--format FORMAT] [--at TIME] [--shadow[=SECONDS]] PATH...",
     "show a file with its chunks and replicas",
     "For each chunk: handle, version, length, number of good replicas, and where they are. In "
     "FORMAT, as in stat(1), %n is the path, %s the size, %F the type, %a the permissions, %u and "
     "%g the owner, %i the inode, %y and %Y the time of change, for people and in seconds, %z and "
     "%Z that of the attributes, %r the goal, %c the number of chunks, %B their size, %% a %.",
     "gfsctl stat /films/movie.mkv\n"
     "gfsctl stat --format '%s %n' '/films/*'\n"
     "gfsctl --json stat /films/movie.mkv | jq '.chunks[].replicas[].addr'",
     COMMANDS_HAS(FORMAT) | COMMANDS_HAS(AT) | COMMANDS_HAS(SHADOW) | CTL_EACH | CTL_GLOB, 1, -1,
     stat_check, stat_run},
    {"test", "-e|-d|-f|-z [--at TIME] [--shadow[=SECONDS]] PATH",
     "answer by the exit status whether a path is there",
     "0 is yes, 1 is no, and 2 that it could not be found out. If PATH is a pattern, whether that "
     "is so for any path that matches.",
     "gfsctl test -e /done && echo done\n"
     "until gfsctl test -f '/results/part-*'; do sleep 10; done",
     COMMANDS_HAS(EXISTS) | COMMANDS_HAS(IS_DIR) | COMMANDS_HAS(IS_FILE) | COMMANDS_HAS(IS_EMPTY) |
         COMMANDS_HAS(AT) | COMMANDS_HAS(SHADOW) | CTL_LOCAL,
     1, 1, test_check, test_run},
    {"mkdir", "[-p] PATH...", "make directories", NULL, "gfsctl mkdir -p /films/2026",
     COMMANDS_HAS(PARENTS) | CTL_EACH, 1, -1, NULL, names_mkdir},
    {"rm", "[-r] [-f] [-I] [--now] PATH...", "remove files, or with -r whole trees at once",
     "Files go to the trash, and gfsctl undelete brings them back, for three days unless the "
     "master's option trash-s says otherwise. With --now the space is freed as soon as the "
     "chunkservers have deleted the chunks.",
     "gfsctl rm /films/movie.mkv\n"
     "gfsctl rm -r --now /films",
     COMMANDS_HAS(TREE) | COMMANDS_HAS(IGNORE) | COMMANDS_HAS(ASK) | COMMANDS_HAS(NOW) | CTL_EACH,
     1, -1, names_check_rm, names_rm},
    {"undelete", "[-r] [--to NEW] PATH",
     "bring back a file or directory that was removed or replaced",
     "Takes the newest entry of the trash with that path, or the file in a removed directory. "
     "Use -r for directories, with everything below them: it also brings back the newest entry of "
     "each free path below PATH, however long ago that was removed, and prints what it restored "
     "and what it left. Nothing is replaced. Missing parent directories are "
     "created. If the name is in use, give another one with --to.",
     "gfsctl undelete /films/movie.mkv\n"
     "gfsctl undelete -r --to /films.old /films",
     COMMANDS_HAS(TREE) | COMMANDS_HAS(TO), 1, 1, NULL, undelete_run},
    {"trash", "ls|purge [PATH]", "list or empty the trash",
     "ls prints when an entry was removed, its contents, by which client, and its path, oldest "
     "first. purge deletes entries for good. With PATH, only entries at or below it. If PATH is "
     "inside a directory that was removed as a whole, ls shows that directory too, and purge "
     "leaves it and fails.",
     "gfsctl trash ls /films\n"
     "gfsctl --json trash ls | jq '.[].path'\n"
     "gfsctl trash purge",
     0, 1, 2, trash_check, trash_run},
    {"mv", "FROM... TO", "rename a file or directory, atomically",
     "If TO is a directory, FROM is moved into it. An existing file at TO is replaced.",
     "gfsctl mv /films /movies\n"
     "gfsctl mv /a /b /archive",
     COMMANDS_HAS(REPLACES) | CTL_INTO, 2, -1, NULL, names_mv},
    {"cp", "FROM... TO", "copy files within the cluster",
     "The copy has the goal and chunk size of FROM and appears when it is complete. If TO is a "
     "directory, the copy is made in it. An existing file at TO is replaced. Of a symbolic link "
     "the file it leads to is copied. Whole trees are copied by gfsctl snapshot.",
     "gfsctl cp /etc/app.conf /backup/", COMMANDS_HAS(REPLACES) | CTL_INTO | CTL_GLOB, 2, -1, NULL,
     copy_run},
    {"touch", "PATH...", "set the modification time, or create empty files", NULL,
     "gfsctl touch /done", CTL_EACH, 1, -1, NULL, names_touch},
    {"chmod", "[-R] MODE PATH...", "set permissions",
     "MODE is octal, or as chmod(1) takes it. Permissions count in clusters that ask for "
     "credentials; see gfsctl help security.",
     "gfsctl chmod 640 /etc/app.conf\n"
     "gfsctl chmod -R u=rwX,go=rX /films",
     COMMANDS_HAS(RECURSIVE), 2, -1, owner_check_mode, owner_chmod},
    {"chown", "[-R] OWNER[:GROUP]|:GROUP PATH...", "set the owner",
     "A file belongs to whoever made it. The cluster keeps numbers; names are those of its "
     "authority (gfsctl help security) or of this machine. Where credentials are asked for, only "
     "users of the group admin give files away.",
     "gfsctl chown ann:staff /films/movie.mkv\n"
     "gfsctl chown -R 1000 /home/ann",
     COMMANDS_HAS(RECURSIVE), 2, -1, owner_check, owner_chown},
    {"getfacl", "PATH...", "show the access control list",
     "It says which users and groups may what beside the owner, as getfacl(1) prints it: user::rwx "
     "is the owner, and the mask the most that the others may. The entries of a directory that "
     "begin with default: are what new files and directories in it begin with.",
     "gfsctl getfacl /films", CTL_GLOB, 1, -1, NULL, facl_get},
    {"setfacl", "[-R] ENTRY,... PATH...", "change the access control list",
     "ENTRY is user:NAME:RIGHTS or group:NAME:RIGHTS, such as u:ann:rw or g:staff:r-x; d: before "
     "it "
     "makes it one for new files in that directory. An ENTRY without RIGHTS is removed; none "
     "removes all, d:none those for new files. Names are as for chown, or numbers. Rights "
     "count in clusters that ask for credentials; see gfsctl help security.",
     "gfsctl setfacl u:ann:rw /films/list\n"
     "gfsctl setfacl -R g:staff:rx,d:g:staff:rx /films\n"
     "gfsctl setfacl u:ann /films/list\n"
     "gfsctl setfacl none /films/list",
     COMMANDS_HAS(RECURSIVE), 2, -1, facl_check, facl_set},
    {"snapshot", "FROM TO", "copy a file or a tree as of one moment, sharing its data",
     "TO must not exist. Both sides can be written to afterwards; only chunks that are written "
     "to are then copied.",
     "gfsctl snapshot /films /films.monday", 0, 2, 2, NULL, integrity_snapshot},
    {"truncate", "SIZE PATH", "cut or extend a file to SIZE bytes",
     "SIZE may end in K, M, G or T. Space that is added reads as zeros.",
     "gfsctl truncate 0 /logs/a", 0, 2, 2, names_check_size, names_truncate},
    {"setgoal", "[-R] N PATH", "set the number of replicas",
     "N is 1 to 16. For a directory it applies to new files in it; -R also changes everything "
     "below it.",
     "gfsctl setgoal 2 /scratch\n"
     "gfsctl setgoal -R 3 /films",
     COMMANDS_HAS(RECURSIVE), 2, 2, names_check_goal, names_setgoal},
    {"policy", "get|set|explain PATH [KEY=VALUE...]",
     "show or set the policy of a directory for its files", policy_keys_text,
     "gfsctl policy set /scratch goal=2 chunk_size=4M\n"
     "gfsctl policy set /scratch chunk_size=\n"
     "gfsctl policy set /db label=ssd racks=2\n"
     "gfsctl policy get /scratch\n"
     "gfsctl policy explain /scratch/a/b",
     COMMANDS_HAS(ANYWAY), 2, -1, policy_check, policy_run},
    {"du", "[-sh] [--max-depth N] [PATH...]", "add up the sizes of all files below (default /)",
     "Prints a sentence, and with any of the options lines as du(1) does: the size, in bytes "
     "unless -h is given, a tab and the path. Replicas count only for --json: stored.",
     "gfsctl du /films\n"
     "gfsctl du -sh '/home/*'\n"
     "gfsctl du --max-depth 1 / | sort -n",
     COMMANDS_HAS(SUM) | COMMANDS_HAS(HUMAN) | COMMANDS_HAS(DEPTH) | CTL_EACH | CTL_GLOB, 0, -1,
     du_check, du_run},
    {"df", "[-h]", "show the cluster's space and health", NULL, "gfsctl df", COMMANDS_HAS(HUMAN), 0,
     0, NULL, cluster_df},
    {"repair", "", "show running and waiting copies, and how long they will take",
     "Repair is automatic: lost replicas are copied again and superfluous ones are deleted. "
     "CLASS is the reason, most urgent first: last_copy (one good replica left), two_copies, "
     "below_goal, drain (its server is being drained), spread (on too few racks or machines, or "
     "not on servers with its label), balance, surplus. BLOCKED counts chunks for which no "
     "chunkserver can send or receive a copy now. If no server can take some of the copies, the "
     "cause and its remedy are shown instead of the time left.",
     "gfsctl repair\n"
     "gfsctl --json repair | jq .eta_s",
     0, 0, 0, NULL, repair_run},
    {"backup", "DIR|-", "write a backup of the master's metadata",
     "The backup goes to a new file in DIR, whose name is printed, or to standard output. It "
     "holds all metadata of directories, files and chunks as of one moment, but no file data. "
     "The master keeps serving. Restore it with gfs-master --restore.",
     "gfsctl backup /var/backups/gfs\n"
     "gfsctl backup - | ssh other 'cat >gfs.backup'",
     0, 1, 1, NULL, rebuild_backup},
    {"orphans", "[give-up]", "count chunks that belong to no file, kept after a restore",
     "A master that was restored from a backup or rebuilt does not know about files created "
     "since. Therefore it keeps chunks that belong to none of its files. Any master keeps them "
     "if they are a large share of a chunkserver's chunks. give-up ends that: they are then "
     "deleted as usual.",
     "gfsctl orphans\n"
     "gfsctl orphans give-up",
     0, 0, 1, rebuild_check_orphans, rebuild_orphans},
    {"rollback", "[accept]", "show whether the master's metadata is outdated, or accept that",
     "A master that was started on an old copy of its directory is read-only and deletes nothing; "
     "the exit status is then 1. Start it on the right directory if you still have that. accept "
     "goes on with the present metadata instead: the changes that it lacks are given up, and "
     "chunks "
     "that belong to none of its files are kept as orphans.",
     "gfsctl rollback\n"
     "gfsctl rollback accept",
     0, 0, 1, rollback_check, rollback_run},
    {"servers", "", "list the chunkservers",
     "Includes servers that are down, until they are forgotten. If a server has a problem, the "
     "line below it says which.",
     "gfsctl servers", 0, 0, 0, NULL, servers_list},
    {"drain", "[--wait] SERVER", "move every replica off a chunkserver",
     "The server gets no new chunks, and its replicas are copied to others. That continues over "
     "restarts, until it is undrained or forgotten. gfsctl servers shows what is left, how long "
     "it will take, and what blocks it. SERVER is an id, the unique beginning of an id, an "
     "address, or host:NAME for all chunkservers of a machine.",
     "gfsctl drain 10.0.0.2:7401\n"
     "gfsctl drain host:10.0.0.2\n"
     "gfsctl drain --wait 7c9e6679",
     COMMANDS_HAS(WAIT), 1, 1, NULL, servers_drain},
    {"undrain", "SERVER", "take a chunkserver back into service",
     "Replicas that were moved are not moved back.", "gfsctl undrain 10.0.0.2:7401", 0, 1, 1, NULL,
     servers_undrain},
    {"maintenance", "--for TIME|--end [--force] SERVER",
     "announce that a chunkserver will be away for a while",
     "During that time the server gets no new chunks, and its replicas are not copied elsewhere. "
     "It ends by itself. If chunks would be left without a replica on a server that is up and "
     "not in maintenance, the command is refused, unless --force is given. host:NAME means all "
     "chunkservers of a machine, except those that are being drained.",
     "gfsctl maintenance --for 30m host:10.0.0.2\n"
     "gfsctl maintenance --for 30m 10.0.0.2:7401\n"
     "gfsctl maintenance --end 10.0.0.2:7401",
     COMMANDS_HAS(FOR) | COMMANDS_HAS(END) | COMMANDS_HAS(MISSED), 1, 1, servers_check_maintenance,
     servers_maintenance},
    {"forget", "[--force] SERVER", "remove a lost chunkserver from the list",
     "The server must be down. Its replicas are then copied elsewhere without further waiting. "
     "If it has the only known replica of some chunks, the command is refused, unless --force is "
     "given. A forgotten server that comes back is refused, unless it is started with "
     "--rejoin.",
     "gfsctl forget 7c9e6679", COMMANDS_HAS(MISSED), 1, 1, NULL, servers_forget},
    {"rebuild", "[go]", "show the metadata copies on chunkservers, or the progress of a rebuild",
     "The master copies its metadata records to chunkservers in the background. If its directory "
     "is lost, gfs-master --rebuild-from-chunkservers creates a new one from them. During a "
     "rebuild this command shows its progress, and go makes it stop waiting for more "
     "chunkservers.",
     "gfsctl rebuild\n"
     "gfsctl rebuild go",
     0, 0, 1, rebuild_check_run, rebuild_run},
    {"checksum", "PATH...", "print the CRC-32C and the size of a file",
     "Combines the block checksums that the chunkservers keep, after they have verified them. "
     "The file's data is not transferred.",
     "gfsctl checksum /films/movie.mkv", CTL_EACH | CTL_GLOB, 1, -1, NULL, integrity_checksum},
    {"scrub", "SERVER|PATH", "read and check every stored block now",
     "Checks all chunks of a chunkserver, or all replicas of a file. Bad replicas are repaired "
     "from a good one. SERVER is an id, the unique beginning of an id, or an address. Exit "
     "status 1 if something bad was found. Chunkservers also do this slowly in the background "
     "(option scrub-rate).",
     "gfsctl scrub 10.0.0.2:7401\n"
     "gfsctl scrub /films/movie.mkv",
     0, 1, 1, integrity_check_scrub, integrity_scrub},
    {"drill", "[--bin DIR] list|all|NAME...",
     "cause failures in a throw-away cluster, and check that it recovers",
     "Each drill starts its own master and chunkservers on this machine, stores and reads files, "
     "causes a failure, reports what happened, and ends with a verdict: whether all expectations "
     "held. It cleans up after itself and touches no other cluster. It needs no root, about 200 "
     "MiB in $TMPDIR, and at most a minute. Timeouts are shorter than in a real cluster: a "
     "server counts as down within 2 s. Exit status 0 only if everything held.",
     "gfsctl drill list\n"
     "gfsctl drill kill-server flip-bytes\n"
     "gfsctl --json drill all | jq '.[] | {drill, held, took_ms}'",
     COMMANDS_HAS(BIN) | CTL_LOCAL, 1, -1, drill_check, drill_run},
    {"tree", "PATH...", "draw the tree below a directory", NULL, "gfsctl tree /films",
     CTL_EACH | CTL_GLOB, 1, -1, NULL, tree_tree},
    {"masters", "[add ADDR|remove ADDR|ID|transfer [ADDR|ID]]",
     "list the masters, or change their group",
     "Prints one line per master; any of them answers. INDEX is the last change in that master's "
     "database, LAG how many changes it is behind, AGE_MS how long ago it was last heard of. "
     "ROLE is leader, follower, candidate (it asks for votes), learner (it is being added, and has "
     "no vote yet) or new (it is in no group yet). STATE is up, or the reason why it does not "
     "answer. add takes a new master into the group, "
     "which must have been started with an empty --data, and ends when it has all metadata; "
     "remove takes one out; transfer makes another one the leader.",
     "gfsctl masters\n"
     "gfsctl masters remove 10.0.0.3:7400\n"
     "gfsctl --json masters | jq -r '.[] | select(.role == \"leader\").addr'",
     0, 0, 2, masters_check, masters_run},
    {"options", "", "list the master's options and their values",
     "SOURCE is where a value comes from: default, start (the master's command line or file) or "
     "set (gfsctl set). Options marked live can be changed while the master runs.",
     "gfsctl options\n"
     "gfsctl --json options | jq '.[] | select(.source == \"set\")'",
     0, 0, 0, NULL, admin_options},
    {"set", "OPTION VALUE", "change an option of the running master",
     "The new value takes effect at once and survives restarts of the master. It overrides the "
     "master's command line and file until gfsctl unset. Sizes take K, M, G, T.",
     "gfsctl set collect_delay_s 3600\n"
     "gfsctl set log_level debug",
     0, 2, 2, NULL, admin_set},
    {"unset", "OPTION", "reset an option to the value the master was started with", NULL,
     "gfsctl unset collect_delay_s", 0, 1, 1, NULL, admin_unset},
    {"events", "[-f] [-n N]", "show what the cluster did by itself",
     "Servers that came and went, bad replicas, chunks below their goal, deletions, changed "
     "options: in order of time, from a bounded log that survives restarts. Prints all of them, "
     "or the last N; with -f the last 10 and then new ones, until interrupted. --json prints an "
     "array; with -f one object per line.",
     "gfsctl events -n 20\n"
     "gfsctl --json events -f | jq 'select(.level != \"info\")'",
     COMMANDS_HAS(FOLLOW) | COMMANDS_HAS(LAST), 0, 0, NULL, admin_events},
    {"fsck", "[PATH...]", "find damaged or misplaced chunks, and their files",
     "Checks a file, or all files below a directory (default /), for chunks with too few or too "
     "many good replicas, with none, with corrupt ones, and chunks that are on fewer racks, "
     "machines or servers with their label than possible. Also lists orphans: chunks on servers "
     "that "
     "belong to no file, and are deleted after a while. It changes nothing and reads no file "
     "data; use scrub for that. Exit status 0 if all files are fine, else 1.",
     "gfsctl fsck\n"
     "gfsctl --json fsck /films | jq '.lost[].paths[]'",
     CTL_EACH | CTL_GLOB, 0, -1, NULL, fsck_run},
    {"why", "CHUNK|PATH|SERVER", "explain the state of a chunk, file or server",
     "Prints its state, what is planned, what blocks that, and recent events. CHUNK is a handle "
     "of 16 hex digits, as shown by gfsctl stat; SERVER is an id, the beginning of one, an "
     "address, or host:NAME.",
     "gfsctl why /films/movie.mkv\n"
     "gfsctl why 0000000000000017\n"
     "gfsctl why 10.0.0.2:7401",
     0, 1, 1, NULL, why_run},
    {"whatif", "--down SERVER|host:NAME|rack:NAME [--down ...]",
     "predict what happens if servers go down",
     "Shows which chunks would be lost, could not be written, or would have one copy left, and "
     "how long their repair would take, or what would block it. Nothing is changed.",
     "gfsctl whatif --down host:10.0.0.2\n"
     "gfsctl whatif --down 10.0.0.2:7401\n"
     "gfsctl whatif --down rack:r1 --down 7c9e",
     COMMANDS_HAS(DOWN), 0, 0, whatif_check, whatif_run},
    {"top", "[--once]", "show the current load: operations, servers, clients",
     "Rates are those of the last second. BUSY is the share of the master's metadata thread that "
     "an operation uses. Refreshed every second until interrupted.",
     "gfsctl top\n"
     "gfsctl --json top --once | jq '.operations[0]'",
     COMMANDS_HAS(ONCE), 0, 0, NULL, top_run},
    {"whoami", "", "show whom the cluster takes you for",
     "The name and the groups are those of your credential, the numbers decide which files are "
     "yours. See gfsctl help security.",
     "gfsctl whoami", 0, 0, 0, NULL, whoami_run},
    {"access", "PATH [USER]", "show what somebody may do with PATH, and why not",
     "USER is a name as for chown, or UID:GID,GID. Without it, that is you. Only users of "
     "the group admin may ask about others.",
     "gfsctl access /films/a.mkv\n"
     "gfsctl access /films bob",
     0, 1, 2, NULL, whoami_access},
    {"security", "init|issue|user|list|revoke|renew DIR [NAME...]",
     "make and list the credentials of a cluster",
     "DIR is the cluster's authority: who can read it can be anybody, so keep it off the cluster. "
     "init DIR [CLUSTER] makes it. issue DIR --role ROLE HOST... and user add DIR NAME write a "
     "credential each, DIR/ROLE-HOST.cred and DIR/NAME.cred, and print its path; it is valid for a "
     "year, or as --for says. A user's files are known by --uid and --gids; without them, by those "
     "of the account NAME on this machine, or else by numbers that nobody has yet. Each of "
     "--groups "
     "adds that group's number. DIR/names lists them all, and is no secret. renew writes "
     "new ones for all, or for NAME. revoke DIR NAME ends "
     "those of NAME: masters and chunkservers learn it from their own credentials, which are "
     "written again, and are to be copied to them. See gfsctl help security.",
     "gfsctl security init authority films\n"
     "gfsctl security issue authority --role chunkserver node1 node2 node3\n"
     "gfsctl security user add authority ann --groups admin\n"
     "gfsctl security list authority\n"
     "gfsctl security revoke authority ann",
     COMMANDS_HAS(ROLE) | COMMANDS_HAS(GROUPS) | COMMANDS_HAS(UID) | COMMANDS_HAS(GIDS) |
         COMMANDS_HAS(FOR) | CTL_LOCAL,
     2, -1, NULL, security_run},
    {"shell", "", "read commands, with history and completion",
     "A line is a command of gfsctl and its arguments, without gfsctl before it; quotes are as in "
     "sh. The tab key completes commands, options and paths, the arrow keys bring back earlier "
     "lines, and Ctrl-C ends the command, not the shell. exit or Ctrl-D leaves. If standard input "
     "is "
     "no terminal, the exit status is that of the last command.",
     "gfsctl shell\n"
     "gfsctl --cluster home shell <commands",
     0, 0, 0, NULL, shell_run},
    {"complete", "-- WORD...", "print what may follow, for the completion of shells",
     "WORD... is the command line behind gfsctl, as far as it is written; the last one, which may "
     "be "
     "empty, is to be completed. Prints a candidate a line, with a tab and an explanation behind "
     "it, "
     "and :files if it may be a local file.",
     "gfsctl complete -- ls --re\n"
     "gfsctl complete -- ls /films/",
     CTL_LOCAL, 1, -1, NULL, complete_run},
};

const size_t ctl_command_count = sizeof ctl_commands / sizeof *ctl_commands;

const struct ctl_command *ctl_command_find(const char *name)
{
    for (size_t i = 0; i < ctl_command_count; i++)
        if (!strcmp(ctl_commands[i].name, name))
            return &ctl_commands[i];
    return NULL;
}
