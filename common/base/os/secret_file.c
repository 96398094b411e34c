#include "secret_file.h"

#include <unistd.h>

bool secret_file_is_private(const struct stat *st)
{
    bool is_provided = st->st_uid == 0 && (geteuid() != 0 || (st->st_mode & S_IWUSR) == 0);
    mode_t allowed = is_provided ? S_IRGRP : 0;
    return (st->st_mode & (S_IRWXG | S_IRWXO) & ~allowed) == 0;
}
