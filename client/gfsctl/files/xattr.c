/* xattr: getfattr and setfattr. */
#include <regex.h>
#include <stdlib.h>
#include <string.h>

#include "client/gfsctl/core/core.h"
#include "common/base/base.h"
#include "files.h"
#include "xattr_text.h"

static struct gfs_call call_of(const struct ctl *ctl)
{
    return (struct gfs_call){.struct_size = sizeof(struct gfs_call),
                             .flags = ctl_has(ctl, CTL_OPTION_LINK_ITSELF) ? 0 : GFS_CALL_FOLLOW};
}

/* The name of -n or -x; NULL: neither was given. */
static const char *typed_name(const struct ctl *ctl)
{
    return ctl_value_or(ctl, CTL_OPTION_XATTR, ctl->values[CTL_OPTION_REMOVE_XATTR]);
}

/* The same without its escapes, on the heap. */
static char *name_of(const struct ctl *ctl)
{
    size_t len = 0;
    return xattr_text_unquote(typed_name(ctl), strlen(typed_name(ctl)), &len);
}

/* ---- getfattr ---- */

struct dump {
    const struct ctl *ctl;
    const char *path;
    cJSON *array; /* with --json */
    bool has_heading;
};

static bool parse_encoding(const char *text, enum xattr_encoding *ret_encoding)
{
    static const char *const words[] = {[XATTR_ENCODING_TEXT] = "text",
                                        [XATTR_ENCODING_HEX] = "hex",
                                        [XATTR_ENCODING_BASE64] = "base64"};
    *ret_encoding = XATTR_ENCODING_AUTO;
    for (int i = XATTR_ENCODING_TEXT; text && i <= XATTR_ENCODING_BASE64; i++) {
        if (strcmp(text, words[i]) == 0) {
            *ret_encoding = (enum xattr_encoding)i;
        }
    }
    return !text || *ret_encoding != XATTR_ENCODING_AUTO;
}

static bool compile_match(const struct ctl *ctl, regex_t *ret_regex)
{
    const char *pattern = ctl_value_or(ctl, CTL_OPTION_MATCH, "^user\\.");
    return regcomp(ret_regex, strcmp(pattern, "-") == 0 ? "" : pattern, REG_EXTENDED | REG_NOSUB) ==
           0;
}

static enum ctl_exit xattr_check_get(struct ctl *ctl)
{
    enum xattr_encoding encoding;
    regex_t regex;
    if (!parse_encoding(ctl->values[CTL_OPTION_ENCODING], &encoding)) {
        return ctl_usage(ctl, "--encoding: '%s' is not text, hex or base64",
                         ctl->values[CTL_OPTION_ENCODING]);
    }
    if (typed_name(ctl) && !*typed_name(ctl)) {
        return ctl_usage(ctl, "--name is empty");
    }
    if (!compile_match(ctl, &regex)) {
        return ctl_usage(ctl, "--match: '%s' is not a regular expression",
                         ctl->values[CTL_OPTION_MATCH]);
    }
    regfree(&regex);
    return CTL_OK;
}

static void add_json(cJSON *array, const char *name, const char *value, size_t len_bytes)
{
    cJSON *object = out_append_object(array);
    out_add_text(object, "name", name);
    if (value && strlen(value) == len_bytes) {
        out_add_text(object, "value", value);
    } else if (value) {
        char *digits = xattr_text_encode(value, len_bytes, XATTR_ENCODING_HEX);
        out_add(object, "value", cJSON_CreateNull());
        out_add_text(object, "value_hex", digits + strlen("0x"));
        free(digits);
    }
}

static void print_and_free(char *take_text)
{
    (void)fputs(take_text, stdout);
    free(take_text);
}

/* value NULL: only the name. */
static void print_attribute(struct dump *dump, const char *name, const char *value,
                            size_t len_bytes)
{
    const struct ctl *ctl = dump->ctl;
    enum xattr_encoding encoding;
    (void)parse_encoding(ctl->values[CTL_OPTION_ENCODING], &encoding); /* checked before */
    if (dump->array) {
        add_json(dump->array, name, value, len_bytes);
    } else if (value && ctl_has(ctl, CTL_OPTION_ONLY_VALUES) && ctl->out_is_terminal) {
        print_and_free(xattr_text_encode(value, len_bytes, encoding));
        putchar('\n');
    } else if (value && ctl_has(ctl, CTL_OPTION_ONLY_VALUES)) {
        (void)fwrite(value, 1, len_bytes, stdout);
    } else {
        if (!dump->has_heading) {
            printf("# file: ");
            print_and_free(xattr_text_quote(dump->path));
            putchar('\n');
            dump->has_heading = true;
        }
        print_and_free(xattr_text_quote(name));
        if (value) {
            putchar('=');
            print_and_free(xattr_text_encode(value, len_bytes, encoding));
        }
        putchar('\n');
    }
}

static enum ctl_exit dump_value(struct dump *dump, const char *name)
{
    const struct gfs_call call = call_of(dump->ctl);
    char *value = NULL;
    size_t len = 0;
    enum gfs_err err = gfs_getxattr_at(dump->ctl->fs, 0, dump->path, name, &value, &len, &call);
    if (err == GFS_ERR_NO_ATTR && !typed_name(dump->ctl)) {
        return CTL_OK; /* removed since it was listed */
    }
    if (err != GFS_OK) {
        return ctl_fail_gfs(dump->ctl, err, NULL);
    }
    print_attribute(dump, name, value, len);
    gfs_free(value);
    return CTL_OK;
}

static int by_name(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static enum ctl_exit dump_all(struct dump *dump)
{
    const struct ctl *ctl = dump->ctl;
    const struct gfs_call call = call_of(ctl);
    char *list = NULL;
    size_t len = 0;
    size_t count = 0;
    regex_t regex;
    enum gfs_err err = gfs_listxattr_at(ctl->fs, 0, dump->path, &list, &len, &call);
    if (err != GFS_OK) {
        return ctl_fail_gfs(ctl, err, NULL);
    }
    if (!compile_match(ctl, &regex)) {
        gfs_free(list);
        return ctl_fail(ctl, "out of memory");
    }
    const char **names = (const char **)ctl_alloc((len + 1) * sizeof(char *));
    for (size_t at = 0; at < len; at += strlen(list + at) + 1) {
        if (regexec(&regex, list + at, 0, NULL, 0) == 0) {
            names[count++] = list + at;
        }
    }
    qsort((void *)names, count, sizeof(char *), by_name);
    enum ctl_exit result = CTL_OK;
    for (size_t i = 0; i < count; i++) {
        if (!ctl_has(ctl, CTL_OPTION_DUMP) && !ctl_has(ctl, CTL_OPTION_ONLY_VALUES)) {
            print_attribute(dump, names[i], NULL, 0);
        } else if (dump_value(dump, names[i]) != CTL_OK) {
            result = CTL_FAILED;
        }
    }
    free((void *)names);
    regfree(&regex);
    gfs_free(list);
    return result;
}

static enum ctl_exit xattr_get(struct ctl *ctl)
{
    struct dump dump = {.ctl = ctl, .path = ctl->args[0], .array = ctl->json ? out_array() : NULL};
    char *name = typed_name(ctl) ? name_of(ctl) : NULL;
    enum ctl_exit result = name ? dump_value(&dump, name) : dump_all(&dump);
    free(name);
    if (dump.has_heading) {
        putchar('\n');
    }
    if (dump.array && result == CTL_OK) {
        cJSON *object = out_object();
        out_add_text(object, "path", dump.path);
        out_add(object, "attributes", dump.array);
        out_json(object);
    } else {
        cJSON_Delete(dump.array);
    }
    return result;
}

COMMAND("getfattr", "[-h] [-n NAME|-d] [-m REGEX] [-e ENCODING] [--only-values] PATH...",
        "show extended attributes",
        "Lists the names of the attributes, in the format of getfattr(1). With -n or -d it prints "
        "values: as text in double quotes, or in base64 after 0s if they are not printable.",
        "gfsctl getfattr -d /films/movie.mkv\n"
        "gfsctl getfattr -d -m - -e hex /films",
        (CTL_WITH(XATTR), CTL_WITH(DUMP), CTL_WITH(MATCH), CTL_WITH(ENCODING),
         CTL_WITH(ONLY_VALUES), CTL_WITH(LINK_ITSELF), CTL_WITH(EACH), CTL_WITH(GLOB)),
        1, -1, xattr_check_get, xattr_get, LINKS, 3);

/* ---- setfattr ---- */

static enum ctl_exit xattr_check_set(struct ctl *ctl)
{
    size_t len = 0;
    if (ctl_has(ctl, CTL_OPTION_XATTR) == ctl_has(ctl, CTL_OPTION_REMOVE_XATTR)) {
        return ctl_usage(ctl, "one of -n NAME and -x NAME is needed");
    }
    if (!*typed_name(ctl)) {
        return ctl_usage(ctl, "the attribute's name is empty");
    }
    if (ctl->values[CTL_OPTION_VALUE] && ctl_has(ctl, CTL_OPTION_REMOVE_XATTR)) {
        return ctl_usage(ctl, "-x takes no value; leave out -v");
    }
    char *value = xattr_text_decode(ctl_value_or(ctl, CTL_OPTION_VALUE, ""), &len);
    if (!value) {
        return ctl_usage(ctl, "--value: invalid digits after 0x (hexadecimal) or 0s (base64); put "
                              "a text that begins so in double quotes");
    }
    free(value);
    return CTL_OK;
}

static enum ctl_exit xattr_set(struct ctl *ctl)
{
    const struct gfs_call call = call_of(ctl);
    size_t len = 0;
    char *name = name_of(ctl);
    char *value = xattr_text_decode(ctl_value_or(ctl, CTL_OPTION_VALUE, ""), &len);
    enum gfs_err err = ctl_has(ctl, CTL_OPTION_REMOVE_XATTR)
                           ? gfs_removexattr_at(ctl->fs, 0, ctl->args[0], name, &call)
                           : gfs_setxattr_at(ctl->fs, 0, ctl->args[0], name, value, len, 0, &call);
    enum ctl_exit result = ctl_report(ctl, err);
    free(name);
    free(value);
    return result;
}

COMMAND("setfattr", "[-h] -n NAME [-v VALUE]|-x NAME PATH...",
        "set or remove an extended attribute",
        "VALUE is hexadecimal if it begins with 0x, base64 if it begins with 0s, and otherwise "
        "text. Text may be in double quotes, and a backslash with three octal digits stands for a "
        "byte. A value has at most 64 KiB.",
        "gfsctl setfattr -n user.rating -v good /films/movie.mkv\n"
        "gfsctl setfattr -x user.rating /films/movie.mkv",
        (CTL_WITH(XATTR), CTL_WITH(VALUE), CTL_WITH(REMOVE_XATTR), CTL_WITH(LINK_ITSELF),
         CTL_WITH(EACH)),
        1, -1, xattr_check_set, xattr_set, LINKS, 4);
