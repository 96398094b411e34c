/* The parser of POST forms: every way to cut a body in two, and what it refuses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "client/s3/form/form_parser.h"

#define TYPE        "multipart/form-data; boundary=XX"
#define PART(name)  "--XX\r\nContent-Disposition: form-data; name=" name "\r\n\r\n"
#define FILE_AT_END PART("file") "data\r\n--XX--\r\n"

static struct form_parser parser;
static char seen[1024];

static enum s3_err write_file(void *arg, const uint8_t *data, size_t len_bytes)
{
    size_t len = strlen(seen);
    snprintf(seen + len, sizeof(seen) - len, "%.*s", (int)len_bytes, (const char *)data);
    return S3_OK;
}

static enum s3_err begin_file(void *arg, const struct fields *fields, const char *filename)
{
    FILE *out = fmemopen(seen, sizeof(seen), "w");
    for (size_t i = 0; i < fields->count; i++) {
        fprintf(out, "%s=%s|", fields->items[i].name, fields->items[i].value);
    }
    fprintf(out, "%s|", filename);
    fclose(out);
    return S3_OK;
}

static const struct form_handler handler = {begin_file, write_file, NULL};

static enum s3_err parse(const char *body, size_t len_bytes, size_t cut)
{
    assert_true(form_parser_init(&parser, TYPE, &handler));
    enum s3_err err = form_parser_feed(&parser, (const uint8_t *)body, cut);
    if (err == S3_OK) {
        err = form_parser_feed(&parser, (const uint8_t *)body + cut, len_bytes - cut);
    }
    return err == S3_OK ? form_parser_finish(&parser) : err;
}

#define PARSE(literal) parse(literal, sizeof(literal) - 1, 0)

static void pieces_do_not_matter(void **state)
{
    static const char body[] = "preamble\r\n--XX \t\r\n"
                               "content-disposition:form-data;name=Key\r\n\r\na\r\nb\r\n"
                               "--XX\r\nContent-Disposition: form-data; name=\"empty\"\r\n\r\n\r\n"
                               "--XX\r\nContent-Type: text/plain\r\nContent-Disposition: "
                               "form-data; filename=\"C:\\a;\\\"b\"; name=\"file\"\r\n\r\n"
                               "\r\r\n-\r\n--X\r\n--XY--XX\r\r\n"
                               "--XX\r\nContent-Disposition: form-data; name=submit\r\n\r\nx\r\n";
    for (size_t cut = 0; cut < sizeof(body); cut++) {
        assert_int_equal(parse(body, sizeof(body) - 1, cut), S3_OK);
        assert_string_equal(seen, "key=a\r\nb|empty=|C:\\a;\"b|\r\r\n-\r\n--X\r\n--XY--XX\r");
    }
}

static void a_cut_off_file_is_refused(void **state)
{
    static const char body[] = PART("key") "k\r\n" PART("file") "data\r\n--XX";
    for (size_t len = 0; len < sizeof(body) - 1; len++) {
        assert_int_equal(parse(body, len, 0), S3_ERR_MALFORMED_POST_REQUEST);
    }
}

static void malformed_forms_are_refused(void **state)
{
    assert_int_equal(PARSE(PART("a") "1\r\n--XX--"), S3_ERR_FORM_WITHOUT_FILE);
    assert_int_equal(PARSE(PART("a") "1\r\n" PART("A") "2\r\n" FILE_AT_END),
                     S3_ERR_FORM_FIELD_REPEATED);
    assert_int_equal(PARSE(PART("a") "1\0002\r\n" FILE_AT_END), S3_ERR_MALFORMED_POST_REQUEST);
    assert_int_equal(PARSE(PART("\"a") "1\r\n" FILE_AT_END), S3_ERR_MALFORMED_POST_REQUEST);
    assert_int_equal(PARSE("--XX\r\n\r\n1\r\n" FILE_AT_END), S3_ERR_MALFORMED_POST_REQUEST);
    assert_false(form_parser_init(&parser, "text/plain; boundary=XX", &handler));
    assert_false(form_parser_init(&parser, "multipart/form-data; boundary=", &handler));
    assert_true(form_parser_init(&parser, "Multipart/Form-Data; a=b; Boundary=\"X X\"", &handler));
}

static void all_but_the_file_is_limited(void **state)
{
    static const char *const beginnings[] = {"", "--XX\r\nName: ", PART("a"), FILE_AT_END};
    static char body[2 * FORM_MAX_BYTES];
    for (size_t i = 0; i < sizeof(beginnings) / sizeof(beginnings[0]); i++) {
        memset(body, 'x', sizeof(body));
        memcpy(body, beginnings[i], strlen(beginnings[i]));
        assert_int_equal(parse(body, sizeof(body), 0), S3_ERR_FORM_TOO_LARGE);
    }
    size_t len = 0;
    for (unsigned i = 0; i <= REQUEST_FIELDS_MAX; i++) {
        len += (size_t)snprintf(body + len, sizeof(body) - len, PART("f%u") "\r\n", i);
    }
    assert_int_equal(parse(body, len, 0), S3_ERR_FORM_TOO_LARGE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_do_not_matter),
        cmocka_unit_test(a_cut_off_file_is_refused),
        cmocka_unit_test(malformed_forms_are_refused),
        cmocka_unit_test(all_but_the_file_is_limited),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
