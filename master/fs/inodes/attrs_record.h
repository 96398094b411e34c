/*
 * attrs_record: copies the attributes that every inode has, to and from its record and to a
 * snapshot. Floor 5, pure.
 */
#ifndef MASTER_ATTRS_RECORD_H
#define MASTER_ATTRS_RECORD_H

#include "inode.h"
#include "store.pb-c.h"

/* The record borrows the ACL. */
void attrs_to_record(const struct namespace *ns, const struct inode *inode,
                     Gfs__InodeRecord *record);
/* Checks mode and times. */
bool attrs_record_is_sane(const Gfs__InodeRecord *record);
/* Sets mode and times. REQUIRES: attrs_record_is_sane. */
void attrs_from_record(struct inode *inode, const Gfs__InodeRecord *record);
/* Gives a new inode the attributes of another, except the rare ones. */
void attrs_copy(struct namespace *ns, struct inode *copy, const struct inode *from);

#endif
