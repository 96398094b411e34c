/* What a rebuild could not know, for people and programs. */
#include <cjson/cJSON.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/base.h"
#include "rebuild_outcome.h"

#define REPORT_NAME "REBUILD-REPORT"
#define REPORT_LAST                                                                          \
    "names, removals and attributes of the last quarter of a second before the loss may be " \
    "missing, as may those not yet copied to chunkservers by then"

static void add_number(cJSON *object, const char *name, uint64_t value)
{
    char text[24];
    snprintf(text, sizeof(text), "%llu", (unsigned long long)value);
    cJSON_AddRawToObject(object, name, text);
}

static void add_list(cJSON *object, const char *name, const struct rebuild_list *list,
                     const char *format)
{
    cJSON *array = cJSON_AddArrayToObject(object, name);
    for (uint64_t i = 0; array != NULL && i < list->count && i < REBUILD_LIST_MAX; i++) {
        char text[32];
        snprintf(text, sizeof(text), strcmp(format, "handle") == 0 ? "%016llx" : "%llu",
                 (unsigned long long)list->ids[i]);
        cJSON_AddItemToArray(array, cJSON_CreateString(text));
    }
}

static cJSON *make(const struct rebuild_outcome *outcome)
{
    cJSON *object = cJSON_CreateObject();
    if (object == NULL) {
        return NULL;
    }
    add_number(object, "files", outcome->tree.files);
    add_number(object, "directories", outcome->tree.directories);
    add_number(object, "chunks", outcome->chunks.chunks);
    add_number(object, "replicas", outcome->chunks.replicas);
    add_number(object, "chunks_coded", outcome->chunks.coded);
    add_number(object, "parts", outcome->chunks.parts);
    add_number(object, "overlays_not_told", outcome->chunks.reverted);
    add_number(object, "names_unknown", outcome->tree.nameless);
    add_number(object, "directories_unknown", outcome->tree.made);
    add_number(object, "older_names_dropped", outcome->tree.older_names);
    add_number(object, "circles_broken", outcome->tree.circles);
    add_number(object, "names_of_unknown_files", outcome->tree.names_of_nothing);
    add_number(object, "maybe_removed", outcome->doubtful.count);
    add_number(object, "servers_behind", outcome->servers_behind);
    add_number(object, "chunks_lost", outcome->chunks.lost);
    add_number(object, "chunks_shorter_than_told", outcome->chunks.shorter);
    add_number(object, "chunks_longer_than_told", outcome->chunks.longer);
    add_number(object, "chunks_cut_since_told", outcome->chunks.cut);
    add_number(object, "chunks_not_told", outcome->chunks.untold);
    add_number(object, "chunks_of_no_file", outcome->chunks.unnamed);
    add_number(object, "policies", outcome->others_dropped ? 0 : outcome->policies);
    add_number(object, "policies_dropped",
               outcome->policies_dropped + (outcome->others_dropped ? outcome->policies : 0));
    add_number(object, "attributes_dropped", outcome->attributes_dropped);
    add_number(object, "bad_facts", outcome->bad_facts);
    cJSON_AddBoolToObject(object, "settings_dropped", outcome->others_dropped);
    cJSON_AddStringToObject(object, "lost_found", outcome->lost_found);
    cJSON_AddStringToObject(object, "not_known", REPORT_LAST);
    add_list(object, "inodes_without_name", &outcome->nameless, "inode");
    add_list(object, "directories_made", &outcome->made, "inode");
    add_list(object, "inodes_maybe_removed", &outcome->doubtful, "inode");
    add_list(object, "inodes_longer_than_told", &outcome->longer, "inode");
    add_list(object, "lost_chunks", &outcome->lost, "handle");
    return object;
}

enum gfs_err rebuild_report_write(const char *data_dir, const struct rebuild_outcome *outcome)
{
    char path[4200];
    cJSON *object = make(outcome);
    char *text = object != NULL ? cJSON_Print(object) : NULL;
    struct whole_file file = {.fd = -1};
    cJSON_Delete(object);
    if (text == NULL) {
        return GFS_ERR_NO_MEMORY;
    }
    snprintf(path, sizeof(path), "%.4000s/" REPORT_NAME, data_dir);
    unlink(path);
    bool done = whole_file_begin(&file, data_dir, REPORT_NAME) &&
                whole_file_write(&file, text, strlen(text)) && whole_file_write(&file, "\n", 1) &&
                whole_file_end(&file);
    whole_file_abandon(&file);
    free(text);
    return done ? GFS_OK : GFS_ERR_LOCAL;
}
