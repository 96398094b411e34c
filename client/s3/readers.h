/* readers: the work of gfsctl readers. Layer 7. */
#ifndef S3_READERS_H
#define S3_READERS_H

enum readers_argument {
    READERS_MASTERS = 2,
    READERS_CREDENTIAL,
    READERS_ROOT,
    READERS_PATH,
    READERS_USER,
    READERS_FORMAT,
    READERS_ARGC
};

/* For `gfs-s3 readers` with those arguments. Returns the exit status. */
int readers_main(char **argv);

#endif
