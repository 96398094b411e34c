#include "options.h"

#include <stdio.h>
#include <string.h>

#include "proxies.h"

static const struct config_option OPTIONS[] = {
#define OPT(name, type, default_text, min, max, unit, help)                              \
    {#name, CONFIG_##type, offsetof(struct options, name), default_text, min, max, unit, \
     help,  false},
#include "s3_options.tbl"
#undef OPT
};

static bool check(const void *values, char ret_why[CONFIG_WHY_BYTES])
{
    const struct options *options = values;
    if (options->root[0] != '/') {
        snprintf(ret_why, CONFIG_WHY_BYTES, "--root: \"%.200s\" is not an absolute path",
                 options->root);
        return false;
    }
    if (options->domain[0] == '.' || strpbrk(options->domain, ":/*") != NULL) {
        snprintf(ret_why, CONFIG_WHY_BYTES,
                 "--domain: \"%.200s\" must be a plain host name, such as s3.example.com",
                 options->domain);
        return false;
    }
    if ((options->tls_certificate[0] == '\0') != (options->tls_key[0] == '\0')) {
        snprintf(ret_why, CONFIG_WHY_BYTES, "HTTPS needs both --tls-certificate and --tls-key");
        return false;
    }
    struct proxies proxies;
    if (!proxies_parse(options->trusted_proxies, &proxies)) {
        snprintf(ret_why, CONFIG_WHY_BYTES,
                 "--trusted-proxies: \"%.200s\" must be none, or up to %u IP addresses and ranges "
                 "as in 10.0.0.5,10.1.0.0/16,fd00::/8",
                 options->trusted_proxies, PROXIES_MAX);
        return false;
    }
    return true;
}

static const struct config_group GROUPS[] = {
    {"common options", "master|listen|credential|http"},
    {"buckets", "root|region|domain|console|lifecycle_*"},
    {"HTTPS and security", "tls_*|trusted_proxies|insecure|seccomp"},
    {"logs and auditing", "log_*|audit*"},
    {"limits and timeouts", "*_max|*_s|*_ms"},
};

const struct config_program options_program = {
    .name = "gfs-s3",
    .summary = "Serves the files of a cluster through the S3 API.",
    .examples =
        "gfs-s3 --master 127.0.0.1:7400 --listen 127.0.0.1:7490\n"
        "gfs-s3 --master 10.0.0.1:7400 --listen 0.0.0.0:7490 --credential /etc/gfs/s3.cred\n",
    .groups = GROUPS,
    .group_count = sizeof(GROUPS) / sizeof(GROUPS[0]),
    .options = OPTIONS,
    .option_count = sizeof(OPTIONS) / sizeof(OPTIONS[0]),
    .check = check,
};
