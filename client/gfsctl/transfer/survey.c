#include "survey.h"

#include <stdlib.h>

static bool is_over(const struct survey *survey)
{
    return atomic_load(&survey->is_stopped) || ctl_is_over(&survey->ctl);
}

/* The recursion is as deep as the longest path. */
static void visit(struct survey *survey, const char *path)
{
    void *dir = survey->side.ops->open_dir(&survey->side, path);
    struct side_entry entry;
    while (dir && !is_over(survey) &&
           survey->side.ops->next(&survey->side, dir, &entry) == CTL_OK && entry.name) {
        if (entry.kind == SIDE_DIR) {
            char *below = ctl_join(path, entry.name);
            visit(survey, below);
            free(below);
        } else {
            survey->files++;
            survey->bytes += entry.kind == SIDE_FILE ? entry.size_bytes : 0;
        }
    }
    if (dir)
        survey->side.ops->close_dir(dir);
}

static void *run(void *arg)
{
    struct survey *survey = arg;
    visit(survey, survey->path);
    atomic_store(&survey->is_complete, !is_over(survey));
    return NULL;
}

void survey_begin(struct survey *survey, const struct side *side, const char *path)
{
    (void)side_silence(side, &survey->side, &survey->ctl);
    survey->path = path;
    survey->is_running = pthread_create(&survey->thread, NULL, run, survey) == 0;
}

void survey_end(struct survey *survey)
{
    atomic_store(&survey->is_stopped, true);
    if (survey->is_running)
        pthread_join(survey->thread, NULL);
    survey->is_running = false;
}
