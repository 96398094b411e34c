#include "tree.h"

#include <search.h>
#include <string.h>

struct node {
    size_t key_bytes;
    uint64_t words[]; /* the key, and then the record */
};

static int compare_nodes(const void *one, const void *other)
{
    const struct node *a = one, *b = other;
    if (a->key_bytes != b->key_bytes) {
        return a->key_bytes < b->key_bytes ? -1 : 1;
    }
    return memcmp(a->words, b->words, a->key_bytes);
}

static size_t words_of(size_t key_bytes)
{
    return howmany(key_bytes, sizeof(uint64_t));
}

static struct node *node_new(const void *key, size_t key_bytes, size_t record_bytes)
{
    struct node *node =
        ctl_alloc(sizeof *node + words_of(key_bytes) * sizeof(uint64_t) + record_bytes);
    node->key_bytes = key_bytes;
    memcpy(node->words, key, key_bytes);
    memset(node->words + words_of(key_bytes), 0, record_bytes);
    return node;
}

void *seen_find(void *seen, const void *key, size_t key_bytes)
{
    struct node *node = node_new(key, key_bytes, 0), **found = tfind(node, &seen, compare_nodes);
    free(node);
    return found != NULL ? (*found)->words + words_of(key_bytes) : NULL;
}

void *seen_record(void **seen, const void *key, size_t key_bytes, size_t record_bytes)
{
    struct node *node = node_new(key, key_bytes, record_bytes);
    struct node **found = tsearch(node, seen, compare_nodes);
    memory_check(found != NULL);
    if (*found != node) {
        free(node);
    }
    return (*found)->words + words_of(key_bytes);
}

bool seen_before(void **seen, const void *key, size_t key_bytes)
{
    uint64_t *count = seen_record(seen, key, key_bytes, sizeof *count);
    return ++*count > 1;
}
