/*
 * web: the cluster as a page, for people. Floor 7.
 *
 *   browser --GET /--> web.html            which asks for what it shows:
 *           --GET /api/servers-->          a request to the master that leads, sent as any client
 *                                          does (only those of web.c's table), its reply as JSON
 *
 * So the page can see what a client can, from every master of a group, and change nothing. Where
 * there are credentials, web_rights.h says what of files and directories it shows. Public header of
 * master/cluster/web.
 */
#ifndef MASTER_WEB_H
#define MASTER_WEB_H

#include "common/http/http.h"
#include "common/rpc/rpc.h"
#include "master/cluster/metadata/metadata.h"

struct web {
    struct rpc_client *client;
    const char *addr;               /* of our own server; before the first request comes */
    const struct metadata *rights;  /* NULL: without credentials everybody may see all */
    const bool *shows_tenant_names; /* the live option http_tenant_names */
};

/* On the loop of the pages, which is that of the metadata. */
enum gfs_err web_init(struct web *web, struct loop *loop, struct auth *auth,
                      const struct metadata *metadata) GFS_MUST_CHECK;
/* Answers all pending requests. Call after the loop has stopped. */
void web_release(struct web *web);

/* http_page functions; their arg is made into the struct by pages.c. */
int web_write(FILE *out);
void web_ask(struct web *web, struct http_request *take_request);

/* /api/status, which asks the masters as gfsctl status does. */
void web_status_ask(struct web *web, struct http_request *take_request);

#endif
