/* LIST_OBJECTS: a page of the keys below a directory. */
#include "master/core/service/core.h"
#include "master/fs/attributes/attributes.h"
#include "master/objects/buckets/buckets.h"
#include "master/objects/keys/keys.h"
#include "object.pb-c.h"

#define PAGE_ENTRIES_MAX \
    1024U /* S3's page of 1,000, and the entry that shows whether more follow */
#define PAGE_STEPS_MAX  16384U
#define PAGE_FULL_BYTES (GFS_MESSAGE_MAX_BYTES / 2) /* of keys and extended attributes */

struct page {
    struct op *op;
    const struct request *request;
    Gfs__ListObjectsReply *reply;
    size_t limit;
    size_t bytes;
};

static void parse(struct request *request)
{
    const Gfs__ListObjectsRequest *msg = request->msg;
    request->stale_ms = msg->shadow_ms;
    request_add_path_at(request, msg->base_inode, (ProtobufCBinaryData){0},
                        GFS__FOLLOW__FOLLOW_NONE, NS_ACCESS_READ, REQUEST_READS);
}

/* A gateway must list the right version id even of a file that its user cannot read. */
static Gfs__Xattr *substitute_xattr(const struct page *page, const struct inode *file,
                                    ProtobufCBinaryData name)
{
    if (!key_requests_is_gateway(page->op) ||
        !objects_text_is(name.data, name.len, OBJECT_RECORD_XATTR)) {
        return NULL;
    }
    uint8_t record[NS_ID_RECORD_BYTES];
    Gfs__Xattr *xattr = op_make_message(page->op, &gfs__xattr__descriptor);
    if (xattr != NULL) {
        xattr->value =
            op_copy(page->op, record, ns_pack_id_record(page->request->ns, file, record));
    }
    return xattr;
}

static bool add_entry(void *arg, struct ns_bytes key, const struct inode *file)
{
    struct page *page = arg;
    const Gfs__ListObjectsRequest *msg = page->request->msg;
    Gfs__ObjectEntry *entry = op_make_message(page->op, &gfs__object_entry__descriptor);
    if (entry == NULL) {
        return false;
    }
    entry->key = op_copy(page->op, key.data, key.len_bytes);
    entry->attr = file != NULL ? op_make_attr(page->op, file) : NULL;
    if (file != NULL && msg->xattr.len > 0 &&
        service_fetch_xattr(page->op, page->request, file, msg->xattr, &entry->xattr) != GFS_OK) {
        entry->xattr = substitute_xattr(page, file, msg->xattr);
    }
    page->bytes += key.len_bytes + (entry->xattr != NULL ? entry->xattr->value.len : 0);
    page->reply->entries[page->reply->n_entries++] = entry;
    return page->reply->n_entries < page->limit && page->bytes < PAGE_FULL_BYTES;
}

static enum gfs_err apply(struct op *op, struct request *request)
{
    const Gfs__ListObjectsRequest *msg = request->msg;
    const struct ns_resolved *at = &request->paths[0].at;
    if (at->err != GFS_OK) {
        return at->err;
    }
    struct page page = {
        .op = op,
        .request = request,
        .reply = op->reply,
        .limit = msg->limit > 0 && msg->limit < PAGE_ENTRIES_MAX ? msg->limit : PAGE_ENTRIES_MAX,
    };
    Gfs__ObjectEntry **entries = op_alloc(op, page.limit, sizeof(Gfs__ObjectEntry *));
    if (entries == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    page.reply->entries = entries;
    page.reply->age_ms = request->age_ms;
    const struct ns_key_query query = {
        .prefix = service_bytes(msg->prefix),
        .delimiter = service_bytes(msg->delimiter),
        .after = service_bytes(msg->after),
        .resume = service_bytes(msg->resume),
        .steps_max = PAGE_STEPS_MAX,
        .each = add_entry,
        .arg = &page,
    };
    struct ns_key_position resume;
    enum gfs_err err = ns_key_list(request->ns, &request->user, at->inode, &query, &resume);
    if (err == GFS_OK && resume.len_bytes > 0) {
        page.reply->resume = op_copy(op, resume.data, resume.len_bytes);
    }
    return err == GFS_OK ? op->err : err;
}

const struct request_type request_list_objects = {
    .flags = REQUEST_READ_ONLY | REQUEST_SHOWS_LENGTHS | REQUEST_LISTS_LENGTHS | REQUEST_LISTS_TREE,
    .parse = parse,
    .apply = apply,
    /* A page also shows what is absent from any number of directories. */
    .depends = read_require_all,
};
