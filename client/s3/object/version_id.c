#include "version_id.h"

#include <endian.h>
#include <string.h>

#include "client/s3/base/s3_base.h"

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
    const uint64_t words[] = {htobe64(~id.stamp), htobe64(~id.serial)};
    text_hex((const uint8_t *)words, sizeof(words), ret_text);
}

bool version_id_parse_suffix(const char *text, struct version_id *ret_id)
{
    uint64_t words[2];
    if (text[strspn(text, "0123456789abcdef")] != '\0' ||
        !text_parse_hex(text, (uint8_t *)words, sizeof(words))) {
        return false;
    }
    *ret_id = (struct version_id){.stamp = ~be64toh(words[0]), .serial = ~be64toh(words[1])};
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
