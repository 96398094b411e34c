/* put: one file, or with -r a tree. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/gfsctl/core/core.h"
#include "put_file.h"
#include "put_resume.h"
#include "put_tree.h"
#include "transfer.h"

enum ctl_exit put_check(struct ctl *ctl)
{
    if (ctl_has(ctl, CTL_OPTION_PRINT_CRC) && ctl_has(ctl, CTL_OPTION_BELOW))
        return ctl_usage(ctl, "--print-crc is for files; leave out -r");
    if (!ctl_has(ctl, CTL_OPTION_RESUME))
        return CTL_OK;
    if (ctl_has(ctl, CTL_OPTION_BELOW))
        return ctl_usage(ctl, "--resume is for files; -r goes on by itself");
    for (int i = 0; i < ctl->arg_count - 1; i++)
        if (!strcmp(ctl->args[i], "-"))
            return ctl_usage(ctl, "--resume: standard input cannot be read again");
    return CTL_OK;
}

static void put_tell(const struct ctl *ctl, const char *target, const struct put_sum *sum)
{
    bool has_crc = ctl_has(ctl, CTL_OPTION_PRINT_CRC);
    if (ctl->json) {
        cJSON *object = out_object();
        out_add_text(object, "path", target);
        if (has_crc)
            out_add_crc(object, sum->crc);
        out_add_u64(object, "size", sum->bytes);
        out_json(object);
    } else if (has_crc) {
        out_checksum(ctl, target, sum->crc, sum->bytes);
    }
}

enum ctl_exit put_run(struct ctl *ctl)
{
    const char *local = ctl->args[0];
    if (ctl_has(ctl, CTL_OPTION_BELOW))
        return put_tree(ctl);
    struct put_source source = {.fd = -1};
    enum ctl_exit result = put_open_source(ctl, local, &source);
    if (result != CTL_OK)
        return result;
    char *target = NULL;
    struct gfs_attr attr;
    struct put_sum sum;
    result = ctl_target(ctl, ctl->args[1], strcmp(local, "-") ? ctl_basename(local) : "", &target,
                        &attr);
    if (result != CTL_OK)
        goto out;
    if (attr.type == GFS_TYPE_DIR) {
        result = ctl_fail(ctl, "%s: is a directory; choose another name", target);
        goto out;
    }
    if (attr.type && !ctl_has(ctl, CTL_OPTION_FORCE)) {
        result = ctl_fail(ctl, "%s: already exists; use --force to replace it", target);
        goto out;
    }
    interrupt_install();
    result = ctl_has(ctl, CTL_OPTION_RESUME) && source.is_regular
                 ? put_resume(ctl, &source, target, &sum)
                 : put_store(ctl, &source, target, true, &sum);
    if (result == CTL_OK)
        put_tell(ctl, target, &sum);
out:
    free(target);
    if (source.fd != STDIN_FILENO)
        close(source.fd);
    return result;
}
