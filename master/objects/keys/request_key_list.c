/* The listings of access keys. Layer 6. */
#include "keys.h"

#define PAGE_KEYS  256U
#define PAGE_BYTES (GFS_MESSAGE_MAX_BYTES / 2)

/* ---- ACCESS_KEYS, ACCESS_KEY_LIST ---- */

static enum gfs_err apply_list(struct op *op, struct request *request)
{
    const Gfs__AccessKeysRequest *msg = request->msg;
    const struct service_access_keys *keys = module_keys(op->service);
    const struct access_key *admin = NULL;
    char top[GFS_PATH_MAX_BYTES + 1] = "/";
    enum gfs_err err = request->peer_dir != 0 ? key_requests_peer_path(request, top)
                                              : key_requests_authorize(op, msg->admin_key, &admin);
    if (err != GFS_OK) {
        return err;
    }
    Gfs__AccessKeysReply *reply = op->reply;
    Gfs__AccessKey **infos =
        (Gfs__AccessKey **)op_make_list(op, &gfs__access_key__descriptor, PAGE_KEYS);
    if (infos == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    size_t at = key_table_after(op->service, msg->after), bytes = 0;
    reply->keys = infos;
    for (; at < keys->count && reply->n_keys < PAGE_KEYS && bytes < PAGE_BYTES; at++) {
        const struct access_key *key = &keys->list[at];
        if (!key_requests_manages(op, admin, key) ||
            !key_requests_is_inside(key->record->directory, top)) {
            continue;
        }
        err = key_secret_open(op, key->record, NULL);
        if (err == GFS_ERR_NO_MEMORY) {
            return err;
        }
        Gfs__AccessKey *info = infos[reply->n_keys++];
        key_requests_describe(op, key, info);
        info->usable = err == GFS_OK;
        bytes += gfs__access_key_record__get_packed_size(key->record);
    }
    op->detail[0] = '\0';
    reply->more = at < keys->count;
    return GFS_OK;
}

const struct request_type request_access_keys = {.flags = REQUEST_STATUS, .apply = apply_list};
const struct request_type request_access_key_list = {.flags = REQUEST_STATUS, .apply = apply_list};

/* ---- ARCHIVE_KEYS ---- */

static enum gfs_err apply_archive(struct op *op, struct request *request)
{
    if (key_requests_is_unproven(op)) {
        return op_refuse(op, GFS_ERR_ACCESS, "backing up access keys needs a credential");
    }
    enum gfs_err err = request_is_privileged(request) || request->peer_dir != 0
                           ? apply_list(op, request)
                           : GFS_ERR_ACCESS;
    const Gfs__AccessKeysReply *reply = op->reply;
    for (size_t i = 0; err == GFS_OK && op->err == GFS_OK && i < reply->n_keys; i++) {
        Gfs__AccessKey *info = reply->keys[i];
        struct key_secrets secrets = {0};
        if (info->usable) {
            const struct access_key *key = key_table_find(op->service, info->access_key);
            err = key_secret_open(op, key->record, &secrets);
            info->secret_key = op_copy_text(op, secrets.secret_key);
            info->is_restricted = key_accounts_restrict(op->service, key->record);
            /* That standby gets no joins, and an ACL may exclude a group. */
            if (request->peer_dir != 0 && request->peer_dir != NS_ROOT_INODE &&
                !info->is_restricted) {
                const struct auth_ids ids = key_accounts_identify(op->service, key->record).ids;
                info->gids = (uint32_t *)op_copy(op, ids.gids, sizeof(ids.gids)).data;
                info->n_gids = info->gids != NULL ? ids.gid_count : 0;
            }
        }
        explicit_bzero(&secrets, sizeof(secrets));
    }
    return err;
}

const struct request_type request_archive_keys = {.flags = REQUEST_STATUS, .apply = apply_archive};
