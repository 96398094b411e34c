/* device_flow: gets an ID token for gfsctl login --oidc, as in RFC 8628. Layer 7. */
#ifndef GFSCTL_DEVICE_FLOW_H
#define GFSCTL_DEVICE_FLOW_H

#include "tokens.h"

/* From --id-token, or else from the provider. Free it. NULL: the error was printed. */
char *device_flow_token(const struct ctl *ctl, const struct enrolment *enrolment);

#endif
