/* Object keys through the master's requests: stored names, implied directories and conditions. */
#include "key_calls.h"

#include "trash.pb-c.h"

static void repeat(char *ret_text, const char *word, size_t count)
{
    ret_text[0] = '\0';
    for (size_t i = 0; i < count; i++) {
        ret_text = stpcpy(ret_text, word);
    }
}

/* The keys of one reply, each followed by a space. Valid until the next call. */
static const char *listed(uint64_t base, const char *prefix)
{
    static char text[8192];
    Gfs__ListObjectsRequest msg = GFS__LIST_OBJECTS_REQUEST__INIT;
    struct rig_answer answer;
    msg.base_inode = base;
    msg.prefix = rig_bytes(prefix);
    OK(rig_call(GFS_MSG_LIST_OBJECTS, &msg, &answer));
    const Gfs__ListObjectsReply *reply = (const Gfs__ListObjectsReply *)answer.msg;
    size_t bytes = 0;
    for (size_t i = 0; i < reply->n_entries; i++) {
        const ProtobufCBinaryData *key = &reply->entries[i]->key;
        assert_true(bytes + key->len + 1 < sizeof(text));
        memcpy(text + bytes, key->data, key->len);
        bytes += key->len;
        text[bytes++] = ' ';
    }
    text[bytes] = '\0';
    rig_free_msg(&answer);
    return text;
}

static void change_mode(const char *path, uint32_t mode, uint32_t owner)
{
    Gfs__SetattrRequest msg = GFS__SETATTR_REQUEST__INIT;
    msg.path = rig_bytes(path);
    msg.set_mode = msg.set_uid = msg.set_gid = true;
    msg.mode = mode;
    msg.uid = msg.gid = owner;
    OK(rig_do(GFS_MSG_SETATTR, &msg));
}

static void stored_names_are_as_documented(void **state)
{
    static const char *const NAMES[][2] = {
        {"x/y", "/b/x/y"},
        {"x/", "/b/x/.s3f-"},
        {"x", "/b/.s3f-x"},
        {"/../.", "/b/.s3d-/.s3d-../.s3f-."},
        {".s3f-x", "/b/.s3f-.s3f-x"},
        {".s3/.s3", "/b/.s3d-.s3/.s3"},
        {".s3cfg", "/b/.s3cfg"},
    };
    make_bucket();
    for (size_t i = 0; i < sizeof(NAMES) / sizeof(NAMES[0]); i++) {
        uint64_t inode = put(NAMES[i][0]);
        assert_int_equal(stored(NAMES[i][1]).inode, inode);
    }
    char key[400];
    char path[400];
    repeat(key, "\u20ac", 100);
    snprintf(path, sizeof(path), "/b/.s3p-%.249s/.s3f-%.51s", key, key);
    uint64_t inode = put(key);
    assert_int_equal(stored(path).inode, inode);
}

static void the_longest_keys_work_whatever_they_contain(void **state)
{
    static const char *const WORDS[] = {"/", "./", "a", "a/"};
    char key[GFS_OBJECT_KEY_MAX_BYTES + 2];
    make_bucket();
    for (size_t i = 0; i < sizeof(WORDS) / sizeof(WORDS[0]); i++) {
        repeat(key, WORDS[i], GFS_OBJECT_KEY_MAX_BYTES / strlen(WORDS[i]));
        uint64_t inode = put(key);
        if (i == 0) {
            rig_restart();
        }
        assert_int_equal(object(key), inode);
        assert_memory_equal(listed(bucket, key), key, GFS_OBJECT_KEY_MAX_BYTES);
        OK(remove_key(key));
        assert_int_equal(stored("/b").entry_count, 0);
    }
    repeat(key, "a", GFS_OBJECT_KEY_MAX_BYTES + 1);
    assert_int_equal(remove_key(key), GFS_ERR_NAME_TOO_LONG);
    bucket = 0;
    assert_int_equal(remove_key("/b"), GFS_ERR_INVAL);
}

static void a_file_moves_aside_for_a_directory(void **state)
{
    make_bucket();
    uint64_t file = put("a");
    assert_int_equal(object("a/b"), 0);
    uint64_t below = put("a/b");
    rig_restart();
    assert_true(object("a") == file && stored("/b/.s3f-a").inode == file);
    assert_int_equal(stored("/b/a/b").inode, below);
    OK(rename_key("a/b", "c", NULL));
    OK(rename_key("c", "c/d", NULL));
    assert_string_equal(listed(bucket, ""), "a c/d ");
    assert_int_equal(stored("/b").entry_count, 2);
}

static void the_plain_file_is_the_object_and_both_forms_go_together(void **state)
{
    make_bucket();
    for (int replaces = 0; replaces < 2; replaces++) {
        make_file("/b/.s3f-a");
        uint64_t plain = make_file("/b/a");
        assert_int_equal(object("a"), plain);
        assert_string_equal(listed(bucket, ""), "a ");
        if (replaces) {
            put("a");
        } else {
            OK(remove_key("a"));
        }
        assert_int_equal(stored("/b").entry_count, replaces);
    }
}

static void links_are_no_objects_and_block_no_key(void **state)
{
    make_bucket();
    make_dir("/outside");
    make_file("/outside/f");
    OK(make_symlink("/b/l", "/outside"));
    assert_true(object("l") == 0 && object("l/f") == 0 && object("../outside/f") == 0);
    assert_int_equal(remove_key("l"), GFS_ERR_NOT_FOUND);
    uint64_t file = put("l");
    uint64_t below = put("l/g");
    assert_int_equal(stored("/b/l").format, S_IFLNK);
    assert_int_equal(stored("/outside").entry_count, 1);
    OK(delete ("/b/l"));
    assert_true(object("l") == file && object("l/g") == below);

    Gfs__PublishRequest blocked = prepare_put("/x");
    OK(make_symlink("/b/.s3d-", "/outside"));
    assert_int_equal(rig_do(GFS_MSG_PUBLISH, &blocked), GFS_ERR_INVAL);
    assert_int_equal(object("/f"), 0);
    make_dir("/b/" GFS_OBJECT_PRIVATE_DIR);
    make_file("/b/" GFS_OBJECT_PRIVATE_DIR "/f");
    assert_string_equal(listed(bucket, ""), "l l/g ");
}

static void conditions_are_about_the_object(void **state)
{
    Gfs__Condition condition = GFS__CONDITION__INIT;
    make_bucket();
    put("a/b");
    Gfs__PublishRequest first = prepare_put("a");
    Gfs__PublishRequest second = prepare_put("a");
    first.replace = second.replace = false;
    OK(rig_do(GFS_MSG_PUBLISH, &first));
    OK(remove_key("a/b"));
    assert_int_equal(rig_do(GFS_MSG_PUBLISH, &second), GFS_ERR_EXISTS);
    second.replace = true;
    second.condition = &condition;
    condition.inode = second.inode;
    assert_int_equal(rig_do(GFS_MSG_PUBLISH, &second), GFS_ERR_PRECONDITION);
    condition.inode = first.inode;
    OK(rig_do(GFS_MSG_PUBLISH, &second));
    put("c");
    assert_int_equal(rename_key("c", "a", &condition), GFS_ERR_PRECONDITION);
    assert_int_equal(rename_key("c", "d/e", &condition), GFS_ERR_PRECONDITION);
    condition.inode = second.inode;
    OK(rename_key("c", "a", &condition));
    assert_int_equal(stored("/b").entry_count, 1);
}

static void only_unchanged_implied_directories_are_pruned(void **state)
{
    Gfs__SnapshotRequest snapshot = GFS__SNAPSHOT_REQUEST__INIT;
    make_bucket();
    make_dir("/b/made");
    change_mode("/b", 03770, 7);
    put("made/x/y");
    put("a/b/c/d");
    put("kept/x/y");
    change_mode("/b/kept", 0700, 7);
    Gfs__Attr implied = stored("/b/a/b/c");
    assert_true(implied.mode == 03770 && implied.uid == 7 && implied.gid == 7);
    snapshot.from = rig_bytes("/b");
    snapshot.to = rig_bytes("/copy");
    OK(rig_do(GFS_MSG_SNAPSHOT, &snapshot));
    rig_restart();
    bucket = stored("/copy").inode;
    OK(remove_key("made/x/y"));
    OK(remove_key("a/b/c/d"));
    OK(remove_key("kept/x/y"));
    assert_int_equal(stored("/copy").entry_count, 2);
    assert_int_equal(stored("/copy/made").entry_count + stored("/copy/kept").entry_count, 0);
    bucket = stored("/b/a").inode;
    OK(remove_key("b/c/d"));
    assert_int_equal(stored("/b/a").inode, bucket);
}

static void undelete_brings_pruned_directories_back(void **state)
{
    Gfs__UndeleteRequest msg = GFS__UNDELETE_REQUEST__INIT;
    make_bucket();
    change_mode("/b", 02770, 7);
    uint64_t inode = put("a/b/c");
    OK(remove_key("a/b/c"));
    rig_restart();
    msg.path = rig_bytes("/b/a/b/c");
    OK(rig_do(GFS_MSG_UNDELETE, &msg));
    assert_int_equal(object("a/b/c"), inode);
    assert_true(stored("/b/a").mode == 02770 && stored("/b/a/b").uid == 7);
    OK(remove_key("a/b/c"));
    assert_int_equal(stored("/b").entry_count, 0);
}

static void a_failed_change_leaves_no_directories(void **state)
{
    Gfs__LinkRequest link = GFS__LINK_REQUEST__INIT;
    make_bucket();
    link.from_base = link.to_base = bucket; /* a directory gets no second name */
    link.to = rig_bytes("x/y/z");
    link.follow = KEY;
    assert_int_equal(rig_do(GFS_MSG_LINK, &link), GFS_ERR_PERM);
    rig_restart();
    assert_int_equal(stored("/b").entry_count, 0);
    link.from_base = put("f");
    OK(rig_do(GFS_MSG_LINK, &link));
    assert_int_equal(object("x/y/z"), link.from_base);
}

#define ROUNDS 40U

/* The snapshot needs many slices before it comes to the keys that change. */
static int setup_with_filler(void **state)
{
    char path[32];
    struct inode *inode = NULL;
    rig_open();
    rig.backend.commit = rig_commit_unsynced;
    OK(fixture_mkdir(&rig.fx, "/b/filler", true));
    for (unsigned i = 0; i < 15000; i++) {
        snprintf(path, sizeof(path), "/b/filler/%u", i);
        OK(fixture_create(&rig.fx, path, true, false, &inode));
    }
    fixture_save(&rig.fx);
    rig_start();
    bucket = stored("/b").inode;
    return 0;
}

/* Whenever the snapshot begins, it is one of the states between two changes. */
static void a_running_snapshot_sees_neither_moves_nor_pruning(void **state)
{
    static char states[2 * ROUNDS + 1][2048];
    uint32_t entries[2 * ROUNDS + 1];
    char key[32];
    for (unsigned i = 0; i < 2 * ROUNDS; i++) {
        snprintf(key, sizeof(key), i % 2 ? "z%u/a/b" : "z%u", i);
        put(key);
    }
    Gfs__SnapshotRequest msg = GFS__SNAPSHOT_REQUEST__INIT;
    struct rig_answer answer;
    msg.from = rig_bytes("/b");
    msg.to = rig_bytes("/copy");
    rig_begin(rig.other, GFS_MSG_SNAPSHOT, &msg, &answer);
    for (unsigned i = 0; i <= 2 * ROUNDS; i++) {
        snprintf(states[i], sizeof(states[i]), "%.2047s", listed(bucket, "z"));
        entries[i] = stored("/b").entry_count;
        snprintf(key, sizeof(key), "z%u/a/b", i);
        if (i % 2) {
            OK(remove_key(key));
        } else if (i < 2 * ROUNDS) {
            put(key);
        }
    }
    OK(rig_end(&answer));
    rig_free_msg(&answer);
    const char *copied = listed(stored("/copy").inode, "z");
    unsigned same = 0;
    while (same < 2 * ROUNDS && strcmp(states[same], copied) != 0) {
        same++;
    }
    assert_string_equal(states[same], copied);
    assert_int_equal(stored("/copy").entry_count, entries[same]);
}

/* The file is freed in slices, and the chunks that are gone would be read as holes. */
static void a_file_in_a_deleted_tree_shows_no_chunks(void **state)
{
    make_bucket();
    Gfs__ChunksRequest chunks = GFS__CHUNKS_REQUEST__INIT;
    Gfs__RemoveRequest removal = GFS__REMOVE_REQUEST__INIT;
    removal.recursive = true;
    removal.path = rig_bytes("/b/kept");
    chunks.inode = put("kept/a/f");
    OK(rig_do(GFS_MSG_REMOVE, &removal));
    OK(rig_do(GFS_MSG_CHUNKS, &chunks));

    removal.now = true;
    removal.path = rig_bytes("/b/deleted");
    chunks.inode = put("deleted/a/f");
    OK(rig_do(GFS_MSG_REMOVE, &removal));
    assert_int_equal(rig_do(GFS_MSG_CHUNKS, &chunks), GFS_ERR_STALE_HANDLE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(stored_names_are_as_documented),
        TEST(the_longest_keys_work_whatever_they_contain),
        TEST(a_file_moves_aside_for_a_directory),
        TEST(the_plain_file_is_the_object_and_both_forms_go_together),
        TEST(links_are_no_objects_and_block_no_key),
        TEST(conditions_are_about_the_object),
        TEST(only_unchanged_implied_directories_are_pruned),
        TEST(undelete_brings_pruned_directories_back),
        TEST(a_failed_change_leaves_no_directories),
        TEST(a_file_in_a_deleted_tree_shows_no_chunks),
        cmocka_unit_test_setup_teardown(a_running_snapshot_sees_neither_moves_nor_pruning,
                                        setup_with_filler, rig_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
