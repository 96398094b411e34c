/* route: from a request's URI and headers to its bucket, key and operation. Pure. */
#ifndef S3_ROUTE_H
#define S3_ROUTE_H

#include "operation.h"

enum route_id {
#define OPERATION(name, function, method, target, selector, action) ROUTE_##function,
#include "operations.tbl"
#undef OPERATION
    ROUTE_UNKNOWN,
    ROUTE_CONSOLE, /* its files, which are no operation */
    ROUTE_HEALTH,
    ROUTE_COUNT
};

/* Sets the request's raw path and query, its parameters, and the names of its bucket and key.
 * REQUIRES: it has its headers. */
enum s3_err route_parse(struct request *request, const char *uri) GFS_MUST_CHECK;
/* Sets request->operation and request->action. */
enum s3_err route_find(struct request *request, enum route_id *ret_id) GFS_MUST_CHECK;
/* Whether a query parameter of this name selects another operation. */
bool route_is_subresource(const char *name);
const char *route_name(enum route_id id); /* "GetObject" */

#endif
