#include "pattern.h"

#include <string.h>
#include <strings.h>

enum piece_kind { PIECE_TEXT, PIECE_ANY_TEXT, PIECE_ANY_CHARACTER, PIECE_VARIABLE };

struct piece {
    enum piece_kind kind;
    enum iam_key key;
    const char *tag;
    const char *text; /* of a variable: its default; NULL: it has none */
};

/* `inside` is what ${...} encloses: an escaped character, KEY, or KEY, 'DEFAULT'. */
static bool parse_variable(struct parse *parse, char *inside, struct piece *ret_piece)
{
    if (strlen(inside) == 1 && strchr("*?$", inside[0]) != NULL) {
        *ret_piece = (struct piece){.kind = PIECE_TEXT, .text = inside};
        return true;
    }
    const char *name = strsep(&inside, ",");
    *ret_piece = (struct piece){.kind = PIECE_VARIABLE};
    if (inside != NULL) {
        inside += strspn(inside, " ");
        size_t len = strlen(inside);
        if (len < 2 || inside[0] != '\'' || inside[len - 1] != '\'') {
            return document_fail(parse, "Write a default value as in ${aws:username, 'guest'}.");
        }
        inside[len - 1] = '\0';
        ret_piece->text = inside + 1;
    }
    return document_parse_key(parse, name, &ret_piece->key, &ret_piece->tag);
}

/* Advances *inout_at past the piece. */
static bool parse_piece(struct parse *parse, uint32_t flags, const char **inout_at,
                        struct piece *ret_piece)
{
    const char *at = *inout_at;
    bool has_wildcards = (flags & PATTERN_WILDCARDS) != 0;
    bool has_variables = (flags & PATTERN_VARIABLES) != 0 && parse->has_variables;
    if (has_wildcards && (*at == '*' || *at == '?')) {
        *ret_piece = (struct piece){.kind = *at == '*' ? PIECE_ANY_TEXT : PIECE_ANY_CHARACTER};
        *inout_at = at + 1;
        return true;
    }
    const char *variable = has_variables ? strstr(at, "${") : NULL;
    if (variable != NULL && variable == at) {
        const char *end = strchr(at, '}');
        if (end == NULL) {
            return document_fail(parse, "The variable '%.80s' has no closing brace.", at);
        }
        *inout_at = end + 1;
        return parse_variable(parse, document_copy(parse, at + 2, (size_t)(end - at - 2)),
                              ret_piece);
    }
    size_t len = strcspn(at, has_wildcards ? "*?" : "");
    if (variable != NULL && variable < at + len) {
        len = (size_t)(variable - at);
    }
    *ret_piece = (struct piece){.kind = PIECE_TEXT, .text = document_copy(parse, at, len)};
    *inout_at = at + len;
    return true;
}

bool pattern_parse(struct parse *parse, const char *text, uint32_t flags,
                   struct pattern *ret_pattern)
{
    struct piece pieces[PATTERN_PIECES_MAX] = {0};
    size_t count = 0;
    bool is_fixed = true;
    if ((flags & PATTERN_VARIABLES) != 0 && !parse->has_variables && parse->is_in_deny &&
        (strcasestr(text, "${aws:") != NULL || strcasestr(text, "${s3:") != NULL) &&
        !document_mistake(parse, "The variable in '%.80s' needs \"Version\": \"2012-10-17\".",
                          text)) {
        return false;
    }
    for (const char *at = text; *at != '\0'; count++) {
        if (count == PATTERN_PIECES_MAX) {
            return document_fail(parse, "'%.80s' has too many wildcards and variables.", text);
        }
        if (!parse_piece(parse, flags, &at, &pieces[count])) {
            return false;
        }
        is_fixed &= pieces[count].kind == PIECE_TEXT;
    }
    size_t bytes = count * sizeof(pieces[0]);
    *ret_pattern = (struct pattern){.pieces = memcpy(document_alloc(parse, bytes), pieces, bytes),
                                    .piece_count = count,
                                    .is_any_case = (flags & PATTERN_ANY_CASE) != 0,
                                    .is_fixed = is_fixed};
    return true;
}

/* REQUIRES: the text is not empty. */
static const char *skip_character(const char *text)
{
    do {
        text++;
    } while (((unsigned char)*text & 0xc0) == 0x80);
    return text;
}

/* The rest of the text; NULL: it does not begin with the literal. */
static const char *skip_literal(const struct pattern *pattern, const char *literal,
                                const char *text)
{
    if (literal == NULL) {
        return *text != '\0' ? skip_character(text) : NULL;
    }
    size_t len = strlen(literal);
    int order =
        pattern->is_any_case ? strncasecmp(text, literal, len) : strncmp(text, literal, len);
    return order == 0 ? text + len : NULL;
}

/* Sets the text of each piece, NULL for a wildcard. False: a variable has no value. */
static bool resolve(const struct pattern *pattern, const struct iam_request *request,
                    const char *ret_literals[PATTERN_PIECES_MAX])
{
    for (size_t i = 0; i < pattern->piece_count; i++) {
        const struct piece *piece = &pattern->pieces[i];
        ret_literals[i] = piece->text;
        if (piece->kind != PIECE_VARIABLE) {
            continue;
        }
        const char *value = document_value(request, piece->key, piece->tag, 0);
        if (value != NULL) {
            ret_literals[i] = value;
        } else if (piece->text == NULL) {
            return false;
        }
    }
    return true;
}

/* After a mismatch only the last * takes one more character, so the time is not exponential. */
bool pattern_matches(const struct pattern *pattern, const char *text,
                     const struct iam_request *request)
{
    const char *literals[PATTERN_PIECES_MAX];
    if (!resolve(pattern, request, literals)) {
        return false;
    }
    size_t next = 0;
    size_t after_star = 0;
    const char *star_end = NULL;
    while (next < pattern->piece_count || *text != '\0') {
        if (next < pattern->piece_count && pattern->pieces[next].kind == PIECE_ANY_TEXT) {
            after_star = ++next;
            star_end = text;
            if (next == pattern->piece_count) {
                return true;
            }
            continue;
        }
        const char *rest =
            next < pattern->piece_count ? skip_literal(pattern, literals[next], text) : NULL;
        if (rest != NULL) {
            text = rest;
            next++;
        } else if (star_end != NULL && *star_end != '\0') {
            text = star_end = skip_character(star_end);
            next = after_star;
        } else {
            return false;
        }
    }
    return true;
}
