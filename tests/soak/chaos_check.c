/* The end of a round: everything is read once more. */
#include <stdlib.h>
#include <string.h>

#include "chaos_client.h"
#include "tests/sim/checksummed.h"

static int say_failed(void)
{
    fprintf(stderr, "%s\n", gfs_last_error());
    return 1;
}

static int final_regions(struct chaos *chaos, uint32_t file)
{
    char path[CHAOS_PATH_BYTES];
    struct gfs_file *reader;
    chaos_region_path(chaos, file, path);
    if (gfs_open(chaos->fs, path, GFS_OPEN_READ, NULL, &reader) != GFS_OK) {
        return say_failed();
    }
    int failed = 0;
    for (uint32_t region = 0; region < CHAOS_REGIONS; region++) {
        if (!chaos_read_region(chaos, CHAOS_FINAL_THREAD, reader, file, region)) {
            failed = say_failed();
        }
    }
    gfs_abandon(reader);
    return failed;
}

static int final_log(struct chaos *chaos)
{
    char path[CHAOS_PATH_BYTES];
    struct gfs_file *reader;
    const void *record = NULL;
    size_t len = 0;
    uint64_t at = 0;
    enum gfs_err err;
    chaos_log_path(chaos, path);
    if (gfs_open(chaos->fs, path, GFS_OPEN_READ, NULL, &reader) != GFS_OK) {
        return say_failed();
    }
    while ((err = gfs_read_record(reader, &at, &record, &len)) == GFS_OK && record != NULL) {
        uint64_t value = checksummed_value(record, 0, len);
        if (value == CHECKSUMMED_TORN) {
            fprintf(stderr, "%s: the record that ends at %llu is torn\n", path,
                    (unsigned long long)at);
            err = GFS_ERR_CORRUPT;
            break;
        }
        chaos_note_record(&chaos->log, value, at - len - GFS_RECORD_HEADER_BYTES, len);
    }
    gfs_abandon(reader);
    return err == GFS_OK ? 0 : say_failed();
}

int chaos_final(struct chaos *chaos)
{
    int failed = 0;
    for (uint32_t file = 0; file < CHAOS_FILES; file++) {
        failed |= final_regions(chaos, file);
    }
    return failed | final_log(chaos);
}
