/*
 * Nothing that a user asks for holds the master's loop for long, with many files. Counted is the
 * processor's time of one turn of the loop: how long others wait, whatever else runs on this
 * machine. `make test-stalls` runs it with the 2,000,000 files of the documentation.
 */
#include "many_files.h"
#include "master_calls.h"
#include "master_explain.h"

#include "policy.pb-c.h"
#include "rebuild.pb-c.h"
#include "snapshots.pb-c.h"
#include "trash.pb-c.h"

#define REAPED 20000u /* a few slices of what is removed */

/* ---- what users do -------------------------------------------------------------------------- */

static enum gfs_err set_goal(const char *path, uint32_t goal, uint64_t *ret_changed)
{
    Gfs__SetattrRequest msg = GFS__SETATTR_REQUEST__INIT;
    struct rig_answer answer;
    msg.path = rig_bytes(path);
    msg.set_goal = true;
    msg.goal = goal;
    msg.recursive = true;
    enum gfs_err err = rig_call(GFS_MSG_SETATTR, &msg, &answer);
    *ret_changed = err == GFS_OK ? ((Gfs__SetattrReply *)answer.msg)->changed : 0;
    rig_free_msg(&answer);
    return err;
}

static uint32_t list(const char *path)
{
    Gfs__ReaddirRequest msg = GFS__READDIR_REQUEST__INIT;
    char after[GFS_NAME_MAX_BYTES + 1] = "";
    uint32_t count = 0;
    bool more = true;
    msg.path = rig_bytes(path);
    while (more) {
        struct rig_answer answer;
        msg.after = rig_bytes(after);
        assert_int_equal(rig_call(GFS_MSG_READDIR, &msg, &answer), GFS_OK);
        const Gfs__ReaddirReply *reply = (const void *)answer.msg;
        const ProtobufCBinaryData *name = &reply->entries[reply->n_entries - 1]->name;
        memcpy(after, name->data, name->len);
        after[name->len] = '\0';
        count += (uint32_t)reply->n_entries;
        more = reply->more;
        rig_free_msg(&answer);
    }
    return count;
}

/* ---- a snapshot while files change ---------------------------------------------------------- */

static struct rig_answer snapshot_answer;

static void begin_snapshot(const char *from, const char *to)
{
    Gfs__SnapshotRequest msg = GFS__SNAPSHOT_REQUEST__INIT;
    msg.from = rig_bytes(from);
    msg.to = rig_bytes(to);
    rig_begin(rig.other, GFS_MSG_SNAPSHOT, &msg, &snapshot_answer);
}

static bool snapshot_ends(void)
{
    int pending;
    sem_getvalue(&snapshot_answer.done, &pending);
    return pending > 0;
}

/* The files that the changes are made to: never the same twice. */
static uint32_t changed_file(uint32_t i)
{
    return (uint32_t)((i * 7919ull) % file_count());
}

static void file_path(char *ret_path, const char *top, uint32_t file)
{
    if (file % 2 == 0) {
        sprintf(ret_path, "%s/flat/f%07u", top, file);
    } else {
        sprintf(ret_path, "%s/s%04u/f%07u", top, file / PER_DIR, file);
    }
}

/* The i-th change, to a file of its own: another mode, another name, none, or a new file beside. */
static enum gfs_err change_once(uint32_t i)
{
    char path[64], other[80];
    file_path(path, "/d", changed_file(i));
    sprintf(other, "%s.%u", path, i);
    Gfs__SetattrRequest mode = GFS__SETATTR_REQUEST__INIT;
    Gfs__RenameRequest name = GFS__RENAME_REQUEST__INIT;
    Gfs__CreateRequest file = GFS__CREATE_REQUEST__INIT;
    switch (i % 4) {
    case 0:
        mode.path = rig_bytes(path);
        mode.set_mode = true;
        mode.mode = 0600;
        return rig_do(GFS_MSG_SETATTR, &mode);
    case 1:
        name.from = rig_bytes(path);
        name.to = rig_bytes(other);
        return rig_do(GFS_MSG_RENAME, &name);
    case 2:
        return delete (path);
    default:
        file.path = rig_bytes(other);
        file.chunk_size = GFS_CHUNK_SIZE_MIN_BYTES;
        return rig_do(GFS_MSG_CREATE, &file);
    }
}

static uint32_t mode_of(const char *path)
{
    Gfs__LookupRequest msg = GFS__LOOKUP_REQUEST__INIT;
    struct rig_answer answer;
    msg.path = rig_bytes(path);
    uint32_t mode = 0;
    if (rig_call(GFS_MSG_LOOKUP, &msg, &answer) == GFS_OK) {
        mode = ((Gfs__LookupReply *)answer.msg)->attr->mode;
    }
    rig_free_msg(&answer);
    return mode;
}

/* Does the snapshot show the i-th change? */
static bool shows_change(const char *top, uint32_t i)
{
    char path[64], other[80];
    file_path(path, top, changed_file(i));
    sprintf(other, "%s.%u", path, i);
    uint32_t mode = mode_of(path);
    bool has_other = mode_of(other) != 0;
    switch (i % 4) {
    case 0:
        assert_int_not_equal(mode, 0);
        return mode == 0600;
    case 1:
        assert_true(has_other != (mode != 0));
        return has_other;
    case 2:
        return mode == 0;
    default:
        return has_other;
    }
}

static void test_a_snapshot_of_many_files_shows_one_moment(void **state)
{
    uint32_t done = 0, before = 0;
    begin_snapshot("/d", "/s");
    watch_begin();
    while (!snapshot_ends()) {
        enum gfs_err err = change_once(done);
        assert_true(err == GFS_OK || err == GFS_ERR_BUSY);
        done += err == GFS_OK;
    }
    assert_int_equal(rig_end(&snapshot_answer), GFS_OK);
    rig_free_msg(&snapshot_answer);
    watch_end("snapshot");
    while (before < done && shows_change("/s", before)) {
        before++;
    }
    printf("%u changes meanwhile, %u of them before the snapshot\n", done, before);
    assert_true(done > 0);
    for (uint32_t i = before; i < done; i++) {
        assert_false(shows_change("/s", i));
        assert_true(shows_change("/d", i));
    }
    uint32_t removed = before / 4 + (before % 4 == 3);
    assert_true(list("/s/flat") <= file_count() / 2 + before - removed);
    assert_true(list("/s/flat") + removed >= file_count() / 2);
}

static void test_a_clone_of_a_read_only_snapshot_shows_no_later_change(void **state)
{
    Gfs__SnapshotsChangeRequest create = GFS__SNAPSHOTS_CHANGE_REQUEST__INIT;
    create.path = rig_bytes("/d");
    create.name = rig_bytes("old");
    assert_int_equal(rig_do(GFS_MSG_SNAPSHOTS_CREATE, &create), GFS_OK);
    uint32_t done = 0;
    begin_snapshot("/d/.snapshots/old", "/s");
    watch_begin();
    for (; !snapshot_ends(); done++) {
        assert_int_equal(change_once(done), GFS_OK);
    }
    assert_int_equal(rig_end(&snapshot_answer), GFS_OK);
    rig_free_msg(&snapshot_answer);
    watch_end("clone");
    assert_true(done > 0);
    for (uint32_t i = 0; i < done; i++) {
        assert_false(shows_change("/s", i));
    }
    assert_int_equal(list("/s/flat"), file_count() / 2);
}

/* Returns the files that it has restored. */
static uint64_t roll_back(const char *name, const char *keep)
{
    Gfs__SnapshotsRollbackRequest msg = GFS__SNAPSHOTS_ROLLBACK_REQUEST__INIT;
    uint8_t id[GFS_UUID_BYTES];
    struct rig_answer answer;
    enum gfs_err err;
    uuid_make(id);
    msg.path = rig_bytes("/d");
    msg.name = rig_bytes(name);
    msg.keep = rig_bytes(keep);
    msg.op_id = (ProtobufCBinaryData){sizeof(id), id};
    watch_begin();
    while ((err = rig_call(GFS_MSG_SNAPSHOTS_ROLLBACK, &msg, &answer)) == GFS_ERR_BUSY) {
        rig_free_msg(&answer);
    }
    watch_end("rollback");
    assert_int_equal(err, GFS_OK);
    const Gfs__SnapshotsRollbackReply reply = *(Gfs__SnapshotsRollbackReply *)answer.msg;
    rig_free_msg(&answer);
    assert_int_equal(reply.failed, 0);
    return reply.files;
}

static void test_a_rollback_of_many_files_runs_in_slices(void **state)
{
    Gfs__SnapshotsChangeRequest create = GFS__SNAPSHOTS_CHANGE_REQUEST__INIT;
    create.path = rig_bytes("/d");
    create.name = rig_bytes("old");
    assert_int_equal(rig_do(GFS_MSG_SNAPSHOTS_CREATE, &create), GFS_OK);
    Gfs__RenameRequest rename = GFS__RENAME_REQUEST__INIT;
    rename.from = rig_bytes("/d/flat");
    rename.to = rig_bytes("/outside");
    assert_int_equal(rig_do(GFS_MSG_RENAME, &rename), GFS_OK);
    assert_int_equal(roll_back("old", "first"), file_count() / 2);
    assert_int_equal(roll_back("old", "second"), 0);
    assert_int_equal(list("/d/flat"), file_count() / 2);
}

static void explain_policy(const char *path, uint32_t files)
{
    Gfs__PolicyChange change = GFS__POLICY_CHANGE__INIT, *changes[] = {&change};
    Gfs__PolicySetRequest set = GFS__POLICY_SET_REQUEST__INIT;
    Gfs__PolicyGetRequest msg = GFS__POLICY_GET_REQUEST__INIT;
    struct rig_answer answer;
    change.key = policy_number(POLICY_GOAL);
    change.value = GFS_GOAL_MAX;
    set.path = msg.path = rig_bytes(path);
    set.changes = changes;
    set.n_changes = 1;
    set.force = msg.count = true;
    assert_int_equal(rig_do(GFS_MSG_POLICY_SET, &set), GFS_OK);
    assert_int_equal(rig_call(GFS_MSG_POLICY_GET, &msg, &answer), GFS_OK);
    const Gfs__PolicyGetReply *reply = (const Gfs__PolicyGetReply *)answer.msg;
    assert_true(reply->counted);
    assert_int_equal(reply->other_goal, files);
    assert_true(reply->used_files >= files);
    rig_free_msg(&answer);
}

static bool is_reaped;

static void look_for_trash(void)
{
    struct ns_counters counters;
    ns_counters(rig.fx.ns, &counters);
    is_reaped = counters.files < file_count() - REAPED;
}

static void test_nothing_holds_the_loop(void **state)
{
    uint64_t changed;
    watch_begin();
    assert_int_equal(set_goal("/d", 2, &changed), GFS_OK);
    assert_true(changed > file_count());
    watch_end("setgoal -R");

    watch_begin();
    assert_int_equal(list("/d/flat"), file_count() / 2);
    watch_end("ls");

    watch_begin();
    explain_policy("/d/flat", file_count() / 2);
    watch_end("policy explain");

    watch_begin();
    Gfs__StatfsRequest statfs = GFS__STATFS_REQUEST__INIT;
    assert_int_equal(rig_do(GFS_MSG_STATFS, &statfs), GFS_OK);
    watch_end("df");

    watch_begin();
    assert_int_equal(delete ("/d"), GFS_OK);
    WATCH_UNTIL(look_for_trash, is_reaped, "the removed files are still there\n");
    watch_end("rm -R");
}

/* ---- what operators ask --------------------------------------------------------------------- */

/* Returns how many parts it has. */
static uint32_t back_up(void)
{
    Gfs__BackupRequest msg = GFS__BACKUP_REQUEST__INIT;
    for (bool last = false; !last; msg.part++) {
        struct rig_answer answer;
        assert_int_equal(rig_call(GFS_MSG_BACKUP, &msg, &answer), GFS_OK);
        const Gfs__BackupReply *reply = (const void *)answer.msg;
        msg.id = reply->id;
        last = reply->last;
        rig_free_msg(&answer);
    }
    return msg.part;
}

static void test_no_look_at_all_files_holds_the_loop(void **state)
{
    watch_begin();
    assert_int_equal(check_all(), file_count());
    watch_end("fsck");

    watch_begin();
    what_if();
    watch_end("whatif");

    watch_begin();
    why("/d");
    why("/d/flat");
    why("/d/flat/f0000000");
    why("127.0.0.1:1001");
    watch_end("why");

    watch_begin();
    assert_true(back_up() > 1);
    watch_end("backup");
}

/* ---- the trash and the past ----------------------------------------------------------------- */

#define KEEP_S 3600

static int64_t before_ms; /* all files were there then */

static void keep_the_past(void)
{
    before_ms = service_wall_ms() - 1000;
    rig.options.trash_s = KEEP_S;
    assert_int_equal(ns_history_keep(rig.fx.ns, true, before_ms, &rig.fx.changes), GFS_OK);
    changes_clear(&rig.fx.changes);
}

/* By itself, so that it is an entry of the trash. */
static void remove_one_of_flat(uint32_t i)
{
    const struct ns_bin bin = {.by = "ann"};
    char path[64];
    file_path(path, "/d", 2 * i);
    assert_int_equal(ns_remove(rig.fx.ns, RESOLVED(rig.fx.ns, path, strlen(path)), false, false,
                               &bin, service_wall_ms(), &rig.fx.changes),
                     GFS_OK);
    changes_clear(&rig.fx.changes);
}

/* Of the names that are there still, or of those that are gone. */
static uint32_t list_before(const char *path, bool past)
{
    Gfs__ReaddirRequest msg = GFS__READDIR_REQUEST__INIT;
    uint8_t after[GFS_NAME_MAX_BYTES];
    uint32_t count = 0;
    msg.path = rig_bytes(path);
    msg.at_ms = before_ms;
    msg.past = past;
    msg.after.data = after;
    for (bool more = true; more;) {
        struct rig_answer answer;
        assert_int_equal(rig_call(GFS_MSG_READDIR, &msg, &answer), GFS_OK);
        const Gfs__ReaddirReply *reply = (const void *)answer.msg;
        msg.after.len = reply->after.len;
        if (reply->after.len > 0) {
            memcpy(after, reply->after.data, reply->after.len);
        }
        msg.seq = reply->seq;
        msg.ref = reply->ref;
        count += (uint32_t)reply->n_entries;
        more = reply->more;
        rig_free_msg(&answer);
    }
    return count;
}

static uint32_t list_trash(const char *path)
{
    Gfs__TrashRequest msg = GFS__TRASH_REQUEST__INIT;
    uint32_t count = 0;
    msg.path = rig_bytes(path);
    for (bool more = true; more;) {
        struct rig_answer answer;
        assert_int_equal(rig_call(GFS_MSG_TRASH, &msg, &answer), GFS_OK);
        const Gfs__TrashReply *reply = (const void *)answer.msg;
        msg.seq = reply->seq;
        msg.ref = reply->ref;
        count += (uint32_t)reply->n_entries;
        more = reply->more;
        rig_free_msg(&answer);
    }
    return count;
}

static void undelete(const char *path)
{
    Gfs__UndeleteRequest msg = GFS__UNDELETE_REQUEST__INIT;
    msg.path = rig_bytes(path);
    msg.recursive = true;
    assert_int_equal(rig_do(GFS_MSG_UNDELETE, &msg), GFS_OK);
}

/* Returns how many files it gave back. */
static uint64_t purge(const char *path)
{
    Gfs__PurgeRequest msg = GFS__PURGE_REQUEST__INIT;
    struct rig_answer answer;
    msg.path = rig_bytes(path);
    assert_int_equal(rig_call(GFS_MSG_PURGE, &msg, &answer), GFS_OK);
    uint64_t files = ((const Gfs__PurgeReply *)answer.msg)->files;
    rig_free_msg(&answer);
    return files;
}

static uint64_t files_left;

static void count_files(void)
{
    struct ns_counters counters;
    ns_counters(rig.fx.ns, &counters);
    files_left = counters.files;
}

static void test_nothing_about_the_trash_holds_the_loop(void **state)
{
    uint32_t flat = file_count() / 2, singly = flat / 2;
    rig_on_loop(keep_the_past);

    watch_begin();
    assert_int_equal(delete ("/d"), GFS_OK);
    undelete("/d");
    watch_end("rm -r into the trash, undelete -r");

    fill_on_loop(singly, remove_one_of_flat);
    watch_begin();
    assert_int_equal(list_before("/d/flat", false), flat - singly);
    assert_int_equal(list_before("/d/flat", true), singly);
    assert_int_equal(list_before("/d/s0000", true), 0);
    watch_end("ls --at");

    watch_begin();
    assert_int_equal(list_trash("/"), singly);
    assert_int_equal(list_trash("/d/s0000"), 0);
    watch_end("trash ls");

    watch_begin();
    assert_int_equal(purge("/d/flat"), singly);
    watch_end("trash purge of many entries");

    assert_int_equal(delete ("/d"), GFS_OK);
    watch_begin();
    assert_int_equal(purge("/"), file_count() - singly);
    WATCH_UNTIL(count_files, files_left + REAPED <= file_count() - singly, "%llu files left\n",
                (unsigned long long)files_left);
    watch_end("trash purge of a tree");
}

/* The trash then holds more than the limit, in single files and in one large tree. */
static void lower_the_memory_limit(void)
{
    ns_set_memory_limits(rig.fx.ns, ns_limit_use(rig.fx.ns, LIMIT_METADATA_MEMORY).used / 2, 0);
}

static void test_the_trash_yields_without_holding_the_loop(void **state)
{
    rig_on_loop(keep_the_past);
    fill_on_loop(file_count() / 8, remove_one_of_flat);
    assert_int_equal(delete ("/d"), GFS_OK);
    watch_begin();
    rig_on_loop(lower_the_memory_limit);
    WATCH_UNTIL(count_files, files_left < file_count() / 8 * 5, "%llu files left\n",
                (unsigned long long)files_left);
    watch_end("the trash yields to metadata_memory");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_nothing_holds_the_loop, setup, watch_teardown),
        cmocka_unit_test_setup_teardown(test_a_snapshot_of_many_files_shows_one_moment, setup,
                                        watch_teardown),
        cmocka_unit_test_setup_teardown(test_a_clone_of_a_read_only_snapshot_shows_no_later_change,
                                        setup, watch_teardown),
        cmocka_unit_test_setup_teardown(test_a_rollback_of_many_files_runs_in_slices, setup,
                                        watch_teardown),
        cmocka_unit_test_setup_teardown(test_no_look_at_all_files_holds_the_loop, setup_saved,
                                        watch_teardown),
        cmocka_unit_test_setup_teardown(test_nothing_about_the_trash_holds_the_loop, setup,
                                        watch_teardown),
        cmocka_unit_test_setup_teardown(test_the_trash_yields_without_holding_the_loop, setup,
                                        watch_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
