#include "listed_meta.h"

#include <ctype.h>
#include <string.h>

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789-_."

/* The master has left the record out unless the role in which the request lists can read it. */
static bool may(struct request *request, enum iam_action action, const struct listed_file *file,
                const struct object_meta *meta)
{
    const struct access_object object = {.attr = file->attr, .tags = &meta->tags};
    const struct access_query query = {.action = action,
                                       .bucket = request->bucket,
                                       .key = file->key,
                                       .version = file->version,
                                       .object = &object};
    uint32_t roles = access_decide(request, &query).roles;
    bool is_callers = request->call.caller->uid == request->principal.caller.uid;
    return (roles & ACCESS_AS_OWNER) != 0 || (roles != 0 && is_callers);
}

/* Names are elements, and clients look them up as in X-Amz-Meta-Name. */
static void write_headers(struct request *request, FILE *out, const struct fields *headers)
{
    xml_open(out, "UserMetadata");
    for (size_t i = 0; i < headers->count; i++) {
        char *name = request_printf(request, "%s", headers->items[i].name);
        if (!isalpha((unsigned char)name[0]) || name[strspn(name, NAME_CHARACTERS)] != '\0') {
            continue;
        }
        object_meta_capitalize(name);
        xml_text(out, name, headers->items[i].value);
    }
    xml_close(out, "UserMetadata");
}

static void write_tags(FILE *out, const struct fields *tags)
{
    xml_open(out, "UserTags");
    for (size_t i = 0; i < tags->count; i++) {
        fputs(i > 0 ? "&amp;" : "", out);
        text_write_url(out, tags->items[i].name, "");
        fputc('=', out);
        text_write_url(out, tags->items[i].value, "");
    }
    xml_close(out, "UserTags");
}

bool listed_meta_read(struct request *request, const struct listed_file *file,
                      struct object_meta *ret_meta)
{
    object_record_unpack(&request->arena, file->attr, file->record, file->record_bytes, ret_meta,
                         NULL);
    return !ret_meta->sse.by_customer && may(request, IAM_GET_OBJECT, file, ret_meta);
}

void listed_meta_write(struct request *request, FILE *out, const struct listed_file *file)
{
    const char *wanted = request_query(request, "metadata");
    if (wanted == NULL || strcmp(wanted, "true") != 0) {
        return;
    }
    struct object_meta meta;
    if (listed_meta_read(request, file, &meta)) {
        write_headers(request, out, &meta.headers);
    }
    if (meta.tags.count > 0 && may(request, IAM_GET_OBJECT_TAGGING, file, &meta)) {
        write_tags(out, &meta.tags);
    }
}
