/* The turn for the next part of a chunk report, as leader and followers put it into replies. */
#include "master/cluster/servers/servers.h"
#include "replicas.h"

static Gfs__ReportTurn book(struct report_pace *pace, const struct registry *registry,
                            const struct registry_server *server, bool is_rolling)
{
    enum report_class full = server->known ? REPORT_CLASS_REPEATED : REPORT_CLASS_FIRST;
    Gfs__ReportTurn turn = GFS__REPORT_TURN__INIT;
    turn.chunks_max = REPORT_PART_CHUNKS;
    turn.pause_ms = report_pace_book(pace, is_rolling ? REPORT_CLASS_ROLLING : full,
                                     server->load.chunk_count, registry->count, clock_now_us());
    return turn;
}

Gfs__ReportTurn service_book_turn(struct report_pace *pace, const struct registry *registry,
                                  const struct registry_server *server,
                                  const Gfs__ChunkReportRequest *part)
{
    if (part == NULL) {
        return book(pace, registry, server, false);
    }
    if (part->kind == GFS__REPORT_KIND__REPORT_KIND_UNPACED) {
        return (Gfs__ReportTurn)GFS__REPORT_TURN__INIT;
    }
    return book(pace, registry, server,
                part->kind == GFS__REPORT_KIND__REPORT_KIND_ROLLING || part->last == UINT64_MAX);
}

bool service_defer_part(struct report_pace *pace, const struct registry *registry,
                        const struct registry_server *server, struct rpc_request *request)
{
    const Gfs__ChunkReportRequest *part = (const void *)request->msg;
    if (part->kind == GFS__REPORT_KIND__REPORT_KIND_UNPACED ||
        !report_pace_is_behind(pace, part->n_chunks, clock_now_us())) {
        return false;
    }
    Gfs__ReportTurn turn =
        book(pace, registry, server, part->kind == GFS__REPORT_KIND__REPORT_KIND_ROLLING);
    Gfs__ChunkReportReply reply = GFS__CHUNK_REPORT_REPLY__INIT;
    turn.repeat = true;
    reply.turn = &turn;
    rpc_reply(request, &reply.base, NULL);
    return true;
}
