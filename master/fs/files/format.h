/*
 * format: the format number of the metadata, which the super record holds. Floor 5, pure.
 *
 * A new cluster has RECORD_FORMAT. One that an earlier release made keeps its format until the
 * upgrade is finished. Meanwhile a change raises it, in the same journal entry, only to a format
 * that the earlier release would have raised it to. It is never lowered.
 */
#ifndef MASTER_NAMESPACE_FORMAT_H
#define MASTER_NAMESPACE_FORMAT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "gfs_err.h"
#include "master/core/tables/tables.h"

struct changes;
struct namespace;

uint32_t ns_format_number(const struct namespace *ns);
/* It has the newest format. Also true of a cluster that this release made. */
bool ns_upgrade_is_finished(const struct namespace *ns);
/* It has this format, or may get it without finishing the upgrade. */
bool ns_format_allows(const struct namespace *ns, uint32_t format);
/* Holds room in `changes`, so that ns_format_raise cannot fail after the change that needs it. */
enum gfs_err ns_format_reserve(struct changes *changes) GFS_MUST_CHECK;
/* REQUIRES: ns_format_reserve, and ns_format_number(ns) < format. */
void ns_format_raise(struct namespace *ns, uint32_t format, struct changes *changes);

const struct ns_readers *ns_format_readers(const struct namespace *ns, uint32_t format);
enum gfs_err ns_format_set_readers(struct namespace *ns, uint32_t format,
                                   const struct ns_readers *readers,
                                   struct changes *changes) GFS_MUST_CHECK;

#endif
