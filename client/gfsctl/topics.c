#include "topics.h"

#include <string.h>

const struct topic topics[] = {
    {"paths", "paths and gfs:// URLs",
     "/p, gfs:/p and gfs:///p name a path in the default cluster. gfs://HOST:PORT/p names a path "
     "in the cluster of that master. All paths of one command must be in one cluster. . and .. "
     "are resolved by gfsctl. Relative paths need gfsctl shell or --cwd.\n\n"
     "A local path inside a mount (gfs-mount) names that file in the mounted cluster. An absolute "
     "one does so only if the command cannot succeed with it as a path of the default cluster.",
     "gfsctl ls gfs://10.0.0.1:7400/films\n"
     "gfsctl --cwd /films stat movie.mkv"},
    {"patterns", "wildcards in paths: *, ? and [...]",
     "Commands that only read accept wildcards in every component of PATH. Quote them, or your "
     "shell expands them to local names. * matches any text within a name, ? one byte, and [a-z] "
     "one byte of a set. A leading dot is matched only by a dot. A path that exists as written "
     "is never treated as a pattern. Commands that modify files accept no patterns; combine them "
     "with gfsctl find -0.",
     "gfsctl ls '/logs/2026-*'\n"
     "gfsctl get '/films/*/cover.jpg' .\n"
     "gfsctl find -0 --name '*.tmp' /logs | xargs -0r gfsctl rm"},
    {"values", "sizes, durations and times",
     "Sizes: 4096, 10G, 10GiB and 1.5T use powers of 1024, 10GB powers of 1000. A rate may end "
     "in /s.\n\n"
     "Durations: 500ms, 90s, 30m, 1h30m, 7d, 2w, '2 hours'. A bare number has the unit in the "
     "option's name, such as seconds for trash_s.\n\n"
     "Times: now, today, yesterday, 10:00, '2 hours ago', 2026-11-28, '2026-11-28 10:30', or "
     "@SECONDS since 1970. They are local unless UTC, Z or an offset such as +01:00 follows.",
     "gfsctl policy set /scratch quota_bytes='1.5 TiB' trash_s=7d\n"
     "gfsctl find --size +100MB --newer 'yesterday 18:00 UTC' /logs"},
    {"clusters", "named clusters in ~/.config/gfs.conf",
     "The file is $XDG_CONFIG_HOME/gfs.conf, or ~/.config/gfs.conf. Each line is `name = value`; "
     "# and ; begin comments. Lines before the first [NAME] apply to every cluster, and lines "
     "after it to `gfsctl --cluster NAME`. The names are master (one master, or all masters of a "
     "group), timeout_s, credential (a credential file), rack (of this machine) and near "
     "(chunkservers to read from first). The master is taken from the first of: a gfs:// URL, "
     "--master, --cluster, $GFS_MASTER, the file.",
     "master = 10.0.0.1:7400\n\n"
     "[home]\n"
     "master = nas:7400\n"
     "timeout_s = 5"},
    {"security", "authentication and encryption",
     "Without credentials, anyone who can reach a port can read and change everything. Masters "
     "and chunkservers therefore serve only their own machine, unless they have a credential or "
     "--insecure.\n\n"
     "A credential is a file that identifies one master, chunkserver or user. gfsctl join and "
     "gfsctl login get one from the cluster's certificate authority (CA), with a token of gfsctl "
     "token create, and it renews itself. gfsctl security issues them by hand. With credentials, "
     "all "
     "network traffic is encrypted. A daemon takes its credential from --credential; gfsctl and "
     "libgfs take it from $GFS_CREDENTIAL, ~/.gfs/credential or /etc/gfs/credential. An empty "
     "$GFS_CREDENTIAL means none.\n\n"
     "Only the group admin may change servers, masters or options. gfsctl looks up user and "
     "group names in the cluster, or in a copy of the CA's names file: $GFS_NAMES, ~/.gfs/names or "
     "/etc/gfs/names. "
     "See docs/guide/security.md.",
     "gfsctl security init authority\n"
     "gfsctl security issue authority --role master nas\n"
     "gfsctl security issue authority --role chunkserver nas\n"
     "gfsctl security user add authority ann --groups admin\n"
     "gfs-master --data /srv/meta --listen 0.0.0.0:7400 --credential authority/master-nas.cred\n"
     "gfsctl --credential authority/ann.cred --master nas df"},
    {"replace", "replacing a disk or a machine",
     "A disk: mount the new one in the place of the old, and run join --replace on its machine.\n\n"
     "A machine: run token create --replace on another one, and join with that token on the new "
     "one. Add --keep-disks if the disks move there. See docs/guide/running.md.",
     "gfsctl join --install --replace /srv/disk1\n"
     "gfsctl token create --replace node2"},
    {"status", "exit statuses for scripts",
     "0: success. 1: an error in the cluster or with a local file, or a negative result of test, "
     "fsck or scrub; one line on stderr names the cause and a remedy. 2: wrong usage. A command "
     "that is interrupted by Ctrl-C leaves no partial file, and the shell reports 130.",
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
