#include "stored_path.h"

#include <string.h>

#include "gfs_object.h"
#include "sharing.h"

#define PREFIX_BYTES 5U

static bool key_of(const char *path, char *ret_key, size_t max_bytes)
{
    size_t key_len = 0;
    for (const char *name = path;;) {
        size_t len = strcspn(name, "/");
        bool is_last = name[len] == '\0';
        bool is_file = strncmp(name, ".s3f-", PREFIX_BYTES) == 0;
        bool is_piece = strncmp(name, ".s3p-", PREFIX_BYTES) == 0;
        bool is_escaped = is_file || is_piece || strncmp(name, ".s3d-", PREFIX_BYTES) == 0;
        if (len == 0 || objects_text_is(name, len, ".") || objects_text_is(name, len, "..") ||
            (name == path && objects_text_is(name, len, GFS_OBJECT_PRIVATE_DIR)) ||
            (is_escaped && is_file != is_last)) {
            return false;
        }
        size_t skipped = is_escaped ? PREFIX_BYTES : 0;
        size_t taken = len - skipped + (!is_last && !is_piece); /* with the slash */
        if (key_len + taken > max_bytes) {
            return false;
        }
        memcpy(ret_key + key_len, name + skipped, taken);
        key_len += taken;
        if (is_last) {
            ret_key[key_len] = '\0';
            return key_len > 0;
        }
        name += len + 1;
    }
}

bool stored_path_key(const char *path, char ret_key[STORED_PATH_KEY_MAX_BYTES + 1])
{
    return key_of(path, ret_key, STORED_PATH_KEY_MAX_BYTES);
}

bool stored_path_listed_key(const char *path, char ret_key[GFS_OBJECT_KEY_MAX_BYTES + 1])
{
    return key_of(path, ret_key, GFS_OBJECT_KEY_MAX_BYTES);
}
