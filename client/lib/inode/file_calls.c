/* The calls of gfs_inode.h on a file that is open. Layer 6. */
#include "operation.h"

uint64_t gfs_file_inode(const struct gfs_file *file)
{
    return file->inode;
}

uint64_t gfs_change_after_syncs(const struct gfs_file *file, uint64_t change)
{
    struct writer *writer = file->cache->writer;
    return writer != NULL ? writer_change_after(writer, change) : change;
}

struct file_op {
    struct operation op;
    struct gfs_file *file;
    enum gfs_err (*run)(struct gfs_file *file);
};

static enum gfs_err file_before(struct operation *op)
{
    struct file_op *self = (struct file_op *)op;
    return self->run(self->file);
}

static enum gfs_err run_on_file(struct gfs_file *file, const char *what,
                                enum gfs_err (*run)(struct gfs_file *file),
                                const struct gfs_call *call)
{
    if (file == NULL) {
        return failure_set(GFS_ERR_INVAL, "%s: no file given", what);
    }
    if (operation_is_sync(call)) {
        return run(file);
    }
    struct file_op *self = operation_new(file->fs, sizeof(*self), what, 0, call);
    if (self == NULL) {
        return operation_no_memory();
    }
    self->file = file;
    self->run = run;
    self->op.before = file_before;
    return operation_run(&self->op);
}

enum gfs_err gfs_fsync(struct gfs_file *file, const struct gfs_call *call)
{
    return run_on_file(file, "sync", gfs_sync, call);
}

enum gfs_err gfs_fclose(struct gfs_file *file, const struct gfs_call *call)
{
    return run_on_file(file, "close", gfs_close, call);
}
