/* s3_form: uploads from HTML forms. Public header of client/s3/form. Layer 7. */
#ifndef CLIENT_S3_FORM_MODULE_H
#define CLIENT_S3_FORM_MODULE_H

#include "form_parser.h"
#include "form_policy.h"

#endif
