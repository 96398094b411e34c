/* document: a parsed policy, and the memory and first error of its parse. Layer 2, pure. */
#ifndef IAM_DOCUMENT_H
#define IAM_DOCUMENT_H

#include <cjson/cJSON.h>

#include "common/base/base.h"
#include "iam.h"

struct iam_policy {
    _Atomic size_t references;
    struct arena arena; /* all of its memory */
    const struct statement *statements;
    size_t statement_count;
    uint64_t used_keys; /* IAM_KEY_BITs */
    bool is_public;
    bool denies_unnamed_versions; /* a Deny covers an action for versions that it does not name */
    bool denies_by_tag;
    const char *warning;
};

struct parse {
    struct iam_policy *policy;
    bool has_variables;      /* the Version is 2012-10-17 */
    size_t statement_number; /* from 1; 0: outside of the statements */
    bool is_strict;          /* a mistake is an error */
    const cJSON *replaced;   /* the Statement of the policy that this one replaces, or NULL */
    bool is_in_deny;
    /* For every user of the policy. The second is the Resource of a Deny that covers listings at
     * MinIO only. */
    bool allows_listing;
    const cJSON *denied_keys;
    const char *json;
    size_t len_bytes;
    const cJSON *root;
    const cJSON *item; /* whose line a message gives; NULL: none */
    char message[IAM_MESSAGE_BYTES];
};

/* Zeroed memory that is freed with the policy. */
void *document_alloc(struct parse *parse, size_t bytes);
char *document_copy(struct parse *parse, const char *text, size_t len_bytes);
/* Sets the message, and returns false. */
bool document_fail(struct parse *parse, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* For what can never match. The same if the parse is strict, and else a warning. */
bool document_mistake(struct parse *parse, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* An element holds one value or an array of them. These walk over either. */
size_t document_count(const cJSON *element);
const cJSON *document_first(const cJSON *element);
/* The name of a condition key, in any case. */
bool document_parse_key(struct parse *parse, const char *name, enum iam_key *ret_key,
                        const char **ret_tag);
/* As request->value. */
const char *document_value(const struct iam_request *request, enum iam_key key, const char *tag,
                           size_t index);

#endif
