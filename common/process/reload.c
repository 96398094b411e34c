#include "reload.h"

#include <string.h>

#include "config_int.h"

enum gfs_err reload_init(struct reload *reload, const void *values)
{
    return config_copy(reload->program, values, reload->now);
}

void reload_release(struct reload *reload)
{
    if (reload->now)
        config_release(reload->program, reload->now);
}

static void reload_option(struct reload *reload, const struct config_option *option)
{
    char value[CONFIG_VALUE_TEXT_BYTES], before[CONFIG_VALUE_TEXT_BYTES];
    char why[CONFIG_REASON_BYTES] = "";
    bool live = option->live && !config_is_text(option);

    config_format(option, reload->next, value);
    config_format(option, reload->now, before);
    if (!live) {
        log_event(LOG_WARN, "option_needs_restart", "name=%s value=\"%s\" now=\"%s\"", option->name,
                  value, before);
        return;
    }
    if (config_set_live(reload->program, reload->now, option->name, value, why) == GFS_OK &&
        reload->apply(reload->arg, option->name, value, why))
        log_event(LOG_INFO, "option_changed", "name=%s value=\"%s\" before=\"%s\"", option->name,
                  value, before);
    else
        log_event(LOG_WARN, "option_overridden", "name=%s value=\"%s\" why=\"%s\"", option->name,
                  value, why);
}

void reload_run(struct reload *reload)
{
    const struct config_program *program = reload->program;
    char why[CONFIG_WHY_BYTES];
    unsigned differ = 0;

    if (config_parse_again(program, reload->argc, reload->argv, reload->next, why) != GFS_OK) {
        log_event(LOG_ERROR, "reload_failed", "why='%s' hint=\"no option was changed\"", why);
        return;
    }
    for (size_t i = 0; i < program->option_count; i++) {
        if (config_is_same(&program->options[i], reload->now, reload->next))
            continue;
        differ++;
        reload_option(reload, &program->options[i]);
    }
    config_release(program, reload->next);
    log_event(LOG_INFO, "reloaded", "options_that_differ=%u", differ);
}
