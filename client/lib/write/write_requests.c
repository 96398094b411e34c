/* What a window has to say in LEASE and COMMIT requests: see write_window.h. Layer 6, pure. */
#include <utlist.h>

#include "write_window.h"

const struct write_mutation *write_window_oldest(const struct write_window *window,
                                                 const struct write_chunk *chunk)
{
    const struct write_mutation *mutation = NULL;
    DL_SEARCH_SCALAR(window->mutations, mutation, chunk, chunk);
    return mutation;
}

uint32_t write_window_failed_version(const struct write_chunk *chunk)
{
    return chunk->failed_count > 0 || chunk->refusals > 0 ? chunk->lease.version : 0;
}

bool write_window_has_uncommitted(const struct write_window *window,
                                  const struct write_chunk *chunk)
{
    const struct write_mutation *mutation;
    bool is_writing = false;
    DL_FOREACH (window->mutations, mutation) {
        is_writing |= mutation->chunk == chunk && mutation->state == WRITE_MUTATION_WRITING;
    }
    return chunk->dirty || is_writing;
}

size_t write_window_commit_list(const struct write_window *window, struct write_commit *ret_list,
                                size_t max)
{
    size_t count = 0;
    const struct write_chunk *chunk;
    DL_FOREACH (window->chunks, chunk) {
        if (!chunk->dirty || chunk->pending > 0 || count == max) {
            continue;
        }
        ret_list[count++] = (struct write_commit){
            .index = chunk->index,
            .handle = chunk->lease.handle,
            .version = chunk->lease.version,
            .length_bytes = chunk->acked_end_bytes,
            .acks = chunk->acks,
        };
    }
    return count;
}
