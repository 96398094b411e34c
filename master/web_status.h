/* web_status: /api/status, which asks the masters as gfsctl status does. Layer 7. */
#ifndef MASTER_WEB_STATUS_H
#define MASTER_WEB_STATUS_H

#include "web.h"

void web_status_ask(struct web *web, struct http_request *take_request);

#endif
