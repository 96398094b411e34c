#include "habits.h"

#include <string.h>

#define HABITS_ASK  "an existing file is replaced; check first with gfsctl test -e"
#define HABITS_PIPE "give the paths to another command: gfsctl find -0 ... | xargs -0 gfsctl rm"

static const struct {
    const char *command, *option, *hint;
} habits[] = {
    {"cp", "a", "-r keeps permissions, times, links and attributes, but not owners"},
    {"cp", "p", "-r keeps permissions and times, also of a single file"},
    {"cp", "n", HABITS_ASK},
    {"cp", "i", HABITS_ASK},
    {"mv", "n", HABITS_ASK},
    {"mv", "i", HABITS_ASK},
    {"rm", "i", "-I asks once"},
    {"put", "a", "-r keeps permissions and times"},
    {"get", "a", "-r keeps permissions and times"},
    {"get", "f", "an existing file is always replaced"},
    {"tail", "F", "-f follows a file until it is removed"},
    {"ls", "i", "gfsctl stat -c '%i %n' prints inodes"},
    {"setfacl", "m", "gfsctl setfacl u:ann:rw PATH"},
    {"setfacl", "x", "an entry without permissions is removed: gfsctl setfacl u:ann PATH"},
    {"setfacl", "b", "gfsctl setfacl none PATH"},
    {"setfacl", "k", "gfsctl setfacl d:none PATH"},
    {"find", "exec", HABITS_PIPE},
    {"find", "delete", HABITS_PIPE},
    {"find", "iname", "--name takes '*.[jJ][pP][gG]'"},
    {"find", "path", "PATH may be a pattern: gfsctl find '/logs/*/old'"},
    {"find", "maxdepth", "gfsctl ls lists one level"},
    {"find", "mtime", "--newer takes '2 days ago'"},
    {"find", "mmin", "--newer takes '30 minutes ago'"},
};

const char *habits_hint(const char *command, const char *option, size_t len)
{
    for (size_t i = 0; i < sizeof habits / sizeof *habits; i++)
        if (!strcmp(habits[i].command, command) && strlen(habits[i].option) == len &&
            !memcmp(habits[i].option, option, len))
            return habits[i].hint;
    return NULL;
}

static const char *const names[][2] = {
    {"sync", "mirror"},      {"rsync", "mirror"},
    {"rmdir", "rm"},         {"del", "rm"},
    {"dir", "ls"},           {"list", "ls"},
    {"upload", "put"},       {"download", "get"},
    {"info", "stat"},        {"state", "status"},
    {"ping", "df"},          {"health", "status"},
    {"md5sum", "checksum"},  {"sha256sum", "checksum"},
    {"restore", "undelete"}, {"chgrp", "chown"},
    {"delete", "rm"},        {"remove", "rm"},
    {"unlink", "rm"},        {"erase", "rm"},
    {"copy", "cp"},          {"move", "mv"},
    {"rename", "mv"},        {"search", "find"},
    {"quota", "policy"},     {"cd", "shell"},
    {"pwd", "shell"},        {"link", "ln"},
    {"symlink", "ln"},       {"realpath", "readlink"},
    {"xattr", "getfattr"},   {"disk", "help replace"},
};

const char *habits_command(const char *name)
{
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (!strcmp(names[i][0], name))
            return names[i][1];
    return NULL;
}
