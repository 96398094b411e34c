#include "network.h"

#include <stdio.h>

#include "common/process/process.h"

#define NETWORK_RETRY_MS     500u
#define NETWORK_LOG_EVERY_MS 60000u

enum gfs_err network_check(const struct cs_options *options,
                           char ret_detail[ADVERTISE_DETAIL_BYTES])
{
    char unusable[MASTERS_TEXT_BYTES], listen[ADDR_TEXT_MAX_BYTES], advertised[ADDR_TEXT_MAX_BYTES];
    struct masters masters;
    enum gfs_err err = masters_parse(options->master, &masters, unusable);
    if (err != GFS_OK) {
        snprintf(ret_detail, ADVERTISE_DETAIL_BYTES, "--master: %.200s",
                 unusable[0] != '\0' ? unusable : "too many addresses");
        return err;
    }
    if (addr_resolve(options->listen, 0, listen) != GFS_OK) {
        return GFS_OK; /* reported by the code that listens */
    }
    err = advertise_addr(options->advertise, listen, &masters, advertised, ret_detail);
    const char *master = masters_now(&masters);
    if (err == GFS_OK && addr_is_loopback(advertised) && !addr_is_local(master)) {
        log_event(
            LOG_WARN, "advertises_loopback",
            "addr=%s master=%s hint=\"other machines cannot reach this chunkserver: set --listen\"",
            advertised, master);
    }
    return err;
}

enum gfs_err network_wait(const struct cs_options *options, char ret_detail[ADVERTISE_DETAIL_BYTES])
{
    enum gfs_err err;
    for (uint64_t waited_ms = 0; (err = network_check(options, ret_detail)) == GFS_ERR_CONN;
         waited_ms += NETWORK_RETRY_MS) {
        if (waited_ms % NETWORK_LOG_EVERY_MS == 0) {
            log_event(LOG_WARN, "waiting_for_network", "why='%s' action=\"keeps trying\"",
                      ret_detail);
        }
        if (daemon_wait_for_stop(NETWORK_RETRY_MS)) {
            return GFS_ERR_CANCELLED;
        }
    }
    return err;
}
