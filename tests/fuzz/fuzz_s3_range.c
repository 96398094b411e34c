/* A Range header, for objects of several sizes. The same text is also a list of ETags, the record
 * of an object and its table of parts. */
#include <assert.h>
#include <string.h>

#include "client/s3/object/conditions.h"
#include "client/s3/object/object_record.h"
#include "client/s3/object/range.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes);

static void check_range(const char *header, uint64_t size_bytes)
{
    struct range range;
    if (range_parse(header, size_bytes, &range) != RANGE_SATISFIABLE) {
        return;
    }
    assert(range.offset < size_bytes);
    assert(range.len_bytes > 0 && range.len_bytes <= size_bytes - range.offset);
    char text[64];
    struct range again = {0};
    snprintf(text, sizeof(text), "bytes=%ju-%ju", (uintmax_t)range.offset,
             (uintmax_t)(range.offset + range.len_bytes - 1));
    enum range_result result = range_parse(text, size_bytes, &again);
    assert(result == RANGE_SATISFIABLE && memcmp(&again, &range, sizeof(range)) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len_bytes)
{
    static const uint64_t sizes[] = {0, 1, 1000, INT64_MAX, UINT64_MAX};
    struct arena arena = {0};
    const char *text = arena_copy(&arena, len_bytes > 0 ? (const char *)data : "", len_bytes);
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        check_range(text, sizes[i]);
    }
    assert(!conditions_list_has(text, "ab", false) || conditions_list_has(text, "ab", true));

    struct object_meta meta;
    object_record_unpack(&arena, &(struct gfs_inode_attr){0}, text, len_bytes, &meta, NULL);
    assert(meta.etag[0] != '\0' && meta.etag[strspn(meta.etag, "0123456789abcdef-")] == '\0');
    meta.part_count = 1;
    if (object_record_unpack_parts(&arena, text, len_bytes, 1, &meta)) {
        assert(meta.parts[0].size_bytes == 1);
    }
    arena_release(&arena);
    return 0;
}
