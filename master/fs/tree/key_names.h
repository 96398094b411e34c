/*
 * key_names: the names under which one segment of an object key can be stored. Floor 5, pure.
 *
 * A segment has a plain form, which is its own text, and an escaped form for each of a file and a
 * directory. The escaped form of a long segment is a chain of directories that hold its pieces:
 *
 *   .s3f-TEXT     .s3d-TEXT     .s3p-PIECE/.s3p-PIECE/.s3f-REST
 *
 * These names are part of the disk format: see docs/reference/object-keys.md.
 */
#ifndef MASTER_NAMESPACE_KEY_NAMES_H
#define MASTER_NAMESPACE_KEY_NAMES_H

#include "resolve.h"

#define KEY_PREFIX_BYTES    5U
#define KEY_TEXT_MAX_BYTES  (GFS_NAME_MAX_BYTES - KEY_PREFIX_BYTES) /* in one escaped name */
#define KEY_PIECE_MIN_BYTES (KEY_TEXT_MAX_BYTES - 3)

enum key_form { KEY_PLAIN, KEY_FILE, KEY_DIR, KEY_PIECE, KEY_FORMS };

enum key_form key_form_of(struct path_name name);
/* is_top: the segment is the first of its key. */
bool key_can_be_plain(struct path_name segment, bool is_top);
/* `buffer` has room for KEY_PREFIX_BYTES and the text. */
struct path_name key_name(enum key_form form, struct path_name text, uint8_t *buffer);
/* The length of the first piece. It depends on the first KEY_PIECE_MIN_BYTES alone, so no piece
 * begins with another one, and it splits no UTF-8 character. REQUIRES: the text is that long. */
uint32_t key_piece_bytes(struct path_name text);
/* Takes the next name of a segment's escaped form from *inout_rest. True: it is a piece, and more
 * names follow. */
bool key_next_escaped(enum key_form form, struct path_name *inout_rest,
                      uint8_t buffer[GFS_NAME_MAX_BYTES], struct path_name *ret_name);
/* A directory for KEY_DIR and KEY_PIECE, otherwise a regular file. */
bool key_form_fits(enum key_form form, const struct inode *inode);
/* The entry of the segment's escaped form below `dir`; NULL: there is none of the right type.
 * `step`, unless it is NULL, is called for every name that is looked up. */
struct dentry *key_find_escaped(const struct namespace *ns, const struct inode *dir,
                                enum key_form form, struct path_name segment, ns_step_fn *step,
                                void *arg);

#endif
