#include "settings.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "common/process/process.h"
#include "local_files.h"

#define NAME_BYTES 16

static const char *name_of(int setting, char buffer[NAME_BYTES])
{
    static const char *const names[SETTING_DISK] = {
        [SETTING_LISTEN] = "listen",
        [SETTING_HTTP] = "http",
        [SETTING_S3] = "s3",
        [SETTING_MOUNT] = "mount",
        [SETTING_MASTERS] = "masters",
        [SETTING_JOIN] = "join",
        [SETTING_MEMBER] = "member",
        [SETTING_TOKEN] = "token_digest",
        [SETTING_MOUNT_OPTIONS] = "mount_options",
    };
    if (setting < SETTING_DISK) {
        return names[setting];
    }
    snprintf(buffer, NAME_BYTES, "disk%d", setting - SETTING_DISK + 1);
    return buffer;
}

void settings_set(struct settings *settings, enum setting setting, const char *value)
{
    char *copy = value != NULL && value[0] != '\0' ? ctl_format("%s", value) : NULL;
    free(settings->values[setting]);
    settings->values[setting] = copy;
}

static bool take_line(struct settings *settings, const struct config_file *file)
{
    char name[NAME_BYTES], value[CONFIG_LINE_BYTES];
    if (!config_file_unquote(file->value, value) || strlen(value) >= LAYOUT_DIR_BYTES) {
        return false;
    }
    for (int i = 0; i < SETTING_COUNT; i++) {
        if (strcmp(file->name, name_of(i, name)) == 0) {
            settings_set(settings, i, value);
            return true;
        }
    }
    return false;
}

enum ctl_exit settings_load(struct settings *settings, const struct ctl *ctl, const char *dir)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/" SETTINGS_FILE, dir);
    struct config_file file = {.stream = fopen(path, "re")};
    if (file.stream == NULL) {
        return errno == ENOENT ? CTL_OK : ctl_fail(ctl, "%s: %s", path, strerror(errno));
    }
    enum config_line line = config_file_next(&file);
    while (line == CONFIG_LINE_SETTING && take_line(settings, &file)) {
        line = config_file_next(&file);
    }
    fclose(file.stream);
    if (line != CONFIG_LINE_END) {
        return ctl_fail(ctl, "%s:%u: %s", path, file.line_number,
                        file.problem != NULL ? file.problem : "unknown or invalid setting");
    }
    if (settings->values[SETTING_LISTEN] == NULL) {
        return ctl_fail(ctl, "%s: the setting listen is missing", path);
    }
    return CTL_OK;
}

enum ctl_exit settings_save(const struct settings *settings, const struct ctl *ctl, const char *dir)
{
    char path[PATH_MAX], name[NAME_BYTES];
    char *text =
        ctl_format("# Written by gfsctl init and join. Repeat that command after a change.\n");
    for (int i = 0; i < SETTING_COUNT; i++) {
        if (settings->values[i] != NULL) {
            char *longer =
                ctl_format("%s%s = \"%s\"\n", text, name_of(i, name), settings->values[i]);
            free(text);
            text = longer;
        }
    }
    snprintf(path, sizeof path, "%s/" SETTINGS_FILE, dir);
    enum ctl_exit result = local_files_write(ctl, path, 0644, text);
    free(text);
    return result;
}

void settings_release(struct settings *settings)
{
    for (int i = 0; i < SETTING_COUNT; i++) {
        settings_set(settings, i, NULL);
    }
}
