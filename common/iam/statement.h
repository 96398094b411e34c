/* statement: one statement of a policy. Layer 2, pure. */
#ifndef IAM_STATEMENT_H
#define IAM_STATEMENT_H

#include "condition.h"
#include "pattern.h"

struct named_user {
    const char *name; /* NULL: the uid names the user */
    unsigned long long uid;
    const struct named_user *next;
};

struct statement {
    enum iam_effect effect;
    bool actions[IAM_ACTION_COUNT];
    bool is_for_everybody;
    bool is_not_principal;
    bool is_not_resource;
    bool is_repeated;               /* from the policy that this one replaces */
    const struct named_user *users; /* a list */
    struct pattern *resources;
    size_t resource_count;
    const struct condition *conditions;
};

struct statement_rules {
    bool has_principal;
    bool is_new;           /* it is not stored yet */
    const char *replaced;  /* the text of the policy that it replaces, or NULL */
    const char *bucket;    /* every Resource must be able to match in it; NULL: any will do */
    const char *stored_in; /* the present name of a stored policy's bucket, or NULL */
};

/* Fails unless the object has only members of the NULL-terminated list, and each at most once. */
bool statement_check_members(struct parse *parse, const cJSON *object, const char *const *names);
bool statement_parse(struct parse *parse, const cJSON *object, const struct statement_rules *rules,
                     struct statement *ret_statement);
bool statement_applies(const struct statement *statement, const struct iam_request *request);
bool statement_is_public(const struct statement *statement);

#endif
