/* Codes, and the geometry of their parts. Layer 3. */
#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "coding.h"

_Static_assert((GFS_CHUNK_SIZE_MAX_BYTES >> GFS_BLOCK_SHIFT) * 4 <= GFS_BLOCK_SIZE_BYTES,
               "the CRCs of the largest chunk fit into one block");

uint32_t code_number(struct code code)
{
    return (uint32_t)code.data << 8 | code.parity;
}

bool code_from_number(uint64_t number, struct code *ret_code)
{
    uint64_t data = number >> 8;
    uint64_t parity = number & 0xff;
    if ((data != 2 && data != 4 && data != 8) || parity == 0 || parity > CODE_PARITY_MAX) {
        return false;
    }
    *ret_code = (struct code){(uint8_t)data, (uint8_t)parity};
    return true;
}

const char *code_format(struct code code, char ret_text[CODE_TEXT_BYTES])
{
    if (code.data == 0) {
        (void)snprintf(ret_text, CODE_TEXT_BYTES, "none");
    } else {
        (void)snprintf(ret_text, CODE_TEXT_BYTES, "%u+%u", code.data, code.parity);
    }
    return ret_text;
}

bool code_policy_is_valid(uint64_t number)
{
    struct code code;
    return number == CODE_NUMBER_NONE || number == CODE_NUMBER_AUTO ||
           code_from_number(number, &code);
}

bool code_policy_parse(const char *text, uint64_t *ret_number)
{
    bool is_auto = strcasecmp(text, "auto") == 0;
    if (is_auto || strcasecmp(text, "none") == 0) {
        *ret_number = is_auto ? CODE_NUMBER_AUTO : CODE_NUMBER_NONE;
        return true;
    }
    if (strlen(text) != 3 || text[1] != '+') {
        return false;
    }
    struct code code = {(uint8_t)(text[0] - '0'), (uint8_t)(text[2] - '0')};
    if (!code_from_number(code_number(code), &code)) {
        return false;
    }
    *ret_number = code_number(code);
    return true;
}

const char *code_policy_format(uint64_t number, char ret_text[CODE_TEXT_BYTES])
{
    struct code code = {0};
    if (number == CODE_NUMBER_NONE || code_from_number(number, &code)) {
        return code_format(code, ret_text);
    }
    (void)snprintf(ret_text, CODE_TEXT_BYTES, "%s", number == CODE_NUMBER_AUTO ? "auto" : "?");
    return ret_text;
}

uint64_t code_stored_bytes(struct code code, uint32_t length_bytes)
{
    if (code.data == 0) {
        return 0;
    }
    return length_bytes + (uint64_t)code.parity * code_part_bytes(code, length_bytes, 0);
}

uint32_t code_cell_offset(struct code code, uint32_t part, uint32_t stripe)
{
    assert(part < code_parts(code));
    return (stripe + (part >= code.data)) * GFS_BLOCK_SIZE_BYTES;
}

uint32_t code_cell_bytes(struct code code, uint32_t length_bytes, uint32_t part, uint32_t stripe)
{
    assert(part < code_parts(code));
    /* A parity cell is as long as the first cell of its stripe, which is the longest. */
    uint64_t block = (uint64_t)stripe * code.data + (part < code.data ? part : 0);
    uint64_t start = block * GFS_BLOCK_SIZE_BYTES;
    uint64_t left = length_bytes > start ? length_bytes - start : 0;
    return left < GFS_BLOCK_SIZE_BYTES ? (uint32_t)left : GFS_BLOCK_SIZE_BYTES;
}

uint32_t code_part_bytes(struct code code, uint32_t length_bytes, uint32_t part)
{
    if (length_bytes == 0) {
        return 0;
    }
    uint32_t last = (length_bytes - 1) / code_stripe_bytes(code);
    return code_cell_offset(code, part, last) + code_cell_bytes(code, length_bytes, part, last);
}
