/* Open files, by session and handle. */
#include <assert.h>
#include <utlist.h>

#include "sessions_impl.h"

static uint64_t hash_item(const void *table, const void *item)
{
    const struct open_file *file = item;
    return session_hash(table, file->session, file->handle);
}

void open_files_init(struct sessions *table)
{
    slab_init(&table->files, sizeof(struct open_file));
    index_init(&table->file_index, &table->files, offsetof(struct open_file, index_next), hash_item,
               table);
}

void open_files_release(struct sessions *table)
{
    index_release(&table->file_index);
    slab_release(&table->files);
}

struct open_file *session_file(const struct sessions *table, const struct session *session,
                               uint64_t handle)
{
    uint32_t ref = index_first(&table->file_index, session_hash(table, session, handle));
    while (ref != 0) {
        struct open_file *file = slab_at(&table->files, ref);
        if (file->session == session && file->handle == handle) {
            return file;
        }
        ref = file->index_next;
    }
    return NULL;
}

bool session_has_open(const struct sessions *table, const struct session *session, uint64_t inode)
{
    const struct watch *watch = watch_find(table, session, inode);
    return watch != NULL && watch->open_count > 0;
}

static bool was_released(const struct session *session, uint64_t handle)
{
    if (handle > session->released_highest) {
        return false;
    }
    for (size_t i = 0; i < SESSION_RELEASED_MAX; i++) {
        if (session->released[i] == handle) {
            return true;
        }
    }
    return false;
}

static bool is_full(const struct sessions *table, const struct session *session)
{
    const struct sessions_limits *limits = &table->limits;
    return table->counters.open_files >= limits->open_files ||
           session->open_count >= limits->session_open_files ||
           (session->record.owner != 0 && session->owner->open_files >= limits->user_open_files);
}

enum gfs_err session_open_file(struct sessions *table, struct session *session, uint64_t handle,
                               uint64_t inode, unsigned access)
{
    assert(session->state < SESSION_ENDING);
    struct open_file *file = session_file(table, session, handle);
    if (file != NULL) {
        return file->inode == inode && file->access == access ? GFS_OK : GFS_ERR_BAD_HANDLE;
    }
    if (handle == 0 || was_released(session, handle)) {
        return GFS_ERR_BAD_HANDLE;
    }
    if (is_full(table, session)) {
        return GFS_ERR_NO_FILES;
    }
    if (slab_reserve(&table->files, 1) != GFS_OK ||
        index_reserve(&table->file_index, 1) != GFS_OK) {
        return GFS_ERR_NO_MEMORY;
    }
    struct watch *watch = watch_pin(table, session, inode);
    if (watch == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    uint32_t ref = slab_alloc(&table->files);
    file = slab_at(&table->files, ref);
    *file = (struct open_file){.handle = handle,
                               .inode = inode,
                               .session = session,
                               .watch = watch,
                               .ref = ref,
                               .access = access};
    index_insert(&table->file_index, hash_item(table, file), ref);
    DL_APPEND(session->open_files, file);
    watch->of->write_count += (access & OPEN_WRITE) != 0;
    session->open_count++;
    session->owner->open_files++;
    table->counters.open_files++;
    return GFS_OK;
}

uint64_t session_release_file(struct sessions *table, struct session *session, uint64_t handle)
{
    session->released[session->released_count++ % SESSION_RELEASED_MAX] = handle;
    if (handle > session->released_highest) {
        session->released_highest = handle;
    }
    struct open_file *file = session_file(table, session, handle);
    if (file == NULL) {
        return 0;
    }
    assert(session->open_count > 0 && session->owner->open_files > 0);
    uint64_t inode = file->inode;
    session->open_count--;
    session->owner->open_files--;
    table->counters.open_files--;
    DL_DELETE(session->open_files, file);
    file->watch->of->write_count -= (file->access & OPEN_WRITE) != 0;
    watch_unpin(table, file->watch);
    index_remove(&table->file_index, hash_item(table, file), file->ref);
    slab_free(&table->files, file->ref);
    return inode;
}
