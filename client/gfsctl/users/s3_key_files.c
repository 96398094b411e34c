#include "s3_key_files.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/auth/auth.h"
#include "common/iam/iam.h"

#define FILE_MAX_BYTES  (128U << 10)
#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define NO_BREAK_SPACE  "\xc2\xa0"

/* Without a byte order mark. Errors never quote the path of a secret, which may be the secret. */
static const char *read_text(const char *path, char ret_text[FILE_MAX_BYTES + 1])
{
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    if (file == NULL) {
        return strerror(errno);
    }
    size_t len_bytes = fread(ret_text, 1, FILE_MAX_BYTES, file);
    const char *why = ferror(file) != 0 ? strerror(errno) : NULL;
    if (file != stdin) {
        fclose(file);
    }
    ret_text[len_bytes] = '\0';
    if (why != NULL || len_bytes == FILE_MAX_BYTES) {
        return why != NULL ? why : "the file is too large";
    }
    if (strlen(ret_text) != len_bytes) {
        return "the file is binary or UTF-16; save it as UTF-8";
    }
    size_t mark_bytes = strlen(BYTE_ORDER_MARK);
    if (strncmp(ret_text, BYTE_ORDER_MARK, mark_bytes) == 0) {
        memmove(ret_text, ret_text + mark_bytes, len_bytes - mark_bytes + 1);
    }
    return NULL;
}

/* getpass turns the echo off, and Enter ends the input. */
static const char *ask_secret(char ret_text[FILE_MAX_BYTES + 1])
{
    char *typed = getpass("Secret key: ");
    if (typed == NULL) {
        return strerror(errno);
    }
    snprintf(ret_text, FILE_MAX_BYTES + 1, "%s", typed);
    explicit_bzero(typed, strlen(typed));
    return NULL;
}

enum ctl_exit s3_key_read_secret(const struct ctl *ctl, const char *path,
                                 char ret_secret[GFS_S3_SECRET_KEY_MAX_BYTES + 1])
{
    char *text = ctl_alloc(FILE_MAX_BYTES + 1);
    const char *why =
        strcmp(path, "-") == 0 && isatty(STDIN_FILENO) ? ask_secret(text) : read_text(path, text);
    if (why == NULL) {
        size_t len_bytes = strlen(text);
        while (len_bytes > 0 && (text[len_bytes - 1] == '\n' || text[len_bytes - 1] == '\r')) {
            text[--len_bytes] = '\0';
        }
        why = auth_check_secret_key(text);
        if (why == NULL && (text[0] == ' ' || text[len_bytes - 1] == ' ')) {
            ctl_fail(ctl, "warning: the secret key begins or ends with a space, which is kept");
        }
        if (why == NULL && strstr(text, NO_BREAK_SPACE) != NULL) {
            ctl_fail(ctl, "warning: the secret key has a no-break space, which is kept");
        }
    }
    if (why == NULL) {
        memcpy(ret_secret, text, strlen(text) + 1);
    }
    explicit_bzero(text, FILE_MAX_BYTES + 1);
    free(text);
    return why != NULL ? ctl_fail(ctl, "--secret-key-file: %s", why) : CTL_OK;
}

enum ctl_exit s3_key_read_policy(const struct ctl *ctl, const char *path, char **ret_policy)
{
    char *text = ctl_alloc(FILE_MAX_BYTES + 1);
    const char *why = read_text(path, text);
    char message[IAM_MESSAGE_BYTES] = "out of memory";
    if (why == NULL && iam_compact_identity(text, message) != GFS_OK) {
        why = message;
    }
    if (why == NULL) {
        why = auth_check_scope(false, "", "", GFS_S3_READ_WRITE, text);
    }
    if (why != NULL) {
        free(text);
        return ctl_fail(ctl, "--policy %s: %s", OUT_SAFE(path), OUT_SAFE(why));
    }
    *ret_policy = text;
    return CTL_OK;
}

char *s3_key_read_option(const struct ctl *ctl, enum ctl_option option, const char *name)
{
    const char *path = ctl->values[option];
    char *text = ctl_alloc(FILE_MAX_BYTES + 1);
    text[0] = '\0';
    const char *why = path != NULL ? read_text(path, text) : NULL;
    size_t first = strspn(text, " \t\r\n"), end = strlen(text);
    while (end > first && strchr(" \t\r\n", text[end - 1]) != NULL) {
        end--;
    }
    if (why != NULL || (path != NULL && end == first)) {
        free(text);
        (void)ctl_fail(ctl, "%s: %s", name, why != NULL ? why : "the file is empty");
        return NULL;
    }
    text[end] = '\0';
    return memmove(text, text + first, end - first + 1);
}
