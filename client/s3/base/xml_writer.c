#include <inttypes.h>
#include <stdlib.h>

#include "common/base/base.h"
#include "key_escape.h"
#include "text.h"
#include "xml.h"

static void write_tag(FILE *out, const char *opening, const char *name)
{
    fputs_unlocked(opening, out);
    fputs_unlocked(name, out);
    putc_unlocked('>', out);
}

void xml_open(FILE *out, const char *name)
{
    write_tag(out, "<", name);
}

void xml_close(FILE *out, const char *name)
{
    write_tag(out, "</", name);
}

static const char *entity_of(unsigned char byte)
{
    switch (byte) {
    case '<':
        return "&lt;";
    case '>':
        return "&gt;";
    case '&':
        return "&amp;";
    case '"':
        return "&quot;";
    default:
        return NULL;
    }
}

/* Control characters become references, as in S3, although XML 1.0 allows only three of them. */
static void write_escaped(FILE *out, const char *text)
{
    const unsigned char *at = (const unsigned char *)text;
    while (*at != '\0') {
        size_t len = utf8_len(at);
        if (len == 0) {
            fputs_unlocked("\uFFFD", out);
            len = 1;
        } else if (*at < ' ') {
            fprintf(out, "&#x%x;", *at);
        } else if (entity_of(*at) != NULL) {
            fputs_unlocked(entity_of(*at), out);
        } else {
            for (size_t i = 0; i < len; i++) {
                putc_unlocked(at[i], out);
            }
        }
        at += len;
    }
}

void xml_text(FILE *out, const char *name, const char *text)
{
    if (text != NULL) {
        xml_open(out, name);
        write_escaped(out, text);
        xml_close(out, name);
    }
}

void xml_number(FILE *out, const char *name, uint64_t value)
{
    fprintf(out, "<%s>%" PRIu64 "</%s>", name, value, name);
}

void xml_bool(FILE *out, const char *name, bool value)
{
    xml_text(out, name, value ? "true" : "false");
}

void xml_date(FILE *out, const char *name, int64_t time_ms)
{
    char text[TEXT_DATE_BYTES];
    text_iso_date(time_ms, text);
    xml_text(out, name, text);
}

void xml_key(FILE *out, const char *name, const char *key, bool url_encoded)
{
    if (key == NULL) {
        return;
    }
    char *escaped = key_escape(key);
    xml_open(out, name);
    if (url_encoded) {
        text_write_url(out, escaped != NULL ? escaped : key, "/");
    } else {
        write_escaped(out, escaped != NULL ? escaped : key);
    }
    xml_close(out, name);
    free(escaped);
}

void xml_common_prefix(FILE *out, const char *prefix, bool url_encoded)
{
    xml_open(out, "CommonPrefixes");
    xml_key(out, "Prefix", prefix, url_encoded);
    xml_close(out, "CommonPrefixes");
}

/* NOLINTNEXTLINE(misc-no-recursion): trees have at most XML_DEPTH_MAX levels */
void xml_tree(FILE *out, const struct xml_element *element)
{
    xml_open(out, element->name);
    write_escaped(out, element->text);
    for (const struct xml_element *child = element->child; child != NULL; child = child->next) {
        xml_tree(out, child);
    }
    xml_close(out, element->name);
}
