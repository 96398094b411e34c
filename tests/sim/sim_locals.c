#include "sim_locals.h"

#include <assert.h>
#include <link.h>
#include <string.h>

static struct {
    char *current;
    size_t len_bytes;
    struct sim_locals first;
} program;

static int find_segment(struct dl_phdr_info *object, size_t size_bytes, void *arg)
{
    for (size_t i = 0; i < object->dlpi_phnum; i++) {
        if (object->dlpi_phdr[i].p_type == PT_TLS) {
            program.current = object->dlpi_tls_data;
            program.len_bytes = object->dlpi_phdr[i].p_memsz;
        }
    }
    return 1; /* the libraries follow */
}

/* Before any code has changed them. */
static __attribute__((constructor)) void keep_first(void)
{
    dl_iterate_phdr(find_segment, NULL);
    assert(program.current != NULL && program.len_bytes <= SIM_LOCALS_MAX_BYTES);
    memcpy(program.first.bytes, program.current, program.len_bytes);
}

void sim_locals_init(struct sim_locals *locals)
{
    memcpy(locals->bytes, program.first.bytes, program.len_bytes);
}

void sim_locals_swap(struct sim_locals *locals)
{
    char kept[SIM_LOCALS_MAX_BYTES];
    memcpy(kept, program.current, program.len_bytes);
    memcpy(program.current, locals->bytes, program.len_bytes);
    memcpy(locals->bytes, kept, program.len_bytes);
}
