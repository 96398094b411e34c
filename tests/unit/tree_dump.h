/* A tree as text, which is the same for a directory and for a snapshot of it. Also used by the
 * simulator. */
#ifndef TESTS_UNIT_TREE_DUMP_H
#define TESTS_UNIT_TREE_DUMP_H

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "master/fs/tree/tree.h"

#define TREE_DUMP_PAGE 3U

static inline void tree_dump_inode(struct namespace *ns, const struct inode *inode, FILE *out)
{
    struct inode_attr attr;
    struct ns_original original;
    uint8_t buffer[NS_RARE_BUFFER_BYTES];
    const Gfs__RareRecord rare = ns_rare_whole(ns, inode, buffer);
    ns_attr(ns, inode, &attr);
    ns_original(ns, NULL, inode, &original);
    (void)fprintf(out,
                  " inode=%" PRIu64 " mode=%o uid=%u length=%" PRIu64 " mtime=%" PRId64
                  ".%u change=%" PRIu64 " xattrs=%x policy=%x",
                  original.inode, attr.format | attr.mode, attr.uid, attr.length_bytes,
                  attr.mtime_ms, attr.mtime_extra_ns, attr.change,
                  rare.xattrs.len > 0 ? crc32c(0, rare.xattrs.data, rare.xattrs.len) : 0,
                  original.policy_set);
    for (uint32_t i = 0; i < attr.chunk_count; i++) {
        const struct chunk *chunk = ns_chunk_at(ns, inode, i);
        if (chunk != NULL && chunk->length_bytes > 0) {
            (void)fprintf(out, " %u:%" PRIx64 "+%u", i, ns_chunk_family(ns, chunk),
                          chunk->length_bytes);
        }
    }
    if (ns_is_view(inode) && ns_view_open(ns, attr.inode, NULL, NULL) != GFS_OK) {
        (void)fputs(" cannot be opened", out);
    }
    (void)fputc('\n', out);
}

/* NOLINTNEXTLINE(misc-no-recursion) */
static inline void tree_dump_below(struct namespace *ns, const struct inode *inode, int depth,
                                   FILE *out)
{
    struct ns_view_page *page = calloc(1, sizeof(*page));
    assert(page != NULL);
    tree_dump_inode(ns, inode, out);
    while (ns_view_list(ns, inode, page->last, TREE_DUMP_PAGE, page) == GFS_OK) {
        for (size_t i = 0; i < page->count; i++) {
            const struct ns_entry *entry = &page->entries[i];
            (void)fprintf(out, "%*s%.*s", depth, "", (int)entry->name.len_bytes, entry->name.data);
            tree_dump_below(ns, entry->inode, depth + 1, out);
        }
        if (!page->more) {
            break;
        }
    }
    free(page);
}

/* The top of a snapshot, or with NULL the live directory. NULL: there is none. */
static inline struct inode *tree_dump_top(struct namespace *ns, uint64_t dir, const char *name)
{
    char path[GFS_NAME_MAX_BYTES] = "";
    if (name != NULL) {
        (void)snprintf(path, sizeof(path), GFS_SNAPSHOTS_DIR "/%s", name);
    }
    const struct ns_address address = {dir, path, strlen(path), .enters_snapshots = true};
    struct ns_resolved at;
    ns_resolve_at(ns, &address, &at);
    return at.inode;
}

/* On the heap; empty if there is no such tree. */
static inline char *tree_dump(struct namespace *ns, uint64_t dir, const char *name)
{
    char *text = NULL;
    size_t bytes = 0;
    uint32_t views = ns_views_mark(ns);
    FILE *out = open_memstream(&text, &bytes);
    const struct inode *top = tree_dump_top(ns, dir, name);
    if (top != NULL) {
        tree_dump_below(ns, top, 0, out);
    }
    (void)fclose(out);
    ns_views_release(ns, views);
    return text;
}

/* Removes these fields from a dump, which are given as " name=". */
static inline char *tree_dump_without(char *text, const char *const *fields)
{
    for (; *fields != NULL; fields++) {
        char *to = text;
        for (const char *from = text; *from != '\0';) {
            if (strncmp(from, *fields, strlen(*fields)) == 0) {
                from += 1 + strcspn(from + 1, " \n");
            } else {
                *to++ = *from++;
            }
        }
        *to = '\0';
    }
    return text;
}

/* What a rollback restores: not times of change, nor policies. Inodes are numbered in the order of
 * their first names, so that hard links still show. */
static inline char *tree_dump_restorable(char *take_text)
{
    uint64_t *seen = calloc(strlen(take_text) + 1, sizeof(*seen));
    char *text = NULL, *rest = take_text;
    size_t count = 0, bytes = 0;
    FILE *out = open_memstream(&text, &bytes);
    assert(seen != NULL);
    for (const char *at; (at = strstr(rest, " inode=")) != NULL;) {
        size_t i = 0;
        (void)fprintf(out, "%.*s", (int)(at - rest), rest);
        seen[count] = strtoull(at + strlen(" inode="), &rest, 10);
        while (seen[i] != seen[count]) {
            i++;
        }
        count += i == count;
        (void)fprintf(out, " number=%zu", i);
    }
    (void)fputs(rest, out);
    (void)fclose(out);
    free(seen);
    free(take_text);
    return tree_dump_without(text, (const char *[]){" change=", " policy=", NULL});
}

#endif
