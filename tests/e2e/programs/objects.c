/* Uses gfs_object.h as a gateway would. Run by test_libgfs_objects.py: objects MASTERS SCENE. */
#include <gfs_object.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define CHECK(condition) check(condition, __LINE__, #condition)
#define OK(call)         CHECK((call) == GFS_OK)
#define XATTR            "user.record"
#define MANY             1100U /* more than one reply has */

static struct gfs *fs;
static uint64_t bucket;
static const struct gfs_call keyed = {.struct_size = sizeof(keyed), .flags = GFS_CALL_OBJECT_KEY};
static char data[GFS_OBJECT_SMALL_BYTES + 1];

static void check(bool holds, int line, const char *text)
{
    if (!holds) {
        fprintf(stderr, "line %d: %s: %s\n", line, text, gfs_last_error());
        _Exit(1);
    }
}

/* The object's attribute is its key. */
static void put(const char *key, size_t len_bytes)
{
    const struct gfs_xattr xattr = {sizeof(xattr), XATTR, key, strlen(key)};
    const struct gfs_publish_options options = {.struct_size = sizeof(options),
                                                .xattrs = &xattr,
                                                .xattr_count = 1};
    struct gfs_file *file = NULL;
    OK(gfs_open_at(fs, bucket, key, GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC, NULL, &file,
                   NULL, &keyed));
    OK(gfs_write(file, data, len_bytes));
    OK(gfs_publish(file, &options, NULL, NULL));
}

static struct gfs_file *open_object(const char *key, uint32_t flags, size_t len_bytes)
{
    struct gfs_xattr_fetch fetch = {.struct_size = sizeof(fetch), .name = XATTR};
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    struct gfs_call call = keyed;
    struct gfs_file *file = NULL;
    call.flags |= flags;
    call.fetch = &fetch;
    OK(gfs_open_at(fs, bucket, key, GFS_OPEN_READ, NULL, &file, &attr, &call));
    CHECK(attr.size_bytes == len_bytes);
    CHECK(fetch.len_bytes == strlen(key) && strcmp(fetch.value, key) == 0);
    gfs_free(fetch.value);
    return file;
}

static void read_and_close(struct gfs_file *file, size_t len_bytes)
{
    static char got[sizeof(data)];
    size_t got_bytes = 0;
    OK(gfs_pread(file, 0, got, len_bytes, &got_bytes));
    CHECK(got_bytes == len_bytes && memcmp(got, data, len_bytes) == 0);
    OK(gfs_close(file));
}

static void only_a_large_object_needs_a_session(void)
{
    put("small/..", GFS_OBJECT_SMALL_BYTES);
    put("large", sizeof(data));
    read_and_close(open_object("small/..", 0, GFS_OBJECT_SMALL_BYTES), GFS_OBJECT_SMALL_BYTES);
    read_and_close(open_object("large", GFS_CALL_NO_SESSION, sizeof(data)), sizeof(data));
    CHECK(gfs_session_id(fs) == 0);
    struct gfs_file *file = open_object("large", 0, sizeof(data));
    OK(gfs_remove_at(fs, bucket, "large", GFS_REMOVE_NOW, &keyed));
    read_and_close(file, sizeof(data));
    OK(gfs_remove_at(fs, bucket, "small/..", 0, &keyed));
}

static void a_private_file_is_synced_when_it_is_closed(void)
{
    struct gfs_call call = keyed;
    struct gfs_file *file = NULL;
    call.flags |= GFS_CALL_NO_SESSION;
    for (size_t len_bytes = 20; len_bytes > 0; len_bytes -= 10) {
        OK(gfs_open_at(fs, bucket, "p/q", GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_TRUNCATE,
                       NULL, &file, NULL, &call));
        OK(gfs_write(file, data, len_bytes));
        OK(gfs_close(file));
        OK(gfs_setxattr_at(fs, bucket, "p/q", XATTR, "p/q", 3, 0, &keyed));
        read_and_close(open_object("p/q", 0, len_bytes), len_bytes);
    }
    CHECK(gfs_session_id(fs) == 0);
    OK(gfs_remove_at(fs, bucket, "p/q", 0, &keyed));
}

static enum gfs_err publish_empty(const char *key, const char *removed, const char *base_value)
{
    const struct gfs_xattr xattr = {sizeof(xattr), XATTR, base_value, strlen(base_value)};
    const struct gfs_publish_options options = {.struct_size = sizeof(options),
                                                .removed_base = bucket,
                                                .removed_path = removed};
    struct gfs_call call = keyed;
    struct gfs_file *file = NULL;
    call.if_base_xattr = &xattr;
    OK(gfs_open_at(fs, bucket, key, GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC, NULL, &file,
                   NULL, &keyed));
    return gfs_publish(file, &options, NULL, &call);
}

static void a_publish_removes_a_directory_or_changes_nothing(void)
{
    put("parts/1", 0);
    OK(gfs_setxattr_at(fs, bucket, "", XATTR, "on", 2, 0, NULL));
    CHECK(publish_empty("o/bject", "parts", "") == GFS_ERR_PRECONDITION);
    CHECK(publish_empty("o/bject", "parts", "no") == GFS_ERR_PRECONDITION);
    CHECK(publish_empty("o/bject", "missing", "on") == GFS_ERR_NOT_FOUND);
    CHECK(publish_empty("o/bject", "parts/1", "on") == GFS_ERR_INVAL);
    CHECK(publish_empty("parts/new/inside", "parts", "on") == GFS_ERR_INVAL);
    CHECK(gfs_stat_at(fs, bucket, "o", NULL, NULL) == GFS_ERR_NOT_FOUND);
    OK(publish_empty("o/bject", "parts", "on"));
    CHECK(gfs_stat_at(fs, bucket, "parts", NULL, NULL) == GFS_ERR_NOT_FOUND);
    OK(gfs_remove_at(fs, bucket, "o/bject", 0, &keyed));
}

static void a_condition_on_the_base_keeps_that_of_the_open(void)
{
    const struct gfs_xattr xattr = {sizeof(xattr), "user.absent", "", 0};
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    struct gfs_call opening = keyed, publishing = keyed;
    struct gfs_file *file = NULL;
    put("raced", 0);
    OK(gfs_stat_at(fs, bucket, "raced", &attr, &keyed));
    opening.if_inode = attr.inode;
    publishing.if_base_xattr = &xattr;
    OK(gfs_open_at(fs, bucket, "raced", GFS_OPEN_WRITE | GFS_OPEN_CREATE | GFS_OPEN_ATOMIC, NULL,
                   &file, NULL, &opening));
    put("raced", 0);
    CHECK(gfs_publish(file, NULL, NULL, &publishing) == GFS_ERR_PRECONDITION);
    OK(gfs_remove_at(fs, bucket, "raced", 0, &keyed));
}

struct seen {
    uint32_t files, prefixes, xattrs;
    char last[32];
};

static void see(void *arg, const struct gfs_object_entry *entry)
{
    struct seen *seen = arg;
    CHECK(strcmp(entry->key, seen->last) > 0);
    CHECK(entry->xattr == NULL || (entry->xattr_bytes == strlen(entry->key) &&
                                   memcmp(entry->xattr, entry->key, entry->xattr_bytes) == 0));
    snprintf(seen->last, sizeof(seen->last), "%s", entry->key);
    seen->files += entry->attr != NULL;
    seen->prefixes += entry->attr == NULL;
    seen->xattrs += entry->xattr != NULL;
}

static struct seen list(const char *delimiter, uint32_t limit, bool more)
{
    const struct gfs_object_query query = {.struct_size = sizeof(query),
                                           .delimiter = delimiter,
                                           .limit = limit,
                                           .xattr = XATTR};
    struct seen seen = {0};
    bool has_more = !more;
    OK(gfs_list_objects(fs, bucket, &query, see, &seen, &has_more, NULL));
    CHECK(has_more == more);
    return seen;
}

static void made(void *arg, enum gfs_err err)
{
    CHECK(arg == NULL && err == GFS_OK);
}

static void a_listing_takes_several_requests(const char *masters)
{
    char key[32];
    struct gfs *maker = NULL;
    struct gfs_call call = keyed;
    call.done = made;
    for (uint32_t i = 0; i < MANY; i++) {
        if (i % (MANY / 2) == 0) {
            gfs_disconnect(maker); /* waits for its calls */
            OK(gfs_connect(masters, &(struct gfs_options){.timeout_ms = 120000}, &maker));
        }
        snprintf(key, sizeof(key), "d/%u", i);
        OK(gfs_mknod_at(maker, bucket, key, S_IFREG | 0644, 0, NULL, &call));
    }
    gfs_disconnect(maker);
    put("d", 0);
    CHECK(list(NULL, 0, true).files == 1000);
    CHECK(list(NULL, MANY, true).files == MANY);
    CHECK(list(NULL, MANY + 1, false).xattrs == 1);
    CHECK(list("/", 2, false).prefixes == 1);

    struct gfs_xattr_fetch fetch = {.struct_size = sizeof(fetch), .name = XATTR, .value = key};
    call = keyed;
    call.fetch = &fetch;
    OK(gfs_stat_at(fs, bucket, "d/0", NULL, &call));
    CHECK(fetch.value == NULL);
    CHECK(gfs_remove_at(fs, bucket, "d/0", 0, &call) == GFS_ERR_INVAL);
    CHECK(gfs_mkdir_at(fs, bucket, "e", 0755, 0, NULL, &keyed) == GFS_ERR_INVAL);
}

int main(int argc, char **argv)
{
    struct gfs_inode_attr attr = {.struct_size = sizeof(attr)};
    CHECK(argc == 3);
    for (size_t i = 0; i < sizeof(data); i++) {
        data[i] = (char)(i % 251);
    }
    OK(gfs_connect(argv[1], &(struct gfs_options){.timeout_ms = 120000}, &fs));
    OK(gfs_mkdir_at(fs, 0, "/bucket", 0755, GFS_MKDIR_PARENTS, &attr, NULL));
    bucket = attr.inode;
    if (strcmp(argv[2], "put") == 0) {
        put("a/b", 4096);
    } else if (strcmp(argv[2], "get") == 0) {
        read_and_close(open_object("a/b", 0, 4096), 4096);
        OK(gfs_remove_at(fs, bucket, "a/b", 0, &keyed));
    } else {
        a_private_file_is_synced_when_it_is_closed();
        only_a_large_object_needs_a_session();
        a_publish_removes_a_directory_or_changes_nothing();
        a_condition_on_the_base_keeps_that_of_the_open();
        a_listing_takes_several_requests(argv[1]);
    }
    gfs_disconnect(fs);
    return 0;
}
