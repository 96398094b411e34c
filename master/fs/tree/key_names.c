#include "key_names.h"

#include <assert.h>
#include <string.h>

#include "gfs_object.h"
#include "master/fs/inodes/inodes.h"
#include "master/fs/inodes/internal.h"

static const char PREFIXES[KEY_FORMS][KEY_PREFIX_BYTES + 1] = {
    [KEY_FILE] = ".s3f-",
    [KEY_DIR] = ".s3d-",
    [KEY_PIECE] = ".s3p-",
};

enum key_form key_form_of(struct path_name name)
{
    for (enum key_form form = KEY_FILE; form < KEY_FORMS; form++) {
        if (name.len_bytes >= KEY_PREFIX_BYTES &&
            memcmp(name.data, PREFIXES[form], KEY_PREFIX_BYTES) == 0) {
            return form;
        }
    }
    return KEY_PLAIN;
}

bool key_can_be_plain(struct path_name segment, bool is_top)
{
    static const struct path_name private_dir = {(const uint8_t *)GFS_OBJECT_PRIVATE_DIR,
                                                 sizeof(GFS_OBJECT_PRIVATE_DIR) - 1};
    return segment.len_bytes > 0 && segment.len_bytes <= GFS_NAME_MAX_BYTES &&
           !path_name_is_dots(&segment) && key_form_of(segment) == KEY_PLAIN &&
           !(is_top && path_name_compare(&segment, &private_dir) == 0);
}

struct path_name key_name(enum key_form form, struct path_name text, uint8_t *buffer)
{
    if (form == KEY_PLAIN) {
        return text;
    }
    memcpy(buffer, PREFIXES[form], KEY_PREFIX_BYTES);
    memcpy(buffer + KEY_PREFIX_BYTES, text.data, text.len_bytes);
    return (struct path_name){buffer, KEY_PREFIX_BYTES + text.len_bytes};
}

uint32_t key_piece_bytes(struct path_name text)
{
    assert(text.len_bytes >= KEY_PIECE_MIN_BYTES);
    for (uint32_t at = KEY_PIECE_MIN_BYTES - 1; at >= KEY_PIECE_MIN_BYTES - 3; at--) {
        uint8_t byte = text.data[at];
        if ((byte & 0xC0) != 0x80) { /* a character begins here */
            uint32_t char_bytes = 1U + (byte >= 0xC0) + (byte >= 0xE0) + (byte >= 0xF0);
            return at + char_bytes > KEY_PIECE_MIN_BYTES ? at + char_bytes : KEY_PIECE_MIN_BYTES;
        }
    }
    return KEY_PIECE_MIN_BYTES;
}

bool key_next_escaped(enum key_form form, struct path_name *inout_rest,
                      uint8_t buffer[GFS_NAME_MAX_BYTES], struct path_name *ret_name)
{
    bool is_piece = inout_rest->len_bytes > KEY_TEXT_MAX_BYTES;
    uint32_t bytes = is_piece ? key_piece_bytes(*inout_rest) : inout_rest->len_bytes;
    *ret_name =
        key_name(is_piece ? KEY_PIECE : form, (struct path_name){inout_rest->data, bytes}, buffer);
    inout_rest->data += bytes;
    inout_rest->len_bytes -= bytes;
    return is_piece;
}

bool key_form_fits(enum key_form form, const struct inode *inode)
{
    return ns_file_format(inode) ==
           (form == KEY_DIR || form == KEY_PIECE ? NS_FORMAT_DIR : NS_FORMAT_REGULAR);
}

struct dentry *key_find_escaped(const struct namespace *ns, const struct inode *dir,
                                enum key_form form, struct path_name segment, ns_step_fn *step,
                                void *arg)
{
    uint8_t buffer[GFS_NAME_MAX_BYTES];
    for (;;) {
        struct path_name name;
        bool is_piece = key_next_escaped(form, &segment, buffer, &name);
        if (step != NULL) {
            step(arg, dir, name, 0);
        }
        struct dentry *dentry = entries_lookup(ns, dir, &name);
        if (dentry == NULL ||
            !key_form_fits(is_piece ? KEY_PIECE : form, dentry_inode(ns, dentry))) {
            return NULL;
        }
        if (!is_piece) {
            return dentry;
        }
        dir = dentry_inode(ns, dentry);
    }
}
