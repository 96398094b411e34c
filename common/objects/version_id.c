#include "version_id.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/base.h"

int version_id_compare(struct version_id a, struct version_id b)
{
    if (a.stamp != b.stamp) {
        return a.stamp > b.stamp ? 1 : -1;
    }
    return (a.serial > b.serial) - (a.serial < b.serial);
}

bool version_id_matches(struct version_id wanted, struct version_id id)
{
    return version_id_is_null(wanted) ? version_id_is_null(id)
                                      : version_id_compare(wanted, id) == 0;
}

void version_id_format_suffix(struct version_id id, char ret_text[VERSION_ID_TEXT_BYTES])
{
    snprintf(ret_text, VERSION_ID_TEXT_BYTES, "%016" PRIx64 "%016" PRIx64, ~id.stamp, ~id.serial);
}

bool version_id_parse_suffix(const char *text, struct version_id *ret_id)
{
    const size_t digits = VERSION_ID_TEXT_BYTES - 1;
    uint8_t bytes[2 * sizeof(uint64_t)];
    if (strspn(text, "0123456789abcdef") != digits || !text_parse_hex(text, bytes, sizeof(bytes))) {
        return false;
    }
    *ret_id = (struct version_id){.stamp = ~be64_get(bytes), .serial = ~be64_get(bytes + 8)};
    return true;
}

void version_id_format(struct version_id id, char ret_text[VERSION_ID_TEXT_BYTES])
{
    if (version_id_is_null(id)) {
        memcpy(ret_text, "null", sizeof("null"));
    } else {
        version_id_format_suffix(id, ret_text);
    }
}

bool version_id_parse(const char *text, struct version_id *ret_id)
{
    struct version_id id = {0};
    if (strcmp(text, "null") != 0 &&
        (!version_id_parse_suffix(text, &id) || version_id_is_null(id))) {
        return false;
    }
    *ret_id = id;
    return true;
}
