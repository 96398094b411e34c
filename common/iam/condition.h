/* condition: the Condition element of a statement. Layer 2, pure. */
#ifndef IAM_CONDITION_H
#define IAM_CONDITION_H

#include "document.h"

struct condition; /* a list; NULL: it is empty */

bool condition_parse(struct parse *parse, const cJSON *element, const struct condition **ret_list);
/* if_waived is the result of a condition on one of request->waived_keys. */
bool condition_holds(const struct condition *list, const struct iam_request *request,
                     bool if_waived);
/* Whether only a listing can meet the conditions. */
bool condition_needs_listing(const struct condition *list);
/* Whether only certain users or networks can meet the conditions. */
bool condition_limits_callers(const struct condition *list);

#endif
