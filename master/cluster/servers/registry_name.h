/*
 * registry_name: which chunkserver a person means. Floor 5, pure.
 *
 * A server is named by its id, by the beginning of its id, or by its address. Of several that were
 * last seen at one address the one that is up there is meant. host:NAME means all servers of a
 * machine, and rack:NAME those of a rack.
 */
#ifndef MASTER_REGISTRY_NAME_H
#define MASTER_REGISTRY_NAME_H

#include "registry.h"

#define REGISTRY_NAME_DETAIL_BYTES 160u

/* NO_SUCH_SERVER; AMBIGUOUS: several fit, ret_detail lists them. ret_detail is set on an error. */
enum gfs_err registry_by_name(const struct registry *registry, const char *name,
                              struct registry_server **ret_server,
                              char ret_detail[REGISTRY_NAME_DETAIL_BYTES]) GFS_MUST_CHECK;

/* One server, or all servers of one machine or rack. */
struct registry_selection {
    uint16_t slot; /* the server; of several, the first one */
    enum { REGISTRY_SERVER, REGISTRY_MACHINE, REGISTRY_RACK } kind;
    uint32_t id; /* of the machine or rack */
};
/* Like registry_by_name, but also accepts host:NAME and rack:NAME. */
enum gfs_err registry_select(const struct registry *registry, const char *name,
                             struct registry_selection *ret_selection,
                             char ret_detail[REGISTRY_NAME_DETAIL_BYTES]) GFS_MUST_CHECK;
bool registry_is_selected(const struct registry_selection *selection,
                          const struct registry_server *server);
/* Iterates over the selected servers; start with *inout_at = 0. NULL at the end. */
struct registry_server *registry_next_selected(const struct registry *registry,
                                               const struct registry_selection *selection,
                                               size_t *inout_at);

#endif
