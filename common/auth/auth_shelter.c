/*
 * auth_shelter: private keys stay out of core dumps. Floor 3.
 *
 * libcrypto keeps the secret part of a key in its secure heap, if there is one. Its temporary PEM
 * and DER buffers are in the ordinary heap and are freed without wiping, so we wipe them while a
 * credential is read.
 */
#include <malloc.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/crypto.h>

#include "auth_int.h"

/* A handshake needs one or two pieces of 32 bytes, for its ephemeral key. */
#define SHELTER_BYTES       (4 << 20)
#define SHELTER_PIECE_BYTES 32

static _Thread_local bool clears, shelters;
static void *landmark; /* in the secure heap; constant once there are threads */

/* Asking libcrypto takes a lock: skip that for addresses far from the secure heap. */
static bool is_sheltered(const void *memory)
{
    return landmark &&
           (uintptr_t)memory - (uintptr_t)landmark + SHELTER_BYTES < 2 * SHELTER_BYTES &&
           CRYPTO_secure_allocated(memory);
}

static void *get(size_t bytes, const char *file, int line)
{
    /* Half of the secure heap is reserved for handshakes. */
    bool has_room = shelters && landmark && CRYPTO_secure_used() < SHELTER_BYTES / 2;
    void *memory = has_room ? OPENSSL_secure_malloc(bytes) : NULL;

    return memory ? memory : malloc(bytes);
}

static void give_back(void *memory, const char *file, int line)
{
    if (is_sheltered(memory)) {
        OPENSSL_secure_free(memory);
        return;
    }
    if (clears && memory)
        explicit_bzero(memory, malloc_usable_size(memory));
    free(memory);
}

static void *get_more(void *memory, size_t bytes, const char *file, int line)
{
    bool was_sheltered = is_sheltered(memory);
    size_t old_bytes =
        was_sheltered ? CRYPTO_secure_actual_size(memory) : malloc_usable_size(memory);
    void *more;

    if (!clears && !was_sheltered)
        return realloc(memory, bytes);
    more = bytes > 0 ? malloc(bytes) : NULL;
    if (more && memory)
        memcpy(more, memory, old_bytes < bytes ? old_bytes : bytes);
    if (more || bytes == 0)
        give_back(memory, file, line);
    return more;
}

void auth_shelter_keys(void)
{
    if (CRYPTO_secure_malloc_initialized())
        return;
    CRYPTO_set_mem_functions(get, get_more, give_back);
    if (CRYPTO_secure_malloc_init(SHELTER_BYTES, SHELTER_PIECE_BYTES))
        landmark = OPENSSL_secure_malloc(1);
}

/* If a library has started libcrypto, its cleanup would come only after a check for leaks, which
 * cannot see the pointers in the secure heap. */
__attribute__((constructor)) static void clean_up_in_time(void)
{
    if (landmark != NULL) {
        (void)atexit(OPENSSL_cleanup);
    }
}

void auth_shelter_allocations(bool is_on)
{
    shelters = is_on;
}

void auth_shelter_begin(void)
{
    clears = true;
}

void auth_shelter_end(void)
{
    clears = false;
}
