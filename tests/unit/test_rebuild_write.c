/* rebuild_write: facts and reports become a database that loads, and what the report says of it. */
#include "rebuild_fixture.h"

/* Of a directory that nobody knows but by its entries, too; one policy that refers to nothing does
 * not take the others, and all settings, with it. */
static void policies_stay_with_their_directories(void **state)
{
    struct rig rig;
    rig_init(&rig);
    dir(&rig, 1, 3, 1);
    dir(&rig, 2, 2, 1);
    name(&rig, 1, "d", 2, 1);
    policy(&rig, 2, POLICY_QUOTA_FILES, 5);
    file(&rig, 4, 0, 0, 1);
    name(&rig, 3, "f", 4, 1); /* 3: only by its entry */
    policy(&rig, 3, POLICY_TRASH_S, 0);
    policy(&rig, 4, POLICY_TRASH_S, 0); /* of a file */
    policy(&rig, 5, POLICY_RACKS, 2);   /* of nothing */
    rebuild(&rig);
    assert_false(rig.outcome.others_dropped);
    assert_int_equal(rig.outcome.policies, 2);
    assert_int_equal(rig.outcome.policies_dropped, 2);
    assert_true(is_written(&rig, 'P', 2));
    assert_true(is_written(&rig, 'P', 3));
    assert_false(is_written(&rig, 'P', 4));
    assert_false(is_written(&rig, 'P', 5));
    rig_release(&rig);
}

/* Tells the parts, chosen by their bits, of a record of three parts. */
static void attributes(struct rig *rig, uint64_t id, uint8_t fill, unsigned parts)
{
    static uint8_t value[40000], packed[41000];
    struct changes changes = {0};
    struct change change;
    Gfs__RareRecord record = GFS__RARE_RECORD__INIT;
    memset(value, fill, sizeof(value));
    assert_int_equal(xattr_list_edit(record.xattrs, (struct ns_bytes){(const uint8_t *)"user.a", 6},
                                     &(struct ns_bytes){value, sizeof(value)}, &record.xattrs),
                     GFS_OK);
    assert_int_equal(changes_reserve(&changes, rare_parts_room_bytes(sizeof(packed))), GFS_OK);
    rare_parts_put(id, (struct ns_bytes){packed, gfs__rare_record__pack(&record, packed)}, 0,
                   &changes);
    for (size_t at = 0; changes_next(&changes, &at, &change); parts >>= 1) {
        if ((parts & 1) != 0) {
            tell_bytes(rig, change.key, change.key_bytes, change.value, change.value_bytes, 1);
        }
    }
    changes_release(&changes);
    free(record.xattrs.data);
}

static void only_whole_attributes_of_known_inodes_are_kept(void **state)
{
    struct rig rig;
    rig_init(&rig);
    dir(&rig, 1, 3, 1);
    for (uint64_t id = 2; id <= 6; id++) {
        file(&rig, id, 0, 0, 1);
    }
    name(&rig, 1, "unknown", 7, 1);
    attributes(&rig, 2, 'a', 3); /* without its end */
    attributes(&rig, 3, 'a', 7);
    attributes(&rig, 4, 'a', 6); /* without its beginning */
    attributes(&rig, 5, 'a', 5); /* of two versions */
    attributes(&rig, 5, 'b', 2);
    attributes(&rig, 6, 'a', 7);
    attributes(&rig, 7, 'a', 7);
    rebuild(&rig);
    assert_false(rig.outcome.others_dropped);
    assert_int_equal(rig.outcome.attributes_dropped, 4);
    rig_release(&rig);
}

/* Chunk 1 of the file, told with 100 bytes, has 300 on all replicas. */
static void a_file_reaches_to_what_its_replicas_have(void **state)
{
    struct rig rig;
    uint64_t handles[2] = {0, 20};
    uint8_t key[RECORD_SEGMENT_KEY_BYTES] = {'S'};
    uint8_t value[64];
    rig_init(&rig);
    dir(&rig, 1, 3, 1);
    file(&rig, 2, SIZE + 100, 10, 5);
    name(&rig, 1, "f", 2, 1);
    Gfs__ChunkSegmentRecord segment = GFS__CHUNK_SEGMENT_RECORD__INIT;
    segment.n_handles = 2;
    segment.handles = handles;
    be64_put(key + 1, 2);
    tell_bytes(&rig, key, sizeof(key), value, gfs__chunk_segment_record__pack(&segment, value), 1);
    for (unsigned i = 0; i < 2; i++) {
        Gfs__ChunkRecord chunk = GFS__CHUNK_RECORD__INIT;
        chunk.version = VERSION;
        chunk.length = i == 0 ? SIZE : 100;
        chunk.goal = 2;
        chunk.refcount = 1;
        tell(&rig, 'C', 10 + 10 * i, NULL, &chunk.base, 5);
        struct rebuild_report report = {10 + 10 * i, VERSION, i == 0 ? SIZE : 300, false, 0};
        assert_int_equal(rebuild_chunks_report(rig.chunks, &report), GFS_OK);
    }
    rebuild(&rig);
    assert_int_equal(rig.outcome.chunks.longer, 1);
    assert_int_equal(rig.outcome.longer.count, 1);
    assert_int_equal(rig.outcome.longer.ids[0], 2);
    assert_int_equal(length_of(&rig, 2), SIZE + 300);
    rig_release(&rig);
}

static void server_2_is_behind(struct rig *rig)
{
    for (uint16_t i = 0; i < 3; i++) {
        uint8_t key[1 + GFS_UUID_BYTES] = {'D'};
        uint8_t value[64];
        Gfs__ServerRecord record = GFS__SERVER_RECORD__INIT;
        memcpy(key + 1, servers[i], GFS_UUID_BYTES);
        record.behind = i == 2;
        tell_bytes(rig, key, sizeof(key), value, gfs__server_record__pack(&record, value), 9);
    }
}

/* Server 2 was away while the others were told all anew: what it alone tells may be gone. */
static void what_only_a_server_that_was_away_tells_is_put_aside(void **state)
{
    struct rig rig;
    rig_init(&rig);
    server_2_is_behind(&rig);
    rig.teller = 2;
    dir(&rig, 1, 3, 1);
    for (uint64_t id = 2; id < 5; id++) {
        dir(&rig, id, 0, 1);
    }
    name(&rig, 1, "gone", 2, 1);
    name(&rig, 2, "below", 3, 1);
    name(&rig, 1, "there", 4, 1);
    file(&rig, 5, 0, 0, 1);
    name(&rig, 4, "gone_too", 5, 1);
    file(&rig, 6, 0, 0, 1);
    name(&rig, 4, "moved_here", 6, 1);
    rig.teller = 0; /* told again, to another */
    dir(&rig, 1, 3, 1);
    dir(&rig, 4, 0, 7);
    name(&rig, 1, "there", 4, 1);
    name(&rig, 4, "moved_here", 6, 1);
    rebuild(&rig);
    assert_int_equal(rig.outcome.servers_behind, 1);
    assert_int_equal(rig.outcome.doubtful.count, 3); /* 2, 3, 5 */
    assert_int_equal(rig.outcome.nameless.count, 2); /* 2, 5 */
    for (uint64_t i = 0; i < 2; i++) {
        assert_true(rig.outcome.nameless.ids[i] == 2 || rig.outcome.nameless.ids[i] == 5);
    }
    rig_release(&rig);
}

/* File 2 was truncated, and the rest removed, while server 2 was away. So was all of file 3. */
static void what_was_deleted_while_a_server_was_away_stays_deleted(void **state)
{
    for (int is_uncertain = 0; is_uncertain < 2; is_uncertain++) {
        struct rig rig;
        rig_init(&rig);
        server_2_is_behind(&rig);
        rig.is_partial[0] = rig.is_partial[1] = is_uncertain;
        dir(&rig, 1, 3, 7);
        file(&rig, 2, 0, 0, 7);
        name(&rig, 1, "cut", 2, 7);
        rig.teller = 2;
        file(&rig, 3, 2 * SIZE, 0, 1);
        policy(&rig, 1, POLICY_TRASH_S, 0);
        for (uint64_t id = 2; id <= 3; id++) {
            uint8_t key[RECORD_SEGMENT_KEY_BYTES] = {'S'};
            uint8_t value[64];
            Gfs__ChunkSegmentRecord segment = GFS__CHUNK_SEGMENT_RECORD__INIT;
            segment.n_handles = 2;
            segment.handles = (uint64_t[]){0, 10 * id};
            be64_put(key + 1, id);
            tell_bytes(&rig, key, sizeof(key), value,
                       gfs__chunk_segment_record__pack(&segment, value), 1);
            attributes(&rig, id, 'a', 7);
        }
        rebuild(&rig);
        assert_int_equal(is_written(&rig, 'P', 1), is_uncertain);
        assert_int_equal(is_written(&rig, 'C', 20), is_uncertain);
        assert_true(is_written(&rig, 'C', 30));
        assert_int_equal(rig.outcome.attributes_dropped, 0);
        rig_release(&rig);
    }
}

/* The master was lost while it brought server 2 up to date, which so has the newest copies. */
static void a_record_that_a_current_server_has_too_stays_in_place(void **state)
{
    for (uint16_t first = 0; first <= 2; first += 2) {
        struct rig rig;
        rig_init(&rig);
        server_2_is_behind(&rig);
        for (uint16_t i = 0; i < 2; i++) {
            rig.teller = i == 0 ? first : 2 - first;
            uint64_t stamp = 1U + rig.teller;
            dir(&rig, 1, 3, stamp);
            file(&rig, 2, 100 * stamp, 0, stamp);
            name(&rig, 1, "f", 2, stamp);
        }
        rebuild(&rig);
        assert_int_equal(rig.outcome.doubtful.count + rig.outcome.nameless.count, 0);
        assert_int_equal(length_of(&rig, 2), 300);
        rig_release(&rig);
    }
}

static void hard_link(struct rig *rig, const char *text, uint64_t child, uint64_t order,
                      uint64_t stamp)
{
    Gfs__EntryRecord record = GFS__ENTRY_RECORD__INIT;
    record.inode = child;
    record.order = order;
    tell(rig, 'N', 1, text, &record.base, stamp);
}

static void in_trash(struct rig *rig, uint64_t seq, uint64_t child, bool linked)
{
    Gfs__PastRecord record = GFS__PAST_RECORD__INIT;
    record.parent = 1;
    record.inode = child;
    record.text = (ProtobufCBinaryData){5, (uint8_t[]){"/gone"}};
    record.holds = true;
    record.linked = linked;
    tell(rig, 'T', seq, NULL, &record.base, 1);
}

static void orphan(struct rig *rig, uint64_t id, bool is_in_trash)
{
    Gfs__InodeRecord record = GFS__INODE_RECORD__INIT;
    record.type = INODE_FILE;
    record.goal = 2;
    record.chunk_size = SIZE;
    record.orphan = true;
    record.orphan_in_trash = is_in_trash;
    tell(rig, 'I', id, NULL, &record.base, 5);
}

static void hard_links_stay_and_outdated_ones_go(void **state)
{
    struct rig rig;
    rig_init(&rig);
    dir(&rig, 1, 3, 1);
    for (uint64_t id = 2; id <= 5; id++) {
        file(&rig, id, 0, 0, 1);
    }
    hard_link(&rig, "a1", 2, 1, 1);
    hard_link(&rig, "a2", 2, 2, 2); /* renamed to a3 since */
    hard_link(&rig, "a3", 2, 2, 3);
    name(&rig, 1, "b1", 3, 1); /* exported before it had a second name */
    hard_link(&rig, "b2", 3, 2, 2);
    hard_link(&rig, "c1", 4, 1, 1); /* removed, and then the other name was renamed */
    name(&rig, 1, "c2", 4, 2);
    hard_link(&rig, "d1", 5, 1, 1);
    in_trash(&rig, 1, 5, true);
    orphan(&rig, 6, false);
    name(&rig, 1, "e1", 6, 1);
    orphan(&rig, 7, true);
    in_trash(&rig, 2, 7, false);
    rebuild(&rig);
    assert_int_equal(rig.outcome.nameless.count, 0);
    assert_int_equal(rig.outcome.tree.older_names, 3);

    struct namespace *ns;
    struct opwindow *window;
    char detail[IMAGE_DETAIL_BYTES];
    assert_int_equal(ns_new(&(struct ns_options){.seed = 1}, &ns), GFS_OK);
    assert_int_equal(opwindow_new(1, &window), GFS_OK);
    assert_int_equal(image_load(rig.fresh.kv, ns, window, 0, detail, NULL), GFS_OK);
    static const struct {
        const char *path;
        uint32_t nlink;
    } expected[] = {{"/a1", 2}, {"/a2", 0}, {"/a3", 2}, {"/b1", 2}, {"/b2", 2},
                    {"/c1", 0}, {"/c2", 1}, {"/d1", 1}, {"/e1", 0}};
    for (size_t i = 0; i < sizeof(expected) / sizeof(expected[0]); i++) {
        struct inode *inode;
        struct inode_attr attr = {0};
        if (ns_lookup(ns, expected[i].path, 3, &inode) == GFS_OK) {
            ns_attr(ns, inode, &attr);
        }
        assert_int_equal(attr.nlink, expected[i].nlink);
    }
    struct ns_counters counters;
    ns_counters(ns, &counters);
    assert_int_equal(counters.kept_entries, 2);
    ns_free(ns);
    opwindow_free(window);
    rig_release(&rig);
}

/* ---- coded chunks: 4+2, of SIZE bytes ---- */
static const struct code CODE = {4, 2};

static Gfs__ChunkRecord coded(uint64_t first_part)
{
    Gfs__ChunkRecord record = GFS__CHUNK_RECORD__INIT;
    record.version = VERSION;
    record.length = record.parts_length = record.coded_bytes = SIZE;
    record.goal = 2;
    record.refcount = record.codings = 1;
    record.first_part = first_part;
    record.code = code_number(CODE);
    return record;
}

static void report(struct rig *rig, uint64_t handle, uint32_t version, uint32_t length_bytes,
                   uint64_t family)
{
    const struct rebuild_report one = {handle, version, length_bytes, false, family};
    assert_int_equal(rebuild_chunks_report(rig->chunks, &one), GFS_OK);
}

/* The last `count` parts are reported. None has a fact. */
static void report_parts(struct rig *rig, uint64_t first_part, uint32_t count)
{
    for (uint32_t i = code_parts(CODE) - count; i < code_parts(CODE); i++) {
        report(rig, first_part + i, 1 + i, code_part_bytes(CODE, SIZE, i), 0);
    }
}

/* A file with the id of its only chunk. */
static void file_of(struct rig *rig, uint64_t handle, const Gfs__ChunkRecord *record)
{
    file(rig, handle, SIZE, handle, 1);
    if (record != NULL) {
        tell(rig, 'C', handle, NULL, &record->base, 1);
    }
}

static struct layout rebuilt_layout(struct rig *rig, uint64_t handle)
{
    struct namespace *ns;
    struct opwindow *window;
    char detail[IMAGE_DETAIL_BYTES];
    assert_int_equal(ns_new(&(struct ns_options){.seed = 1}, &ns), GFS_OK);
    assert_int_equal(opwindow_new(1, &window), GFS_OK);
    assert_int_equal(image_load(rig->fresh.kv, ns, window, 0, detail, NULL), GFS_OK);
    assert_int_equal(ns_format_number(ns), RECORD_FORMAT_CODING);
    struct layout layout = chunk_layout(ns_chunkmap(ns), chunkmap_find(ns_chunkmap(ns), handle));
    ns_free(ns);
    opwindow_free(window);
    return layout;
}

static void coded_chunks_keep_their_parts_and_overlays(void **state)
{
    struct rig rig;
    Gfs__ChunkRecord shared = coded(100), overlay = coded(100), lost = coded(200), bad = coded(300);
    overlay.family = 10;
    overlay.has_overlay = true;
    overlay.filled = 6;
    overlay.filled_high = 9;
    bad.code = 0x302;
    rig_init(&rig);
    dir(&rig, 1, 3, 1);
    file_of(&rig, 10, &shared);
    file_of(&rig, 11, &overlay);
    file_of(&rig, 12, &lost);
    file_of(&rig, 13, &bad);
    report(&rig, 10, VERSION, SIZE, 0); /* not deleted yet */
    report(&rig, 11, VERSION, SIZE, 10);
    report_parts(&rig, 100, 4);
    report_parts(&rig, 200, 3);
    report_parts(&rig, 400, 6); /* of a conversion that did not end */
    rebuild(&rig);
    assert_int_equal(rig.outcome.chunks.chunks, 4);
    assert_int_equal(rig.outcome.chunks.coded, 3);
    assert_int_equal(rig.outcome.chunks.parts, 7);
    assert_int_equal(rig.outcome.chunks.unnamed, 6);
    assert_int_equal(rig.outcome.bad_facts, 1);
    assert_int_equal(rig.outcome.lost.count, 2);
    assert_int_equal(rig.outcome.lost.ids[0] + rig.outcome.lost.ids[1], 12 + 13);
    assert_int_equal(rebuild_chunks_find(rig.chunks, 105)->version, 6);
    assert_int_equal(rebuilt_layout(&rig, 10).replicas, 0);
    assert_int_equal(rebuilt_layout(&rig, 11).replicas, 2);
    assert_int_equal(rebuilt_layout(&rig, 11).first_part, 100);
    assert_true(rebuilt_layout(&rig, 11).striping.filled == segments_join(6, 9));
    rig_release(&rig);
}

static void replicas_count_if_they_cannot_be_left_of_an_overlay(void **state)
{
    struct rig rig;
    Gfs__ChunkRecord decoded = coded(100), partless = coded(200), folded = coded(300);
    folded.family = 5;
    rig_init(&rig);
    dir(&rig, 1, 3, 1);
    file_of(&rig, 10, &decoded);
    file_of(&rig, 11, &partless);
    file_of(&rig, 12, &folded);
    report_parts(&rig, 100, 6);
    report(&rig, 10, VERSION + 1, SIZE, 0);
    report(&rig, 11, VERSION, SIZE, 0);
    report(&rig, 12, VERSION, SIZE, 5);
    rebuild(&rig);
    assert_int_equal(rebuilt_layout(&rig, 10).first_part, 0);
    assert_int_equal(rebuilt_layout(&rig, 11).first_part, 0);
    assert_int_equal(rebuilt_layout(&rig, 12).replicas, 0);
    assert_int_equal(rig.outcome.lost.count, 1);
    assert_int_equal(rig.outcome.lost.ids[0], 12);
    rig_release(&rig);
}

static void an_overlay_without_a_fact_is_never_taken_for_a_whole_chunk(void **state)
{
    struct rig rig;
    Gfs__ChunkRecord replaced = coded(100), plain = GFS__CHUNK_RECORD__INIT;
    replaced.writer = 20;
    plain.version = VERSION;
    plain.length = SIZE;
    rig_init(&rig);
    dir(&rig, 1, 3, 1);
    tell(&rig, 'C', 10, NULL, &replaced.base, 1);
    file_of(&rig, 12, &plain);
    report(&rig, 12, VERSION, SIZE, 0);
    report_parts(&rig, 100, 6);
    for (uint64_t i = 0; i < 3; i++) { /* copies of 10, of the unknown 11, and of 12 */
        file_of(&rig, 20 + i, NULL);
        report(&rig, 20 + i, VERSION, SIZE, 10 + i);
    }
    rebuild(&rig);
    assert_int_equal(rig.outcome.chunks.reverted, 1);
    assert_int_equal(rebuilt_layout(&rig, 20).first_part, 100);
    assert_int_equal(rebuilt_layout(&rig, 20).replicas, 0);
    assert_int_equal(rig.outcome.lost.count, 1);
    assert_int_equal(rig.outcome.lost.ids[0], 21);
    assert_true(rebuild_chunks_find(rig.chunks, 21)->version > VERSION);
    assert_int_equal(rebuild_chunks_find(rig.chunks, 22)->replicas, 1);
    rig_release(&rig);
}

static uint32_t rebuilt_format(uint32_t copied_format, bool has_link)
{
    static const uint8_t key = RECORD_KIND_SUPER;
    struct rig rig;
    struct kv_value stored;
    uint8_t value[64];
    Gfs__SuperRecord record = GFS__SUPER_RECORD__INIT;
    rig_init(&rig);
    record.format = copied_format;
    if (copied_format != 0) {
        tell_bytes(&rig, &key, 1, value, gfs__super_record__pack(&record, value), 1);
    }
    dir(&rig, 1, 3, 1);
    file(&rig, 2, 0, 0, 1);
    name(&rig, 1, "a", 2, 1);
    if (has_link) {
        hard_link(&rig, "b", 2, 2, 2);
    }
    rebuild(&rig);
    assert_int_equal(kv_get(rig.fresh.kv, &key, 1, &stored), GFS_OK);
    Gfs__SuperRecord *super = gfs__super_record__unpack(NULL, stored.len_bytes, stored.data);
    uint32_t format = super->format;
    gfs__super_record__free_unpacked(super, NULL);
    kv_value_release(&stored);
    rig_release(&rig);
    return format;
}

static void the_format_is_never_lower_than_the_records_need(void **state)
{
    assert_int_equal(rebuilt_format(RECORD_FORMAT_BASE, false), RECORD_FORMAT_BASE);
    assert_int_equal(rebuilt_format(RECORD_FORMAT_BASE, true), RECORD_FORMAT_LINKS);
    assert_int_equal(rebuilt_format(RECORD_FORMAT_LINKS, false), RECORD_FORMAT_LINKS);
    assert_int_equal(rebuilt_format(RECORD_FORMAT_CODING, true), RECORD_FORMAT_CODING);
    assert_int_equal(rebuilt_format(0, false), RECORD_FORMAT_LINKS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(policies_stay_with_their_directories),
        cmocka_unit_test(only_whole_attributes_of_known_inodes_are_kept),
        cmocka_unit_test(what_only_a_server_that_was_away_tells_is_put_aside),
        cmocka_unit_test(what_was_deleted_while_a_server_was_away_stays_deleted),
        cmocka_unit_test(a_record_that_a_current_server_has_too_stays_in_place),
        cmocka_unit_test(the_format_is_never_lower_than_the_records_need),
        cmocka_unit_test(hard_links_stay_and_outdated_ones_go),
        cmocka_unit_test(a_file_reaches_to_what_its_replicas_have),
        cmocka_unit_test(coded_chunks_keep_their_parts_and_overlays),
        cmocka_unit_test(replicas_count_if_they_cannot_be_left_of_an_overlay),
        cmocka_unit_test(an_overlay_without_a_fact_is_never_taken_for_a_whole_chunk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
