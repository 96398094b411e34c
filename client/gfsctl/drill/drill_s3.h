/* drill_s3: the least of an S3 client, for a gateway on this machine. */
#ifndef GFSCTL_DRILL_S3_H
#define GFSCTL_DRILL_S3_H

#include "gfs_object.h"

struct drill_s3_request {
    const char *method, *path;
    const char *query; /* in canonical form, such as "versions=" */
    const char *body;
};

/* The body of a successful response, on the heap; else NULL. */
char *drill_s3_send(const char *gateway, const struct gfs_access_key *key,
                    const struct drill_s3_request *request);

#endif
