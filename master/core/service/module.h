/*
 * module: how a feature joins the master. Layer 6. docs/internals/master.md has the drawing.
 *
 * A module is a row of modules.tbl and a `const struct master_module`. The core calls no feature by
 * name. A feature calls those that it needs through their headers, and the others through a hook.
 */
#ifndef MASTER_SERVICE_MODULE_H
#define MASTER_SERVICE_MODULE_H

#include <stddef.h>

#include "request.h"

struct chunk_event {
    enum {
        CHUNK_EVENT_LEASED,    /* a client has got its lease */
        CHUNK_EVENT_COPIED,    /* on write */
        CHUNK_EVENT_IN_DOUBT,  /* it needs a settle round */
        CHUNK_EVENT_COLLECTED, /* it is about to leave the chunk map */
    } kind;
    uint64_t handle;
    uint64_t copy;   /* COPIED: the new handle */
    bool is_tracked; /* LEASED: through a session that has the file open */
};

/* All members are optional. Hooks run on the metadata loop, in the order of the table. */
struct master_module {
    size_t state_bytes; /* the core allocates it, zeroed, before any hook runs */

    /* ---- life ---- */
    enum gfs_err (*init)(struct service *service);
    /* After `init`, for each stored record that records.tbl gives to the module. */
    enum gfs_err (*load)(struct service *service, const struct change *record);
    void (*start)(struct service *service);     /* after `load`, before the next module's `init` */
    void (*configure)(struct service *service); /* after the start, and when an option changes */
    /* Every 100 ms while the journal works, in four passes. */
    void (*tick)(struct service *service);
    void (*maintain)(struct service *service); /* not while the metadata is outdated */
    void (*each_second)(struct service *service);
    void (*end_tick)(struct service *service);
    /* In reverse order, and also after an `init` that has failed. See service_stop and the like. */
    void (*stop)(struct service *service);
    void (*join)(struct service *service);
    void (*release)(struct service *service); /* the process may go on as a follower */

    /* ---- the stages of a request: pipeline.h ---- */
    /* False: it has taken the request, to refuse it or to pass it to pipeline_restart. */
    bool (*receive)(struct service *service, struct rpc_request *request);
    /* Before authorization, and again when a request goes on after a wait. *ret_why explains an
     * error. */
    enum gfs_err (*identify)(struct service *service, struct request *request,
                             const char **ret_why);
    /* In the order of guards.tbl. It calls pipeline_proceed, or takes the request. */
    void (*guard)(struct service *service, struct request *request);
    /* True: the permissions behind a denial may have changed, so the client must send it again. */
    bool (*doubts_denial)(struct service *service, const struct request *request);
    /* Refuses a change, also one that is replayed. */
    enum gfs_err (*check)(struct service *service, const struct request *request,
                          char ret_detail[RPC_DETAIL_MAX_BYTES]);
    /* These bracket the turn of the loop in which the request is service_current_request. */
    void (*enter)(struct service *service, struct request *request);
    void (*leave)(struct service *service, const struct request *request); /* its msg may be gone */
    /* For a change that is no retry. False: it has ended the op, and the client tries again. */
    bool (*admit)(struct op *take_op, const struct request *request);
    request_stage_fn *prepare; /* just before `apply` */
    /* Just before a successful change is journaled. */
    void (*commit)(struct op *op, const struct request *request);

    /* ---- replies ---- */
    void (*describe)(const struct op *op, const struct inode *inode, Gfs__Attr *inout_attr);
    void (*explain)(struct op *op); /* may rewrite op->err and op->detail */
    /* A connection that has carried a request with REQUEST_WATCHES_CONN. */
    void (*closed)(struct service *service, struct rpc_conn *conn);

    /* ---- the journal ---- */
    /* Before they become the next entry. It may add records, but none of inodes or names. */
    void (*saving)(struct service *service, struct changes *changes);
    void (*durable)(struct service *service);

    /* ---- inodes and names: see the functions service_before_change and the like ---- */
    enum gfs_err (*before_change)(struct service *service, const struct inode *inode);
    enum gfs_err (*before_name_change)(struct service *service, const struct ns_resolved *at);
    void (*name_added)(struct service *service, const struct ns_resolved *before);
    bool (*is_copying)(const struct service *service);

    /* ---- sessions ---- */
    /* A file at or below the inode that a mount has closed and is still writing; NULL: none. */
    const struct inode *(*closing_below)(const struct service *service, uint64_t top_id);
    /* The last session that had the file open for writing has closed it. */
    void (*writers_closed)(struct service *service, struct inode *file);
    /* The session has closed its last handle of the file, or has ended and is fenced. */
    void (*file_closed)(struct service *service, uint64_t session, uint64_t inode);

    /* ---- chunks ---- */
    /* True while the module works on this chunk, or is creating this handle. */
    bool (*uses_chunk)(const struct service *service, uint64_t handle);
    void (*chunk_event)(struct service *service, const struct chunk_event *event);
};

enum module_id {
#define MODULE(name, state) MODULE_##name,
#include "modules.tbl"
#undef MODULE
    MODULE_COUNT
};

void *service_module_state(const struct service *service, enum module_id id) SERVICE_GETTER;

/* module_NAME(service) is the module's state. Most of the types are complete only in one file. */
#define MODULE(name, state)                                                       \
    extern const struct master_module name##_module;                              \
    static inline __typeof__(state) *module_##name(const struct service *service) \
    {                                                                             \
        return service_module_state(service, MODULE_##name);                      \
    }
#include "modules.tbl"
#undef MODULE

/* By the position of a hook in struct master_module: the modules that have it, and then NULL. */
#define MODULE_HOOKS (sizeof(struct master_module) / sizeof(void (*)(void)))
extern const struct master_module *modules_by_hook[MODULE_HOOKS][MODULE_COUNT + 1];

/* Runs the statement that follows for each module that has the hook, which is in `module`. */
#define FOR_MODULES_WITH(hook)                                                                  \
    for (const struct master_module *const *                                                    \
             next_module =                                                                      \
                modules_by_hook[offsetof(struct master_module, hook) / sizeof(void (*)(void))], \
            *module = *next_module;                                                             \
         module != NULL; module = *++next_module)

#endif
