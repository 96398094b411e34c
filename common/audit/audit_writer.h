/* audit_writer: the queue of lines, and the thread that writes them. Floor 4. */
#ifndef COMMON_AUDIT_WRITER_H
#define COMMON_AUDIT_WRITER_H

#include "audit_line.h"

/* Room for lines queued during a write: one second of a busy master. */
#define AUDIT_QUEUE_BYTES (8u << 20)
#define AUDIT_FLUSH_MS    2000u /* a disk that takes longer is not waited for */

struct audit_writer;

/* As in audit_options. */
enum gfs_err audit_writer_new(const char *dir, uint64_t file_bytes, uint32_t files,
                              struct audit_writer **ret_writer) GFS_MUST_CHECK;
/* If the disk hangs, the thread frees the writer later. NULL is fine. */
void audit_writer_free(struct audit_writer *writer);

/* ---- any thread ---- */
void audit_writer_push(struct audit_writer *writer, const struct audit_line *line);
void audit_writer_leave_out(struct audit_writer *writer);
/* False: timed out after AUDIT_FLUSH_MS. */
bool audit_writer_flush(struct audit_writer *writer);

#endif
