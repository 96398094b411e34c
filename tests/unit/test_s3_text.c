/* The gateway's encodings and its XML. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "client/s3/base/key_escape.h"
#include "client/s3/base/text.h"
#include "client/s3/base/xml.h"

static void base64_and_hex_round_trip(void **state)
{
    uint8_t data[40], back[40];
    char text[TEXT_HEX_BYTES(40)];
    size_t len;
    for (size_t i = 0; i < sizeof(data); i++) {
        data[i] = (uint8_t)(251 * i + 7);
    }
    for (size_t n = 0; n <= sizeof(data); n++) {
        text_base64(data, n, text);
        assert_true(text_parse_base64(text, back, n, &len));
        assert_int_equal(len, n);
        assert_memory_equal(back, data, n);
        assert_true(n == 0 || !text_parse_base64(text, back, n - 1, &len));
        hex_encode(data, n, text);
        assert_true(text_parse_hex(text, back, n));
        assert_memory_equal(back, data, n);
        assert_true(n == 0 || !text_parse_hex(text, back, n - 1));
    }
    const char *const wrong[] = {"A", "AA", "AAA", "A===", "AA=A", "AA A", "====", "AA==AA=="};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        assert_false(text_parse_base64(wrong[i], back, sizeof(back), &len));
    }
    assert_false(text_parse_hex("0", back, 1));
    assert_false(text_parse_hex("0g", back, 1));
}

static void numbers_are_digits_that_fit(void **state)
{
    uint64_t value = 5;
    assert_false(text_parse_u64("", &value) || text_parse_u64("-1", &value) ||
                 text_parse_u64(" 1", &value) || text_parse_u64("18446744073709551616", &value));
    assert_int_equal(value, 5);
    assert_true(text_parse_u64("18446744073709551615", &value));
    assert_true(value == UINT64_MAX);
}

static void urls_decode_strictly(void **state)
{
    char path[] = "a+b%2Fc%c3%a4", query[] = "a+b%2B", cut[] = "a%2", nul[] = "a%00b";
    assert_true(text_decode_url(path, false) && text_decode_url(query, true));
    assert_string_equal(path, "a+b/c\xc3\xa4");
    assert_string_equal(query, "a b+");
    assert_false(text_decode_url(cut, false) || text_decode_url(nul, false));
}

static void every_form_of_a_date_is_the_same_time(void **state)
{
    const char *const http[] = {"Sun, 06 Nov 1994 08:49:37 GMT", "Sunday, 06-Nov-94 08:49:37 GMT",
                                "Sun Nov  6 08:49:37 1994", "Sun, 06 Nov 1994 09:49:37 +0100"};
    const char *const iso[] = {"1994-11-06T08:49:37Z", "19941106T084937Z",
                               "1994-11-06T08:49:37.123456Z", "1994-11-06T07:49:37-01:00"};
    char text[TEXT_DATE_BYTES];
    int64_t a = 0, b = 0;
    for (size_t i = 0; i < 4; i++) {
        assert_true(text_parse_http_date(http[i], &a) && text_parse_iso_date(iso[i], &b));
        assert_int_equal(a, 784111777);
        assert_int_equal(b, 784111777);
    }
    assert_false(text_parse_iso_date("1994-11-06T08:49:37", &a) || text_parse_http_date("", &a));
    text_http_date(784111777, text);
    assert_string_equal(text, http[0]);
    text_iso_date(-1, text);
    assert_string_equal(text, "1969-12-31T23:59:59.999Z");
}

/* Feeds it byte by byte. The result is the tree written out again, or the error's code. */
static void expect_xml(const char *text, const char *expected)
{
    struct xml_parser *parser = xml_parser_new();
    const struct xml_element *root = NULL;
    enum s3_err err = S3_OK;
    for (const char *at = text; *at != '\0' && err == S3_OK; at++) {
        err = xml_parser_feed(parser, at, 1);
    }
    err = err == S3_OK ? xml_parser_finish(parser, &root) : err;
    char *written = NULL;
    size_t len;
    FILE *out = open_memstream(&written, &len);
    if (err != S3_OK) {
        fputs(s3_err_info(err)->code, out);
    } else if (root != NULL) {
        xml_tree(out, root);
    }
    fclose(out);
    assert_string_equal(written, expected);
    free(written);
    xml_parser_free(parser);
}

static void xml_keeps_text_and_drops_the_rest(void **state)
{
    expect_xml("", "");
    expect_xml(
        "\xef\xbb\xbf<?xml version='1.0'?>\r\n<s:A xmlns:s='x' y='1'>\r\n <B> &lt;&#13;&amp; </B>"
        "<!-- c --><B/><C><![CDATA[<\"\xc3\xa4>]]></C>\n</s:A>\n",
        "<A><B> &lt;&#xd;&amp; </B><B></B><C>&lt;&quot;\xc3\xa4&gt;</C></A>");
}

static void xml_past_a_limit_is_refused(void **state)
{
    expect_xml("<a><a><a><a><a><a><a><a><a/></a></a></a></a></a></a></a></a>", "MalformedXML");
    expect_xml("<!DOCTYPE a [<!ENTITY e 'x'>]><a>&e;</a>", "MalformedXML");
    expect_xml("<a>&e;</a>", "MalformedXML");
    expect_xml("<a><b></a>", "MalformedXML");
    expect_xml("<a>", "MalformedXML");
    static char text[9000] = "<a>";
    memset(text + 3, 'x', sizeof(text) - 8);
    memcpy(text + sizeof(text) - 5, "</a>", 5);
    expect_xml(text, "MalformedXML");
}

static void every_path_has_a_key_of_its_own(void **state)
{
    static const char *const pieces[] = {"\uFFFD", "~", "C3", "A9", "2F", "\xc3", "\xa9", ""};
    for (unsigned choice = 0; choice < 1U << 18; choice++) {
        char path[32] = "", text[128];
        char *end = path;
        for (unsigned shift = 0; shift < 18; shift += 3) {
            end = stpcpy(end, pieces[choice >> shift & 7]);
        }
        char *key = key_escape(path);
        snprintf(text, sizeof(text), "%s", key != NULL ? key : path);
        free(key);
        assert_true(text_is_utf8(text) && key_unescape(text));
        assert_string_equal(text, path);
    }
    assert_false(key_unescape((char[]){"\xff"}));
}

static void every_key_has_a_path_of_its_own(void **state)
{
    static const char *const pieces[] = {"\uFFFD~C3",  "\uFFFD~A9",  "\uFFFD~F1", "\uFFFD~~C3",
                                         "\uFFFD~~A9", "\uFFFD~~E2", "\xc3\xa9",  ""};
    for (unsigned choice = 0; choice < 1U << 15; choice++) {
        char key[64] = "", path[64];
        char *end = key;
        for (unsigned shift = 0; shift < 15; shift += 3) {
            end = stpcpy(end, pieces[choice >> shift & 7]);
        }
        memcpy(path, key, sizeof(path));
        assert_true(key_unescape(path));
        char *again = key_escape(path);
        assert_string_equal(again != NULL ? again : path, key);
        free(again);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(base64_and_hex_round_trip),
        cmocka_unit_test(numbers_are_digits_that_fit),
        cmocka_unit_test(urls_decode_strictly),
        cmocka_unit_test(every_path_has_a_key_of_its_own),
        cmocka_unit_test(every_key_has_a_path_of_its_own),
        cmocka_unit_test(every_form_of_a_date_is_the_same_time),
        cmocka_unit_test(xml_keeps_text_and_drops_the_rest),
        cmocka_unit_test(xml_past_a_limit_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
