#include "keepers.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define PAGE_CELLS    4096U
#define CELL_HOSTS    4U
#define HOST_SLOTS    32768U /* slot 0 stays empty */
#define HOST_PROBES   16U
#define MARK_OVERFLOW UINT16_MAX

union keepers_cell {
    uint16_t slots[CELL_HOSTS]; /* of keepers->hosts; 0 ends the list */
    struct {
        uint16_t mark;     /* 0: the chunk has no keepers */
        uint32_t overflow; /* with MARK_OVERFLOW: LAYOUT_SERVERS_MAX hosts; 0 ends the list */
    };
};

void keepers_init(struct keepers *keepers, uint64_t seed)
{
    *keepers = (struct keepers){.seed = seed};
    slab_init(&keepers->overflows, LAYOUT_SERVERS_MAX * sizeof(uint32_t));
}

void keepers_release(struct keepers *keepers)
{
    for (uint32_t i = 0; i < keepers->page_cap; i++) {
        free(keepers->pages[i]);
    }
    free(keepers->pages);
    free(keepers->hosts);
    slab_release(&keepers->overflows);
    keepers_init(keepers, keepers->seed);
}

/* NULL: its page does not exist. */
static union keepers_cell *cell_at(const struct keepers *keepers, uint32_t ref)
{
    uint32_t page = ref / PAGE_CELLS;
    return page < keepers->page_cap && keepers->pages[page] != NULL
               ? &keepers->pages[page][ref % PAGE_CELLS]
               : NULL;
}

static bool add_page(struct keepers *keepers, uint32_t page)
{
    if (page >= keepers->page_cap) {
        uint32_t cap = 2 * page + 1;
        union keepers_cell **pages = realloc(keepers->pages, cap * sizeof(void *));
        if (pages == NULL) {
            return false;
        }
        memset(pages + keepers->page_cap, 0, (cap - keepers->page_cap) * sizeof(void *));
        keepers->pages = pages;
        keepers->page_cap = cap;
    }
    keepers->pages[page] = calloc(PAGE_CELLS, sizeof(union keepers_cell));
    keepers->page_count += keepers->pages[page] != NULL;
    return keepers->pages[page] != NULL;
}

enum gfs_err keepers_reserve(struct keepers *keepers, uint32_t ref)
{
    if (keepers->hosts == NULL) {
        keepers->hosts = calloc(HOST_SLOTS, sizeof(*keepers->hosts));
    }
    if (keepers->hosts == NULL ||
        (cell_at(keepers, ref) == NULL && !add_page(keepers, ref / PAGE_CELLS))) {
        return GFS_ERR_NO_MEMORY;
    }
    return slab_reserve(&keepers->overflows, 1);
}

/* Finds or adds the host. 0: there is no slot for it. */
static uint16_t intern_host(struct keepers *keepers, uint32_t host)
{
    uint64_t hash = index_mix(keepers->seed ^ host);
    for (uint32_t i = 0; i < HOST_PROBES && host != 0; i++) {
        uint16_t slot = (uint16_t)((hash + i) % HOST_SLOTS);
        if (slot != 0 && (keepers->hosts[slot] == host || keepers->hosts[slot] == 0)) {
            keepers->hosts[slot] = host;
            return slot;
        }
    }
    return 0;
}

void keepers_set_at(struct keepers *keepers, uint32_t ref, const uint32_t *hosts, size_t count)
{
    union keepers_cell *cell = cell_at(keepers, ref);
    if (cell != NULL && cell->mark != 0) {
        if (cell->mark == MARK_OVERFLOW) {
            slab_free(&keepers->overflows, cell->overflow);
        }
        *cell = (union keepers_cell){0};
        keepers->used_count--;
    }
    if (count == 0) {
        return;
    }
    assert(ref != 0 && cell != NULL && count <= LAYOUT_SERVERS_MAX);
    keepers->used_count++;
    bool fits = count <= CELL_HOSTS;
    for (size_t i = 0; fits && i < count; i++) {
        cell->slots[i] = intern_host(keepers, hosts[i]);
        fits = cell->slots[i] != 0;
    }
    if (!fits) {
        cell->mark = MARK_OVERFLOW;
        cell->overflow = slab_alloc(&keepers->overflows);
        memcpy(slab_at(&keepers->overflows, cell->overflow), hosts, count * sizeof(*hosts));
    }
}

size_t keepers_get_at(const struct keepers *keepers, uint32_t ref,
                      uint32_t ret_hosts[LAYOUT_SERVERS_MAX])
{
    const union keepers_cell *cell = cell_at(keepers, ref);
    size_t count = 0;
    if (cell != NULL && cell->mark == MARK_OVERFLOW) {
        const uint32_t *hosts = slab_at(&keepers->overflows, cell->overflow);
        for (; count < LAYOUT_SERVERS_MAX && hosts[count] != 0; count++) {
            ret_hosts[count] = hosts[count];
        }
    } else if (cell != NULL) {
        for (; count < CELL_HOSTS && cell->slots[count] != 0; count++) {
            ret_hosts[count] = keepers->hosts[cell->slots[count]];
        }
    }
    return count;
}

bool keepers_exclude_at(const struct keepers *keepers, uint32_t ref, uint32_t host)
{
    uint32_t hosts[LAYOUT_SERVERS_MAX];
    size_t count = host != 0 ? keepers_get_at(keepers, ref, hosts) : 0;
    for (size_t i = 0; i < count; i++) {
        if (hosts[i] == host) {
            return false;
        }
    }
    return count > 0;
}

void keepers_prefetch(const struct keepers *keepers, uint32_t ref)
{
    __builtin_prefetch(cell_at(keepers, ref));
}

uint64_t keepers_memory_bytes(const struct keepers *keepers)
{
    return (uint64_t)keepers->page_count * PAGE_CELLS * sizeof(union keepers_cell) +
           keepers->page_cap * sizeof(void *) + slab_memory_bytes(&keepers->overflows) +
           (keepers->hosts != NULL ? HOST_SLOTS * sizeof(*keepers->hosts) : 0);
}

uint64_t keepers_used_bytes(const struct keepers *keepers)
{
    return keepers->used_count * sizeof(union keepers_cell) +
           (uint64_t)keepers->overflows.used_count * keepers->overflows.item_bytes;
}
