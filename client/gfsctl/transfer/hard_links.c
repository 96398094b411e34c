#include "hard_links.h"

#include <assert.h>
#include <stdlib.h>
#include <uthash.h>

struct hard_links_file {
    struct side_id id;
    struct copy_job *first, *last;
    uint32_t name_count;
    UT_hash_handle hh;
};

static struct copy_job *take_names(struct hard_links *links, struct hard_links_file *file)
{
    struct copy_job *names = file->first;
    assert(links->held_count >= file->name_count);
    links->held_count -= file->name_count;
    HASH_DEL(links->files, file);
    free(file);
    return names;
}

struct copy_job *hard_links_add(struct hard_links *links, struct copy_job *take_job)
{
    struct hard_links_file *file = NULL;
    HASH_FIND(hh, links->files, &take_job->file.id, sizeof(struct side_id), file);
    if (file) {
        file->last->next = take_job;
    } else {
        file = ctl_alloc(sizeof *file);
        *file = (struct hard_links_file){.id = take_job->file.id, .first = take_job};
        HASH_ADD(hh, links->files, id, sizeof(struct side_id), file);
    }
    file->last = take_job;
    file->name_count++;
    links->held_count++;
    return file->name_count >= take_job->file.nlink ? take_names(links, file) : NULL;
}

struct copy_job *hard_links_take_oldest(struct hard_links *links)
{
    return links->files ? take_names(links, links->files) : NULL;
}
