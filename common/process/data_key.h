/*
 * data_key: whether a daemon's data directory is encrypted, and the key to it. Floor 4.
 *
 *   wrapping key (a file, or what a command prints) --opens--> DATA/KEY --> the directory's own key
 *
 * The directory's key never changes, so changing the wrapping key rewrites one small file and no
 * data. With several wrapping keys, one per line, the first encrypts and any may decrypt. To
 * rotate, put the new one above the old one, restart the daemons, and take the old one away.
 */
#ifndef COMMON_DATA_KEY_H
#define COMMON_DATA_KEY_H

#include "gfs_err.h"

struct seal;

#define DATA_KEY_DETAIL_BYTES 384

struct data_key_wanted {
    const char *dir;     /* the data directory */
    const char *content; /* the entry that exists once it holds data: "store" */
    const char *file;    /* "": none */
    const char *command; /* "": none */
};

/* Before anything in the directory is opened; installs the seal, which is the caller's to free at
 * the end. *ret_seal NULL: it is not encrypted. LOCAL: a file cannot be read or written, or the
 * directory holds unencrypted data and is to be encrypted. CREDENTIAL: no key opens it. Blocks. */
enum gfs_err data_key_open(const struct data_key_wanted *wanted, struct seal **ret_seal,
                           char ret_detail[DATA_KEY_DETAIL_BYTES]) GFS_MUST_CHECK;
/* Fails where data_key_open would, but writes nothing. It runs the key command. */
enum gfs_err data_key_check(const struct data_key_wanted *wanted,
                            char ret_detail[DATA_KEY_DETAIL_BYTES]) GFS_MUST_CHECK;

/* A backup carries the text of KEY, so that the wrapping key of its time opens it. */
#define DATA_KEY_TEXT_BYTES 256
enum gfs_err data_key_export(const char *dir, char ret_text[DATA_KEY_TEXT_BYTES]) GFS_MUST_CHECK;
/* Uses only `file` and `command`. name: of the text, for ret_detail. The seal is not installed. */
enum gfs_err data_key_import(const struct data_key_wanted *wanted, const char *name,
                             const char *text, struct seal **ret_seal,
                             char ret_detail[DATA_KEY_DETAIL_BYTES]) GFS_MUST_CHECK;

#endif
