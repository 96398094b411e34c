/* The database of a running master is copied over a connection that breaks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/base.h"
#include "common/kv/kv.h"
#include "common/loop/loop.h"
#include "common/rpc/rpc.h"
#include "master/cluster/backup/backup.h"
#include "store.pb-c.h"

#define VALUE_BYTES  1000u
#define VALUES       8000u
#define BYTES_PER_S  (6u << 20)
#define PARTS_BEFORE 3u
#define AWAY_MS      3200u /* longer than a backup waits that has not begun */

static const struct rpc_identity MASTER = {GFS_ROLE_MASTER, {9}, {1}, "", NULL};

struct rig {
    char path[64], copy[80], addr[ADDR_TEXT_MAX_BYTES];
    struct kv *kv;
    struct loop *loop;
    struct rpc_server *server;
    struct loop_task stop;
    struct backup_giver givers[2];
    size_t giver;   /* the second one: it began anew */
    bool forgets;   /* it does while it is away */
    uint32_t asked; /* goes_on was */
    uint64_t left_ms, back_ms;
    uint64_t wanted_index;
};

static void on_request(void *arg, struct rpc_request *take_request)
{
    struct rig *rig = arg;
    backup_give(&rig->givers[rig->giver], take_request);
}

static void serve(struct rig *rig, const char *addr)
{
    const struct rpc_events events = {.on_request = on_request, .arg = rig};
    assert_int_equal(rpc_server_new(addr, &rig->loop, 1, &MASTER, NULL, &events, &rig->server),
                     GFS_OK);
    snprintf(rig->addr, sizeof(rig->addr), "%s", rpc_server_addr(rig->server));
}

static void put(struct kv *kv, unsigned number, const char *value)
{
    char key[16];
    snprintf(key, sizeof(key), "N%06u", number);
    assert_int_equal(kv_put(kv, key, strlen(key), value, VALUE_BYTES, false), GFS_OK);
}

static void fill(struct rig *rig, char with)
{
    char value[VALUE_BYTES];
    memset(value, with, sizeof(value));
    for (unsigned i = 0; i < VALUES; i++) {
        put(rig->kv, i, value);
    }
}

static int setup(void **state)
{
    struct rig *rig = calloc(1, sizeof(*rig));
    struct kv_options options = {.create = true};
    uint8_t packed[96];
    char meta[80];
    Gfs__SuperRecord super = GFS__SUPER_RECORD__INIT;
    *state = rig;
    strcpy(rig->path, "/tmp/gfs-copy-XXXXXX");
    assert_non_null(mkdtemp(rig->path));
    snprintf(meta, sizeof(meta), "%s/meta", rig->path);
    snprintf(rig->copy, sizeof(rig->copy), "%s/copy", rig->path);
    assert_int_equal(kv_open(meta, &options, &rig->kv, NULL), GFS_OK);
    super.cluster_id.data = (uint8_t *)MASTER.cluster_id;
    super.cluster_id.len = GFS_UUID_BYTES;
    assert_int_equal(kv_put(rig->kv, "A", 1, packed, gfs__super_record__pack(&super, packed), true),
                     GFS_OK);
    fill(rig, 'v');
    assert_int_equal(loop_new("master", &rig->loop), GFS_OK);
    assert_int_equal(loop_start(rig->loop), GFS_OK);
    rig->givers[0] = rig->givers[1] =
        (struct backup_giver){.kv = rig->kv, .data_dir = rig->path, .loop = rig->loop};
    serve(rig, "127.0.0.1:0");
    return 0;
}

static void stop_givers(struct loop_task *task)
{
    struct rig *rig = (struct rig *)((char *)task - offsetof(struct rig, stop));
    backup_giver_stop(&rig->givers[0]);
    backup_giver_stop(&rig->givers[1]);
}

static int teardown(void **state)
{
    struct rig *rig = *state;
    char command[96];
    rpc_server_free(rig->server);
    rig->stop.fn = stop_givers;
    loop_post(rig->loop, &rig->stop);
    loop_free(rig->loop);
    kv_close(rig->kv);
    snprintf(command, sizeof(command), "rm -rf %s", rig->path);
    free(rig);
    return system(command);
}

/* After some parts the master is not to be reached for a while. */
static bool goes_on(void *arg)
{
    struct rig *rig = arg;
    uint64_t now_ms = loop_now_ms();
    if (++rig->asked == PARTS_BEFORE) {
        rpc_server_free(rig->server);
        rig->server = NULL;
        rig->left_ms = now_ms;
        fill(rig, 'w');
    } else if (rig->server == NULL && now_ms - rig->left_ms >= AWAY_MS) {
        if (rig->forgets) {
            rig->giver = 1;
        }
        serve(rig, rig->addr);
        rig->back_ms = now_ms;
    }
    return true;
}

static enum gfs_err copy(struct rig *rig, char *ret_detail)
{
    const struct backup_copy_options options = {.path = rig->copy,
                                                .bytes_per_s = BYTES_PER_S,
                                                .applied_index = rig->wanted_index,
                                                .goes_on = goes_on,
                                                .arg = rig};
    struct backup_head head;
    return backup_copy(rig->addr, &options, &head, ret_detail);
}

static void a_copy_goes_on_where_the_connection_broke(void **state)
{
    struct rig *rig = *state;
    struct kv_options options = {0};
    char detail[BACKUP_DETAIL_BYTES] = "";
    struct kv *kv;
    rig->wanted_index = rig->givers[0].applied_index = 205;
    enum gfs_err err = copy(rig, detail);
    assert_string_equal(detail, "");
    assert_int_equal(err, GFS_OK);
    /* At its pace, although it was away. */
    uint64_t rest_bytes = (uint64_t)VALUES * VALUE_BYTES - (PARTS_BEFORE + 1) * (1u << 20);
    assert_true(loop_now_ms() - rig->back_ms >= rest_bytes * 1000 / BYTES_PER_S);
    /* All of it is as it was when it began. */
    assert_int_equal(kv_open(rig->copy, &options, &kv, NULL), GFS_OK);
    struct kv_iter *iter = kv_iter_new(kv);
    unsigned count = 0;
    for (kv_iter_seek_first(iter); kv_iter_valid(iter); kv_iter_next(iter)) {
        size_t bytes;
        const uint8_t *value = kv_iter_value(iter, &bytes);
        assert_true(bytes != VALUE_BYTES || (value[0] == 'v' && value[bytes - 1] == 'v'));
        count++;
    }
    kv_iter_free(iter);
    kv_close(kv);
    assert_int_equal(count, VALUES + 1);
}

static void a_master_that_began_anew_has_nothing_to_go_on_with(void **state)
{
    struct rig *rig = *state;
    char detail[BACKUP_DETAIL_BYTES] = "";
    rig->forgets = true;
    assert_int_equal(copy(rig, detail), GFS_ERR_STALE_HANDLE);
    assert_non_null(strstr(detail, "start a new one"));
}

static void a_master_that_has_lost_entries_since_it_told_its_index_gives_no_copy(void **state)
{
    struct rig *rig = *state;
    char detail[BACKUP_DETAIL_BYTES] = "";
    rig->wanted_index = 205;
    rig->givers[0].applied_index = 204;
    assert_int_equal(copy(rig, detail), GFS_ERR_BEHIND);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_copy_goes_on_where_the_connection_broke, setup, teardown),
        cmocka_unit_test_setup_teardown(a_master_that_began_anew_has_nothing_to_go_on_with, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            a_master_that_has_lost_entries_since_it_told_its_index_gives_no_copy, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
