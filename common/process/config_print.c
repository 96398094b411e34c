/* config: what a program prints of its options: the part of the manual, and values. Floor 4. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/base.h"
#include "config_int.h"

bool config_is_text(const struct config_option *option)
{
    return option->type == CONFIG_STRING || option->type == CONFIG_SECRET ||
           option->type == CONFIG_ADDR || option->type == CONFIG_ADDRS;
}

bool config_is_size(const struct config_option *option)
{
    return option->type == CONFIG_SIZE || option->type == CONFIG_POWER;
}

const char *config_word(const struct config_option *option, unsigned place, size_t *ret_len)
{
    const char *word = option->unit;

    while (word && place-- > 0) {
        word = strchr(word, '|');
        word = word ? word + 1 : NULL;
    }
    if (word)
        *ret_len = strcspn(word, "|");
    return word;
}

static void config_format_number(const struct config_option *option, uint64_t value, char *buf,
                                 size_t buf_bytes)
{
    char size[VALUE_TEXT_BYTES];

    if (value == CONFIG_AUTO && option->default_text &&
        strcmp(option->default_text, CONFIG_AUTO_TEXT) == 0) {
        snprintf(buf, buf_bytes, CONFIG_AUTO_TEXT);
    } else if (config_is_size(option)) {
        value_format_size(value, size);
        snprintf(buf, buf_bytes, "%.24s", size);
    } else {
        snprintf(buf, buf_bytes, "%" PRIu64, value);
    }
}

void config_format(const struct config_option *option, const void *values,
                   char ret_text[CONFIG_VALUE_TEXT_BYTES])
{
    const char *field = (const char *)values + option->offset;

    switch (option->type) {
    case CONFIG_STRING:
    case CONFIG_ADDR:
    case CONFIG_ADDRS:
        snprintf(ret_text, CONFIG_VALUE_TEXT_BYTES, "%s",
                 *(char *const *)field ? *(char *const *)field : "");
        return;
    case CONFIG_SECRET:
        snprintf(ret_text, CONFIG_VALUE_TEXT_BYTES, "%s",
                 *(char *const *)field && **(char *const *)field ? "(set)" : "");
        return;
    case CONFIG_LEVEL:
        snprintf(ret_text, CONFIG_VALUE_TEXT_BYTES, "%s",
                 log_level_name(*(const enum log_level *)field));
        return;
    case CONFIG_CHOICE: {
        size_t len = 0;
        const char *word = config_word(option, *(const unsigned *)field, &len);

        snprintf(ret_text, CONFIG_VALUE_TEXT_BYTES, "%.*s", (int)len, word ? word : "");
        return;
    }
    case CONFIG_BOOL:
        snprintf(ret_text, CONFIG_VALUE_TEXT_BYTES, "%s", *(const bool *)field ? "true" : "false");
        return;
    case CONFIG_U64:
    case CONFIG_SIZE:
    case CONFIG_POWER:
        config_format_number(option, *(const uint64_t *)field, ret_text, CONFIG_VALUE_TEXT_BYTES);
        return;
    }
}

void config_range(const struct config_option *option, char ret_text[CONFIG_VALUE_TEXT_BYTES])
{
    char min[32], max[32];

    ret_text[0] = '\0';
    if (config_is_text(option) || (!option->min && !option->max))
        return;
    config_format_number(option, option->min, min, sizeof(min));
    config_format_number(option, option->max, max, sizeof(max));
    snprintf(ret_text, CONFIG_VALUE_TEXT_BYTES, "%s to %s", min, max);
}

void config_dashed(const char *name, char *buf, size_t buf_bytes)
{
    size_t i;

    for (i = 0; i + 1 < buf_bytes && name[i]; i++)
        buf[i] = name[i] == '_' ? '-' : name[i];
    buf[i] = '\0';
}

void config_usage(const struct config_option *option, char *buf, size_t buf_bytes)
{
    char name[64];

    config_dashed(option->name, name, sizeof(name));
    snprintf(buf, buf_bytes, "--%s %s", name,
             option->type == CONFIG_BOOL            ? "[true|false]"
             : option->unit && option->unit[0] != 0 ? option->unit
                                                    : "VALUE");
}

/* The part of the documentation that the table knows. */
void config_print_markdown(const struct config_program *program)
{
    char usage[96], range[CONFIG_VALUE_TEXT_BYTES];

    printf("## %s\n| option | default | range | meaning |\n|---|---|---|---|\n", program->name);
    for (size_t i = 0; i < program->option_count; i++) {
        const struct config_option *option = &program->options[i];
        const char *value = option->default_text;

        config_usage(option, usage, sizeof(usage));
        printf("| `%s` | %s | ", usage, !value ? "required" : value[0] ? value : "none");
        config_range(option, range);
        printf("%s | %s%s |\n", range, option->help, option->live ? " (live)" : "");
    }
    fflush(stdout);
}

void config_print_checked(const struct config_program *program, const void *values)
{
    printf("%s: the configuration is good\n", program->name);
    for (size_t i = 0; i < program->option_count; i++) {
        const struct config_option *option = &program->options[i];
        char text[CONFIG_VALUE_TEXT_BYTES];
        const char *value = text;

        config_format(option, values, text);
        if (text[0] && config_is_text(option) && option->type != CONFIG_SECRET) {
            value = *(char *const *)((const char *)values + option->offset); /* uncut */
        }
        printf("%s =%s%s\n", option->name, value[0] ? " " : "", value);
    }
    fflush(stdout);
}

void config_describe(const struct config_program *program, const void *values, char *buf,
                     size_t buf_bytes)
{
    size_t len = 0;

    if (buf_bytes)
        buf[0] = '\0';
    for (size_t i = 0; i < program->option_count && len < buf_bytes; i++) {
        const struct config_option *option = &program->options[i];
        const char *field = (const char *)values + option->offset;
        const char *gap = i ? " " : "";
        int more;

        if (config_is_text(option) && option->type != CONFIG_SECRET) {
            more = snprintf(buf + len, buf_bytes - len, "%s%s=\"%s\"", gap, option->name,
                            *(char *const *)field ? *(char *const *)field : "");
        } else if (config_is_size(option)) {
            more = snprintf(buf + len, buf_bytes - len, "%s%s=%" PRIu64, gap, option->name,
                            *(const uint64_t *)field);
        } else {
            char text[CONFIG_VALUE_TEXT_BYTES];

            config_format(option, values, text);
            more = snprintf(buf + len, buf_bytes - len, "%s%s=%s", gap, option->name, text);
        }
        len += more > 0 ? (size_t)more : 0;
    }
}
