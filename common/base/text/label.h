/*
 * label: a word of 1 to LABEL_MAX_BYTES letters a-z, digits, - and _ that describes a chunkserver
 * (ssd, nvme-gen4), encoded as a number for comparison. A word of up to 8 letters is its bytes,
 * big-endian; a longer one is a hash with the highest bit set. 0 is no label. Floor 1, pure.
 */
#ifndef COMMON_LABEL_H
#define COMMON_LABEL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LABEL_MAX_BYTES  31u
#define LABEL_TEXT_BYTES (LABEL_MAX_BYTES + 1)
#define LABEL_LIST_MAX   8u /* of one server */
#define LABEL_LIST_BYTES ((LABEL_MAX_BYTES + 1) * LABEL_LIST_MAX)

/* Chunkservers have this one if their disk is encrypted, and only then. Other labels are
 * preferences; this one is mandatory. */
#define LABEL_ENCRYPTED_WORD "encrypted"
#define LABEL_ENCRYPTED      0xe2852288e56b3e53ull /* as label_parse has it */

/* false: not a valid label. */
bool label_parse(const char *text, size_t len, uint64_t *ret_label);
/* Is it the number of that word? */
bool label_is(uint64_t label, const char *text);
/* The word of a label of up to 8 letters; "" for a hash or for no label. */
void label_format_short(uint64_t label, char ret_text[LABEL_TEXT_BYTES]);
/* "a,b,c"; "" is an empty list. false: not a list of at most LABEL_LIST_MAX labels. */
bool label_parse_list(const char *text, uint64_t ret_labels[LABEL_LIST_MAX], size_t *ret_count);
/* false also if it is no list. */
bool label_list_has(const char *text, uint64_t label);

#endif
