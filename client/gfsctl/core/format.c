#include "format.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "out.h"

static const char format_letters[] = "%nsFaugiyYzZhrcB";

char format_wrong(const char *format)
{
    for (const char *at = strchr(format, '%'); at; at = strchr(at + 2, '%'))
        if (!at[1] || !strchr(format_letters, at[1]))
            return at[1] ? at[1] : '%';
    return 0;
}

static void print_time(int64_t time_ms, bool in_seconds)
{
    if (in_seconds)
        printf("%" PRId64, time_ms / 1000);
    else
        fputs(OUT_TIME(time_ms), stdout);
}

static void print_value(const struct ctl *ctl, char letter, const char *path,
                        const struct gfs_attr *attr, uint32_t nlink)
{
    if (letter == '%')
        putchar('%');
    else if (letter == 'n')
        out_name(ctl, path);
    else if (letter == 'F')
        fputs(out_type(attr), stdout);
    else if (letter == 'a')
        printf("%o", attr->mode & 07777);
    else if (letter == 'y' || letter == 'Y')
        print_time(attr->mtime_ms, letter == 'Y');
    else if (letter == 'z' || letter == 'Z')
        print_time(attr->ctime_ms, letter == 'Z');
    else
        printf("%" PRIu64, letter == 's'   ? attr->size_bytes
                           : letter == 'i' ? attr->inode
                           : letter == 'u' ? attr->uid
                           : letter == 'g' ? attr->gid
                           : letter == 'h' ? nlink
                           : letter == 'r' ? attr->goal
                           : letter == 'c' ? attr->chunk_count
                                           : attr->chunk_size_bytes);
}

void format_print(const struct ctl *ctl, const char *path, const struct gfs_attr *attr,
                  uint32_t nlink)
{
    for (const char *at = ctl->values[CTL_OPTION_FORMAT]; *at; at++) {
        if (*at == '%')
            print_value(ctl, *++at, path, attr, nlink);
        else
            putchar(*at);
    }
    putchar('\n');
}
