/* tags: tags as requests give them. They are checked, and sorted by key. */
#ifndef S3_TAGS_H
#define S3_TAGS_H

#include "client/s3/request/s3_request.h"

#define TAGS_MAX 10U

/* The value of x-amz-tagging. */
enum s3_err tags_from_query(struct request *request, const char *query,
                            struct fields *ret_tags) GFS_MUST_CHECK;
/* A <Tagging> element, which may be NULL. */
enum s3_err tags_from_xml(struct request *request, const struct xml_element *root,
                          struct fields *ret_tags) GFS_MUST_CHECK;
/* The same as text. */
enum s3_err tags_from_document(struct request *request, const char *document,
                               struct fields *ret_tags) GFS_MUST_CHECK;
/* The Tag elements in `set`, which may be NULL, with the higher limit of a bucket. */
enum s3_err tags_check_bucket(struct request *request,
                              const struct xml_element *set) GFS_MUST_CHECK;

#endif
