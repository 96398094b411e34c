/* Object keys and their listing against a sorted flat model, and the work that a page takes. */
#include "key_calls.h"
#include "master/objects/buckets/key_list.h"

#include <sys/param.h>

#define KEYS_MAX 400U

/* Sorted by key. A common prefix has the inode 0. */
struct keys {
    size_t count;
    struct {
        char *key;
        uint64_t inode;
    } items[KEYS_MAX + 1];
};

static struct keys model;
static uint64_t random_state;

static size_t pick(size_t below)
{
    random_state = index_mix(random_state + 0x9e3779b97f4a7c15U);
    return (size_t)(random_state % below);
}

/* The index of the first key that is not before this one. */
static size_t place_of(const struct keys *keys, const char *key)
{
    size_t at = 0;
    while (at < keys->count && strcmp(keys->items[at].key, key) < 0) {
        at++;
    }
    return at;
}

static void insert(struct keys *keys, size_t at, char *take_key, uint64_t inode)
{
    memmove(&keys->items[at + 1], &keys->items[at], (keys->count++ - at) * sizeof(keys->items[0]));
    keys->items[at].key = take_key;
    keys->items[at].inode = inode;
}

static void clear(struct keys *keys)
{
    while (keys->count > 0) {
        free(keys->items[--keys->count].key);
    }
}

/* Returns the inode that the key had; 0: none. */
static uint64_t model_remove(const char *key)
{
    size_t at = place_of(&model, key);
    if (at == model.count || strcmp(model.items[at].key, key) != 0) {
        return 0;
    }
    uint64_t inode = model.items[at].inode;
    free(model.items[at].key);
    memmove(&model.items[at], &model.items[at + 1], (--model.count - at) * sizeof(model.items[0]));
    return inode;
}

static void model_put(const char *key, uint64_t inode)
{
    model_remove(key);
    insert(&model, place_of(&model, key), strdup(key), inode);
}

/* Often the beginning of an existing key, and then a few words. */
static void make_text(char ret_text[GFS_OBJECT_KEY_MAX_BYTES + 1], size_t words_max)
{
    static const char *const WORDS[] = {"a",      "a",      "b",          "/",     "/",
                                        "/",      ".",      "-",          "0",     "\x01",
                                        "\xff",   ".s3f-",  ".s3d-",      ".s3p-", ".s3",
                                        "\u00e9", "\u20ac", "\U0001f600", NULL};
    size_t bytes = 0;
    if (model.count > 0 && pick(3) > 0) {
        const char *key = model.items[pick(model.count)].key;
        bytes = strlen(key);
        bytes -= pick(2) ? pick(MIN(bytes, 8) + 1) : pick(bytes + 1);
        memcpy(ret_text, key, bytes);
    }
    for (size_t left = pick(words_max + 1); left > 0 && bytes < 1200; left--) {
        const char *word = WORDS[pick(sizeof(WORDS) / sizeof(WORDS[0]))];
        size_t word_bytes = word != NULL ? strlen(word) : 243 + pick(14);
        if (word != NULL) {
            memcpy(ret_text + bytes, word, word_bytes);
        } else {
            memset(ret_text + bytes, 'a', word_bytes);
        }
        bytes += word_bytes;
    }
    ret_text[bytes] = '\0';
}

static void make_key(char ret_key[GFS_OBJECT_KEY_MAX_BYTES + 1])
{
    do {
        make_text(ret_key, 4);
    } while (ret_key[0] == '\0');
}

/* ---- listing, on the master's loop ---- */

static struct {
    struct ns_key_query query;
    size_t page_max; /* entries of one call */
    size_t page;
    size_t calls;
    enum gfs_err err;
    struct keys got;
} listing;

static bool collect(void *arg, struct ns_bytes key, const struct inode *file)
{
    if (listing.got.count == KEYS_MAX) {
        listing.err = GFS_ERR_TOO_LARGE;
        return false;
    }
    insert(&listing.got, listing.got.count, strndup((const char *)key.data, key.len_bytes),
           file != NULL ? inode_id(file) : 0);
    return ++listing.page < listing.page_max;
}

static void list_all(void)
{
    struct ns_key_position resume = {0};
    struct ns_key_position next;
    struct inode *base = NULL;
    clear(&listing.got);
    listing.calls = 0;
    listing.err = ns_inode(rig.fx.ns, bucket, &base);
    listing.query.each = collect;
    while (listing.err == GFS_OK && (listing.calls == 0 || resume.len_bytes > 0)) {
        listing.calls++;
        listing.page = 0;
        listing.query.resume = (struct ns_bytes){resume.data, resume.len_bytes};
        enum gfs_err err = ns_key_list(rig.fx.ns, MAY_ALL, base, &listing.query, &next);
        listing.err = err != GFS_OK ? err : listing.err;
        resume = next;
    }
}

static struct ns_bytes text_bytes(const char *text)
{
    return (struct ns_bytes){(const uint8_t *)text, strlen(text)};
}

static void list(const char *prefix, const char *delimiter, const char *after, uint32_t steps_max,
                 size_t page_max)
{
    listing.query = (struct ns_key_query){.prefix = text_bytes(prefix),
                                          .delimiter = text_bytes(delimiter),
                                          .after = text_bytes(after),
                                          .steps_max = steps_max};
    listing.page_max = page_max;
    rig_on_loop(list_all);
    OK(listing.err);
}

static void check_listing(const char *prefix, const char *delimiter, const char *after)
{
    size_t count = 0;
    list(prefix, delimiter, after, pick(2) ? 100000 : (uint32_t)pick(60), 1 + pick(50));
    for (size_t i = 0; i < model.count; i++) {
        char key[GFS_OBJECT_KEY_MAX_BYTES + 1];
        snprintf(key, sizeof(key), "%s", model.items[i].key);
        if (strncmp(key, prefix, strlen(prefix)) != 0) {
            continue;
        }
        char *found = delimiter[0] != '\0' ? strstr(key + strlen(prefix), delimiter) : NULL;
        if (found != NULL) {
            found[strlen(delimiter)] = '\0';
        }
        if (strcmp(key, count > 0 ? listing.got.items[count - 1].key : after) > 0) {
            assert_true(count < listing.got.count);
            assert_string_equal(listing.got.items[count].key, key);
            assert_int_equal(listing.got.items[count++].inode,
                             found != NULL ? 0 : model.items[i].inode);
        }
    }
    assert_int_equal(listing.got.count, count);
    clear(&listing.got);
}

static void check_random_listing(void)
{
    static const char *const DELIMITERS[] = {"", "", "/", "/", "a", "-", "//", "a/", "\xff", "aa."};
    char prefix[GFS_OBJECT_KEY_MAX_BYTES + 1] = "";
    char after[GFS_OBJECT_KEY_MAX_BYTES + 1] = "";
    if (pick(2)) {
        make_text(prefix, 1);
    }
    if (pick(2)) {
        make_text(after, 2);
    }
    check_listing(prefix, DELIMITERS[pick(sizeof(DELIMITERS) / sizeof(DELIMITERS[0]))], after);
}

static void change_at_random(void)
{
    char key[GFS_OBJECT_KEY_MAX_BYTES + 1];
    char from[GFS_OBJECT_KEY_MAX_BYTES + 1];
    size_t action = model.count > 0 ? pick(8) : 0;
    make_key(key);
    snprintf(from, sizeof(from), "%s", model.count > 0 ? model.items[pick(model.count)].key : "");
    if (action < 4) {
        model_put(key, put(key));
    } else if (action == 4) {
        OK(rename_key(from, key, NULL));
        model_put(key, model_remove(from));
    } else if (action == 5) {
        OK(remove_key(from));
        model_remove(from);
    } else if (action == 6) {
        assert_int_equal(remove_key(key), model_remove(key) != 0 ? GFS_OK : GFS_ERR_NOT_FOUND);
    } else {
        size_t at = place_of(&model, key);
        bool exists = at < model.count && strcmp(model.items[at].key, key) == 0;
        assert_int_equal(object(key), exists ? model.items[at].inode : 0);
    }
}

static void run_seed(uint64_t seed)
{
    random_state = seed;
    for (size_t i = 0; i < 300; i++) {
        change_at_random();
        check_random_listing();
    }
    check_listing("", "", "");
    while (model.count > 0) {
        const char *key = model.items[pick(model.count)].key;
        OK(remove_key(key));
        model_remove(key);
    }
}

/* KEY_SEEDS=N in the environment runs more seeds. */
static void random_keys_agree_with_the_model(void **state)
{
    const char *wanted = getenv("KEY_SEEDS");
    uint64_t seeds = wanted != NULL ? strtoull(wanted, NULL, 10) : 4;
    make_bucket();
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        uint32_t links = seed % 2 == 0 ? 2 : 0;
        if (links > 0) {
            OK(make_symlink("/b/a", "/"));
            OK(make_symlink("/b/b", "."));
        }
        run_seed(seed);
        assert_int_equal(stored("/b").entry_count, links);
        if (links > 0) {
            OK(delete ("/b/a"));
            OK(delete ("/b/b"));
        }
    }
}

/* ---- cost ---- */

#define MANY 20000U

static void fill(void)
{
    char path[64];
    struct inode *inode = NULL;
    for (unsigned i = 0; i < MANY; i++) {
        snprintf(path, sizeof(path), "/b/empty/%05u", i);
        OK(fixture_mkdir(&rig.fx, path, true));
        snprintf(path, sizeof(path), "/b/mixed/%05u", i);
        OK(fixture_mkdir(&rig.fx, path, true));
        snprintf(path, sizeof(path), "/b/flat/%05u", i);
        OK(fixture_mkdir(&rig.fx, "/b/flat", true));
        OK(fixture_create(&rig.fx, path, true, false, &inode));
        changes_clear(&rig.fx.changes);
    }
    OK(fixture_create(&rig.fx, "/b/mixed/last", true, false, &inode));
    changes_clear(&rig.fx.changes);
}

static int setup_filled(void **state)
{
    rig_open();
    fill();
    rig_start();
    bucket = stored("/b").inode;
    return 0;
}

static void work_depends_on_the_page_and_is_limited(void **state)
{
    list("", "/", "", 200, 100);
    assert_true(listing.got.count == 2);
    assert_in_range(listing.calls, MANY / 200, MANY / 100); /* for the directories in mixed/ */
    list("flat/199", "", "flat/19949", 200, 100);
    assert_int_equal(listing.got.count, 50);
    assert_int_equal(listing.calls, 1);
    list("", "/", "a", 2 * MANY, 100);
    assert_string_equal(listing.got.items[0].key, "flat/");
    assert_string_equal(listing.got.items[1].key, "mixed/");
    list("e", "", "", 50, 100);
    assert_true(listing.got.count == 0 && listing.calls == 1);
    list("f", "/", "", 50, 100);
    assert_true(listing.got.count == 1 && listing.calls == 1);
    clear(&listing.got);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(random_keys_agree_with_the_model),
        cmocka_unit_test_setup_teardown(work_depends_on_the_page_and_is_limited, setup_filled,
                                        rig_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
