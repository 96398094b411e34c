/*
 * part_read: the coded bytes of one piece of a chunk, from its parts. Layer 6. Only its user's
 * thread touches it, and none of its functions waits for a server.
 *
 * Each data part is asked for its share (part_plan.h), which is received straight into its place.
 * If one has failed, or its server is suspected, slow or late, k sources are asked as well and its
 * share is decoded. A late part stays in the race, and whichever completes the piece first is
 * taken.
 *
 * Every answer is checked against its CRCs, and every decoded block against the CRC table of the
 * first parity source. If that check fails, the piece is decoded again without that parity part.
 */
#ifndef CLIENT_PART_READ_H
#define CLIENT_PART_READ_H

#include "read_try.h"

struct part_read;

/* Sends the first requests; NULL when memory is out. dest: of the byte at `offset` of the chunk.
 * The location must outlive the read. REQUIRES: some of the range is coded. */
struct part_read *part_read_begin(struct gfs *fs, struct read_group *group,
                                  const struct location *location, uint32_t offset,
                                  uint32_t length_bytes, uint8_t *dest);
/* Takes the answers that have come, and asks for more if needed. True: the read has ended.
 * Otherwise call again when the group changes, or at *ret_look_ms. */
bool part_read_advance(struct part_read *read, uint64_t *ret_look_ms);
/* Of a read that has ended. A failure is described in ret_detail. */
enum gfs_err part_read_result(const struct part_read *read,
                              char ret_detail[READ_TRY_DETAIL_BYTES]) GFS_MUST_CHECK;
/* At any time. On return `dest` is no longer written to. */
void part_read_free(struct part_read *read);

#endif
