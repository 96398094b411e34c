/* FENCE: stops the writes of a process whose session another one has taken over. Layer 6. */
#include <stdlib.h>

#include "sessions_shell.h"

static void fenced(struct service *service, uint64_t id)
{
    const struct session *session = sessions_find(service_sessions(service), id);
    if (session != NULL) {
        shell_of(session)->is_fencing = false;
    }
}

static int compare_ids(const void *a, const void *b)
{
    return (*(const uint64_t *)a > *(const uint64_t *)b) -
           (*(const uint64_t *)a < *(const uint64_t *)b);
}

/* Only files that the session may write, so that it cannot disturb the writers of others. */
static enum gfs_err begin(struct op *op, const struct session *session,
                          const Gfs__FenceRequest *msg)
{
    uint64_t *files = op_alloc(op, msg->n_inodes + 1, sizeof(*files));
    uint64_t *asked = op_alloc(op, msg->n_inodes + 1, sizeof(*asked));
    bool *is_taken = op_alloc(op, msg->n_inodes + 1, sizeof(*is_taken));
    if (files == NULL || asked == NULL || is_taken == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    for (size_t i = 0; i < msg->n_inodes; i++) {
        asked[i] = msg->inodes[i];
    }
    qsort(asked, msg->n_inodes, sizeof(*asked), compare_ids);
    size_t count = 0;
    for (const struct open_file *file = session->open_files; file != NULL; file = file->next) {
        const uint64_t *found =
            bsearch(&file->inode, asked, msg->n_inodes, sizeof(*asked), compare_ids);
        if (found != NULL && (file->access & OPEN_WRITE) != 0 && !is_taken[found - asked]) {
            is_taken[found - asked] = true;
            files[count++] = file->inode;
        }
    }
    enum gfs_err err = session_fence(op->service, session->record.id, files, count, false, fenced);
    if (err == GFS_OK) {
        shell_of(session)->is_fencing = true;
        shell_of(session)->fence_number = msg->number;
    }
    return err;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__FenceRequest *msg = request->msg;
    struct session *session = NULL;
    const char *why = "";
    if (msg->n_inodes > SESSION_REQUEST_ITEMS_MAX) {
        return op_refuse(op, GFS_ERR_INVAL, "more than %u files in one request",
                         SESSION_REQUEST_ITEMS_MAX);
    }
    enum gfs_err err =
        service_session_renew(op->service, request->rpc, msg->session, &session, &why);
    if (err != GFS_OK) {
        return op_refuse(op, err, "%s", why);
    }
    Gfs__FenceReply *reply = op->reply;
    if (msg->predecessor.len == GFS_UUID_BYTES) {
        service_client_dismiss(op->service, request->rpc, msg->predecessor.data);
    }
    const struct session_shell *shell = shell_of(session);
    if (!shell->is_fencing && msg->n_inodes > 0 && msg->number > shell->fence_number) {
        return begin(op, session, msg);
    }
    reply->done = !shell->is_fencing;
    return GFS_OK;
}

const struct request_type request_fence = {.flags = REQUEST_READ_ONLY, .apply = apply};
