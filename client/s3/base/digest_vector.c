#include "digest_vector.h"

#ifdef __x86_64__

#include <cpuid.h>
#include <immintrin.h>

#define BLOCK_BYTES 64U
/* Only 256 bits of each register are used, because wider operations lower the clock rate. */
#define AVX512 __attribute__((target("avx512vl")))

#define ROTATE_RIGHT(x, bits) ((x) >> (bits) | (x) << (32 - (bits)))
/* A bitwise function of three words, by its truth table. */
#define LOGIC(table, x, y, z) \
    ((DIGEST_WORDS)_mm256_ternarylogic_epi32((__m256i)(x), (__m256i)(y), (__m256i)(z), table))
#define CHOOSE(x, y, z)   LOGIC(0xca, x, y, z)
#define MAJORITY(x, y, z) LOGIC(0xe8, x, y, z)
#define PARITY(x, y, z)   LOGIC(0x96, x, y, z)
#define MD5_I(x, y, z)    LOGIC(0x39, x, y, z)

static const uint32_t MD5_SINES[64] = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391,
};
static const uint8_t MD5_SHIFTS[4][4] = {
    {7, 12, 17, 22},
    {5, 9, 14, 20},
    {4, 11, 16, 23},
    {6, 10, 15, 21},
};
static const uint32_t SHA256_ROOTS[64] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

/* Eight little-endian words of each lane. Interleaving the rows three times transposes them. */
AVX512 static inline void load_words(const struct digest_vector *vector, size_t offset,
                                     DIGEST_WORDS *ret_words)
{
    const __m256i low = _mm256_setr_epi32(0, 8, 1, 9, 2, 10, 3, 11);
    const __m256i high = _mm256_setr_epi32(4, 12, 5, 13, 6, 14, 7, 15);
    __m256i rows[4][DIGEST_LANES];
#pragma GCC unroll 16
    for (size_t i = 0; i < DIGEST_LANES; i++) {
        rows[0][i] = _mm256_loadu_si256((const void *)(vector->data[i] + offset));
    }
#pragma GCC unroll 16
    for (size_t pass = 0; pass < 3; pass++) {
#pragma GCC unroll 16
        for (size_t i = 0; i < DIGEST_LANES; i++) {
            rows[pass + 1][i] =
                _mm256_permutex2var_epi32(rows[pass][i / 2], i % 2 == 0 ? low : high,
                                          rows[pass][i / 2 + 4]);
        }
    }
#pragma GCC unroll 16
    for (size_t i = 0; i < DIGEST_LANES; i++) {
        ret_words[i] = (DIGEST_WORDS)rows[3][i];
    }
}

AVX512 static void md5_blocks(struct digest_vector *vector, size_t len_bytes)
{
    for (size_t at = 0; at < len_bytes; at += BLOCK_BYTES) {
        DIGEST_WORDS words[16];
        load_words(vector, at, words);
        load_words(vector, at + BLOCK_BYTES / 2, words + 8);
        DIGEST_WORDS a = vector->state[0];
        DIGEST_WORDS b = vector->state[1];
        DIGEST_WORDS c = vector->state[2];
        DIGEST_WORDS d = vector->state[3];
#pragma GCC unroll 64
        for (size_t i = 0; i < 64; i++) {
            const size_t word[] = {i, 5 * i + 1, 3 * i + 5, 7 * i};
            const DIGEST_WORDS mixed[] = {CHOOSE(b, c, d), CHOOSE(d, b, c), PARITY(b, c, d),
                                          MD5_I(b, c, d)};
            DIGEST_WORDS sum = a + MD5_SINES[i] + words[word[i / 16] % 16];
            __asm__("" : "+v"(sum)); /* or the compiler makes these additions wait for b */
            sum += mixed[i / 16];
            a = d;
            d = c;
            c = b;
            b += ROTATE_RIGHT(sum, 32 - MD5_SHIFTS[i / 16][i % 4]);
        }
        vector->state[0] += a;
        vector->state[1] += b;
        vector->state[2] += c;
        vector->state[3] += d;
    }
}

/* Replaces 16 words of the message schedule by the next 16. */
AVX512 static inline void sha256_schedule(DIGEST_WORDS *words)
{
#pragma GCC unroll 16
    for (size_t i = 0; i < 16; i++) {
        DIGEST_WORDS x = words[(i + 1) % 16];
        DIGEST_WORDS y = words[(i + 14) % 16];
        words[i] += words[(i + 9) % 16] + PARITY(ROTATE_RIGHT(x, 7), ROTATE_RIGHT(x, 18), x >> 3) +
                    PARITY(ROTATE_RIGHT(y, 17), ROTATE_RIGHT(y, 19), y >> 10);
    }
}

/* 16 rounds; `v` has the variables a to h. */
AVX512 static inline void sha256_rounds(DIGEST_WORDS *v, const DIGEST_WORDS *words,
                                        const uint32_t *roots)
{
#pragma GCC unroll 16
    for (size_t i = 0; i < 16; i++) {
        DIGEST_WORDS t1 =
            v[7] + roots[i] + words[i] + CHOOSE(v[4], v[5], v[6]) +
            PARITY(ROTATE_RIGHT(v[4], 6), ROTATE_RIGHT(v[4], 11), ROTATE_RIGHT(v[4], 25));
        DIGEST_WORDS t2 =
            MAJORITY(v[0], v[1], v[2]) +
            PARITY(ROTATE_RIGHT(v[0], 2), ROTATE_RIGHT(v[0], 13), ROTATE_RIGHT(v[0], 22));
#pragma GCC unroll 16
        for (size_t j = 7; j > 0; j--) {
            v[j] = v[j - 1];
        }
        v[4] += t1;
        v[0] = t1 + t2;
    }
}

AVX512 static void sha256_blocks(struct digest_vector *vector, size_t len_bytes)
{
    const __m256i swap = _mm256_broadcastsi128_si256(
        _mm_setr_epi8(3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12));
    for (size_t at = 0; at < len_bytes; at += BLOCK_BYTES) {
        DIGEST_WORDS words[16];
        DIGEST_WORDS v[8];
        load_words(vector, at, words);
        load_words(vector, at + BLOCK_BYTES / 2, words + 8);
#pragma GCC unroll 16
        for (size_t i = 0; i < 16; i++) {
            words[i] = (DIGEST_WORDS)_mm256_shuffle_epi8((__m256i)words[i], swap);
        }
#pragma GCC unroll 16
        for (size_t i = 0; i < 8; i++) {
            v[i] = vector->state[i];
        }
        for (size_t round = 0; round < 64;
             round += 16) { /* unrolled, it outgrows the decoder's cache */
            if (round > 0) {
                sha256_schedule(words);
            }
            sha256_rounds(v, words, SHA256_ROOTS + round);
        }
#pragma GCC unroll 16
        for (size_t i = 0; i < 8; i++) {
            vector->state[i] += v[i];
        }
    }
}

digest_vector_fn *digest_vector_md5(void)
{
    return __builtin_cpu_supports("avx512vl") ? md5_blocks : NULL;
}

/* With SHA instructions, a message alone is several times as fast as in a lane. */
digest_vector_fn *digest_vector_sha256(void)
{
    unsigned unused = 0;
    unsigned features = 0;
    __get_cpuid_count(7, 0, &unused, &features, &unused, &unused);
    return __builtin_cpu_supports("avx512vl") && (features & bit_SHA) == 0 ? sha256_blocks : NULL;
}

#else

digest_vector_fn *digest_vector_md5(void)
{
    return NULL;
}

digest_vector_fn *digest_vector_sha256(void)
{
    return NULL;
}

#endif
