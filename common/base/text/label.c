#include "label.h"

#include <string.h>

#define LABEL_SHORT_BYTES 8u
#define LABEL_HASHED      (1ull << 63) /* no letter has it */

static bool is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
}

/* FNV-1a. */
static uint64_t hash_word(const char *text, size_t len)
{
    uint64_t hash = 0xcbf29ce484222325ull;
    for (size_t i = 0; i < len; i++) {
        hash = (hash ^ (uint8_t)text[i]) * 0x100000001b3ull;
    }
    return hash | LABEL_HASHED;
}

bool label_parse(const char *text, size_t len, uint64_t *ret_label)
{
    uint64_t label = 0;
    if (len == 0 || len > LABEL_MAX_BYTES) {
        return false;
    }
    for (size_t i = 0; i < len; i++) {
        if (!is_letter(text[i])) {
            return false;
        }
        label = label << 8 | (uint8_t)text[i];
    }
    *ret_label =
        len > LABEL_SHORT_BYTES ? hash_word(text, len) : label << (8 * (LABEL_SHORT_BYTES - len));
    return true;
}

bool label_is(uint64_t label, const char *text)
{
    uint64_t number;
    return label_parse(text, strlen(text), &number) && number == label;
}

void label_format_short(uint64_t label, char ret_text[LABEL_TEXT_BYTES])
{
    memset(ret_text, 0, LABEL_TEXT_BYTES);
    for (size_t i = 0; i < LABEL_SHORT_BYTES && !(label & LABEL_HASHED); i++) {
        ret_text[i] = (char)(label >> (8 * (LABEL_SHORT_BYTES - 1 - i)) & 0xff);
    }
}

bool label_parse_list(const char *text, uint64_t ret_labels[LABEL_LIST_MAX], size_t *ret_count)
{
    size_t count = 0;
    while (*text != '\0') {
        size_t len = strcspn(text, ",");
        if (count == LABEL_LIST_MAX || !label_parse(text, len, &ret_labels[count])) {
            return false;
        }
        count++;
        text += len;
        if (*text == ',' && *++text == '\0') {
            return false;
        }
    }
    *ret_count = count;
    return true;
}

bool label_list_has(const char *text, uint64_t label)
{
    uint64_t labels[LABEL_LIST_MAX];
    size_t count;
    if (!label_parse_list(text, labels, &count)) {
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (labels[i] == label) {
            return true;
        }
    }
    return false;
}
