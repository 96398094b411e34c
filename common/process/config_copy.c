/* config_copy: values of options, zeroed, freed, copied and compared. Floor 4. */
#include <stdlib.h>
#include <string.h>

#include "config_int.h"

static size_t config_field_bytes(const struct config_option *option)
{
    switch (option->type) {
    case CONFIG_STRING:
    case CONFIG_SECRET:
    case CONFIG_ADDR:
    case CONFIG_ADDRS:
        return sizeof(char *);
    case CONFIG_LEVEL:
        return sizeof(enum log_level);
    case CONFIG_CHOICE:
        return sizeof(unsigned);
    case CONFIG_BOOL:
        return sizeof(bool);
    case CONFIG_U64:
    case CONFIG_SIZE:
    case CONFIG_POWER:
        break;
    }
    return sizeof(uint64_t);
}

void config_zero(const struct config_program *program, void *values)
{
    for (size_t i = 0; i < program->option_count; i++) {
        const struct config_option *option = &program->options[i];

        memset((char *)values + option->offset, 0, config_field_bytes(option));
    }
}

void config_release(const struct config_program *program, void *values)
{
    for (size_t i = 0; i < program->option_count; i++) {
        if (config_is_text(&program->options[i])) {
            char **field = (char **)((char *)values + program->options[i].offset);

            free(*field);
            *field = NULL;
        }
    }
}

enum gfs_err config_copy(const struct config_program *program, const void *values, void *ret_copy)
{
    for (size_t i = 0; i < program->option_count; i++) {
        const struct config_option *option = &program->options[i];
        const char *from = (const char *)values + option->offset;
        char *to = (char *)ret_copy + option->offset;

        if (!config_is_text(option)) {
            memcpy(to, from, config_field_bytes(option));
            continue;
        }
        *(char **)to = strdup(*(char *const *)from);
        if (!*(char **)to) {
            config_release(program, ret_copy);
            return GFS_ERR_NO_MEMORY;
        }
    }
    return GFS_OK;
}

bool config_is_same(const struct config_option *option, const void *a, const void *b)
{
    const char *at_a = (const char *)a + option->offset, *at_b = (const char *)b + option->offset;

    if (config_is_text(option))
        return strcmp(*(char *const *)at_a, *(char *const *)at_b) == 0;
    return memcmp(at_a, at_b, config_field_bytes(option)) == 0;
}
