#include "nearest.h"

#include <stdbool.h>
#include <string.h>

#include "common/base/data/data.h"

#define NEAREST_BYTES_MAX 48u

struct nearest nearest_to(const char *word, size_t word_bytes)
{
    return (struct nearest){.word = word, .word_bytes = word_bytes, .changes = word_bytes / 3 + 1};
}

static bool is_same(char a, char b)
{
    return (a == '_' ? '-' : a) == (b == '_' ? '-' : b);
}

/* Edit distance: insertions, deletions, substitutions and swaps of neighbours. */
static size_t changes_between(const char *a, size_t a_bytes, const char *b, size_t b_bytes)
{
    size_t rows[3][NEAREST_BYTES_MAX + 1];

    for (size_t j = 0; j <= b_bytes; j++)
        rows[0][j] = j;
    for (size_t i = 1; i <= a_bytes; i++) {
        size_t *row = rows[i % 3], *above = rows[(i + 2) % 3], *before = rows[(i + 1) % 3];

        row[0] = i;
        for (size_t j = 1; j <= b_bytes; j++) {
            row[j] = min_u64(min_u64(above[j], row[j - 1]) + 1,
                             above[j - 1] + !is_same(a[i - 1], b[j - 1]));
            if (i > 1 && j > 1 && is_same(a[i - 1], b[j - 2]) && is_same(a[i - 2], b[j - 1]))
                row[j] = min_u64(row[j], before[j - 2] + 1);
        }
    }
    return rows[a_bytes % 3][b_bytes];
}

void nearest_try(struct nearest *nearest, const char *known)
{
    size_t known_bytes = strlen(known), changes;

    if (nearest->word_bytes > NEAREST_BYTES_MAX || known_bytes > NEAREST_BYTES_MAX)
        return;
    changes = changes_between(nearest->word, nearest->word_bytes, known, known_bytes);
    if (changes < nearest->changes) {
        nearest->changes = changes;
        nearest->best = known;
    }
}
