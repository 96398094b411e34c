#include "shell_complete.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/base.h"
#include "complete.h"
#include "shell_words.h"

#define SHELL_MATCHES_MAX 2000
#define SHELL_LIST_WIDTH  80

struct matches {
    char *words[SHELL_MATCHES_MAX];
    size_t count;
    char *common; /* the prefix of all, also of those that did not fit */
};

static void add_match(void *arg, const char *word, const char *about)
{
    struct matches *matches = arg;
    size_t len = 0;
    if (!matches->common) {
        matches->common = ctl_escape(word, false);
    }
    while (matches->common[len] && matches->common[len] == word[len]) {
        len++;
    }
    while (len > 0 && (matches->common[len] & 0xc0) == 0x80) { /* not half a character */
        len--;
    }
    matches->common[len] = '\0';
    if (matches->count < SHELL_MATCHES_MAX) {
        matches->words[matches->count++] = ctl_escape(word, false);
    }
}

static void add_local_files(struct matches *matches, const char *word)
{
    const char *name = ctl_basename(word);
    char *folder = ctl_escape(word, false);
    folder[name - word] = '\0';
    DIR *dir = opendir(*folder ? folder : ".");
    for (const struct dirent *entry; dir && (entry = readdir(dir)) != NULL;) {
        struct stat st;
        char *path;
        if (strncmp(entry->d_name, name, strlen(name)) != 0 || escape_is_needed(entry->d_name) ||
            (*entry->d_name == '.' && *name != '.')) {
            continue;
        }
        bool is_dir = fstatat(dirfd(dir), entry->d_name, &st, 0) == 0 && S_ISDIR(st.st_mode);
        if (asprintf(&path, "%s%s%s", folder, entry->d_name, is_dir ? "/" : "") >= 0) {
            add_match(matches, path, "");
            free(path);
        }
    }
    if (dir) {
        closedir(dir);
    }
    free(folder);
}

static void add_matches(const struct ctl *ctl, const struct shell_words *words,
                        struct matches *matches)
{
    static const char *const builtins[] = {"cd", "pwd", "exit"};
    struct ctl asked = {.fs = ctl->fs, .cwd = ctl->cwd};
    const char *word = words->words[words->count - 1];
    const char *as_ls[] = {"ls", word};
    if (words->count == 2 && strcmp(words->words[0], "cd") == 0) {
        complete(&asked, as_ls, 2, add_match, matches);
    } else if (complete(&asked, (const char *const *)words->words, words->count, add_match,
                        matches)) {
        add_local_files(matches, word);
    }
    for (size_t i = 0; i < sizeof builtins / sizeof *builtins && words->count == 1; i++) {
        if (strncmp(builtins[i], word, strlen(word)) == 0) {
            add_match(matches, builtins[i], "");
        }
    }
}

static void list_matches(const struct matches *matches, const char *word)
{
    size_t folder_len = (size_t)(ctl_basename(word) - word), column = SHELL_LIST_WIDTH;
    for (size_t i = 0; i < matches->count; i++) {
        const char *name = matches->words[i] + folder_len;
        if (column + strlen(name) >= SHELL_LIST_WIDTH) {
            putchar('\n');
            column = 0;
        }
        column += (size_t)printf("%s  ", name);
    }
    putchar('\n');
}

char *shell_complete(const struct ctl *ctl, const char *line, bool *ret_has_listed)
{
    struct shell_words words;
    struct matches matches = {0};
    char quote, *more = NULL;
    if (!shell_words_split(line, &words, &quote)) {
        return NULL;
    }
    const char *word = words.words[words.count - 1];
    add_matches(ctl, &words, &matches);
    size_t len = matches.common ? strlen(matches.common) : 0;
    if (matches.count > 1 && len <= strlen(word)) {
        list_matches(&matches, word);
        *ret_has_listed = true;
    } else if (len > 0) {
        bool is_whole = matches.count == 1 && matches.common[len - 1] != '/';
        more = shell_words_quote(matches.common + strlen(word), quote, is_whole);
    }
    for (size_t i = 0; i < matches.count; i++) {
        free(matches.words[i]);
    }
    free(matches.common);
    shell_words_release(&words);
    return more;
}
