/* Joins the pages of the list of chunkservers. Layer 3. */
#include <stdlib.h>

#include "master.pb-c.h"
#include "pack.h"

bool pack_add_servers(ProtobufCMessage **inout_all, const ProtobufCMessage *page)
{
    Gfs__ServersReply *all = (Gfs__ServersReply *)*inout_all;
    Gfs__ServersReply *more = (Gfs__ServersReply *)pack_copy(page);
    if (more == NULL) {
        return false;
    }
    if (all == NULL) {
        *inout_all = &more->base;
        return true;
    }
    size_t count = all->n_servers + more->n_servers;
    Gfs__ServerInfo **servers = reallocarray(all->servers, count + 1, sizeof(Gfs__ServerInfo *));
    if (servers != NULL) {
        all->servers = servers;
        all->next_page = more->next_page;
        for (size_t i = 0; i < more->n_servers; i++) {
            servers[all->n_servers++] = more->servers[i];
        }
        more->n_servers = 0;
    }
    gfs__servers_reply__free_unpacked(more, NULL);
    return servers != NULL;
}
