/* tokens: gfsctl token. */
#ifndef GFSCTL_TOKENS_H
#define GFSCTL_TOKENS_H

#include "client/gfsctl/core/core.h"
#include "common/enrolment/enrolment.h"

struct tokens_wanted {
    /* The role; a user's name and groups, whose ids are allocated; a gateway's delegation. */
    struct auth_subject subject;
    uint64_t valid_s;
    uint32_t uses;        /* 0: any number */
    uint32_t masters_max; /* how many of the machines get a master's credential; 0: all */
    const char *machine;  /* the only name that it admits; NULL: any */
    bool replaces;        /* a daemon may take the name of another, which is revoked */
    const char *masters;  /* NULL: ask the cluster */
};
enum ctl_exit tokens_create(const struct ctl *ctl, const struct tokens_wanted *wanted,
                            char ret_text[JOIN_TOKEN_TEXT_BYTES]);
/* One without a secret, which only leads to the cluster. */
enum ctl_exit tokens_public(const struct ctl *ctl, char ret_text[JOIN_TOKEN_TEXT_BYTES]);
/* "-": from standard input. --master replaces its addresses. */
enum ctl_exit tokens_read(const struct ctl *ctl, const char *operand, struct join_token *ret_token);

#endif
