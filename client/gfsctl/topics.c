#include "topics.h"

#include <string.h>

const struct topic topics[] = {
    {"clusters", "names for clusters, in ~/.config/gfs.conf",
     "The file is $XDG_CONFIG_HOME/gfs.conf, or ~/.config/gfs.conf. A line is `name = value`, and "
     "# "
     "begins a comment. Lines before the first [NAME] hold for every cluster, those after it for "
     "`gfsctl --cluster NAME`. Names: master (the master, or all masters of a group), timeout_s, "
     "credential (who you are), rack (of this machine), near (chunkservers to read from first). "
     "--master comes before "
     "--cluster, then $GFS_MASTER, then the file.",
     "master = 10.0.0.1:7400\n\n"
     "[home]\n"
     "master = nas:7400\n"
     "timeout_s = 5"},
    {"patterns", "names with *, ? and [...], expanded by gfsctl",
     "Commands that read take patterns for PATH, in every part of it. Quote them, or the shell "
     "expands them to local names. * stands for any text within a name, ? for one byte, [a-z] for "
     "one of several; a name that begins with a dot matches only a pattern that does. A path that "
     "exists as it is written is never taken for a pattern. Commands that change something take no "
     "patterns; combine them with gfsctl find -0.",
     "gfsctl ls '/logs/2026-*'\n"
     "gfsctl get '/films/*/cover.jpg' .\n"
     "gfsctl find -0 --name '*.tmp' / | xargs -0 gfsctl rm"},
    {"security", "who may do what, in clusters that others can reach",
     "Without credentials, whoever reaches a port can read and change everything; so masters and "
     "chunkservers serve only their own machine then, unless they are started with --insecure. A "
     "credential is a file for one master, one chunkserver or one user, with which it proves who "
     "it "
     "is. The cluster's authority makes them: gfsctl security init and issue. All connections are "
     "encrypted then. A daemon gets its credential by --credential, gfsctl and libgfs by "
     "$GFS_CREDENTIAL, ~/.gfs/credential or /etc/gfs/credential; an empty $GFS_CREDENTIAL means "
     "none. What changes servers, masters or options is for users of the group admin. "
     "gfsctl knows users and groups by name from a copy of the authority's file names: $GFS_NAMES, "
     "~/.gfs/names or /etc/gfs/names. docs/security.md tells it all.",
     "gfsctl security init authority\n"
     "gfsctl security issue authority --role master nas\n"
     "gfsctl security issue authority --role chunkserver nas\n"
     "gfsctl security user add authority ann --groups admin\n"
     "gfs-master --data /srv/meta --listen 0.0.0.0:7400 --credential authority/master-nas.cred\n"
     "gfsctl --credential authority/ann.cred --master nas df"},
    {"status", "exit statuses for scripts",
     "0: done. 1: the service or a local file failed, or the answer is no (test, fsck, scrub); one "
     "line on stderr says what failed, where, and what to do. 2: wrong usage. Interrupted by "
     "Ctrl-C, "
     "a command leaves nothing half-done, and the shell shows 130.",
     ""},
};

const size_t topics_count = sizeof topics / sizeof *topics;

const struct topic *topics_find(const char *name)
{
    for (size_t i = 0; i < topics_count; i++)
        if (!strcmp(topics[i].name, name))
            return &topics[i];
    return NULL;
}
