/*
 * ca: requests to the certificate authority in the masters, for gfsctl. They are not exported from
 * libgfs. Public header of client/lib/ca. Layer 6.
 */
#ifndef CLIENT_CA_H
#define CLIENT_CA_H

#include "ca.pb-c.h"
#include "gfs.h"
#include "gfs_msg.h"

/* ret_status: for a request that has one, else NULL; free it with gfs__ca_status__free_unpacked.
 * UNSUPPORTED: the masters have no CA. Sets the error text. */
enum gfs_err ca_call(struct gfs *fs, enum gfs_msg type, const ProtobufCMessage *msg,
                     Gfs__CaStatus **ret_status) GFS_MUST_CHECK;
/* CA_REVOKE or CA_TOKEN_REVOKE. */
enum gfs_err ca_call_revoke(struct gfs *fs, enum gfs_msg type, const char *name) GFS_MUST_CHECK;
/* Revokes a machine's credentials, but nothing of a user who has the same name. */
enum gfs_err ca_revoke_machine(struct gfs *fs, const char *name) GFS_MUST_CHECK;
/* All pages of CA_CREDENTIALS, CA_TOKENS or CA_NAMES as one, with the first one's names_version. */
enum gfs_err ca_list(struct gfs *fs, enum gfs_msg type, Gfs__CaStatus **ret_status) GFS_MUST_CHECK;
/* Whether the client's credential, which it must have, trusts this authority. */
bool ca_is_ours(const struct gfs *fs, ProtobufCBinaryData certificate);
/* Whether the credential that gfs_connect would use renews itself. option: as in gfs_options. */
bool ca_issued_credential(const char *option);
/* auth_warning_s of the client's credential. */
int64_t ca_warning_s(const struct gfs *fs);
bool ca_renews_on_schedule(const struct gfs *fs);
bool ca_is_sign_in(const struct gfs *fs);

#endif
