"""The planted bugs of erasure coding, in the format of mutants.py."""

RUN = "master/chunks/coding/service_convert_run.c"
STRIPES = "master/fs/files/stripes.c"
DIRECT = "master/chunks/coding/service_direct.c"
SAFETY = "master/chunks/placement/safety.c"

CODING_MUTANTS = [
    ("coding: auto ignores racks", SAFETY,
     "    plan->refusal = plan->copies > CODE_PARITY_MAX + 1",
     "    plan->safety.racks = 0;\n    plan->refusal = plan->copies > CODE_PARITY_MAX + 1"),
    ("coding: a code replaces any goal", SAFETY,
     "firm_goal = policy->goal > USUAL_GOAL", "firm_goal = false"),
    ("coding: an overlay has only the goal of its file",
     "master/chunks/coding/service_convert_commit.c",
     "    service_raise_goal(service, file, overlay);\n", ""),
    ("coding: a conversion outlives the policy that asked for it",
     "master/chunks/coding/service_convert_commit.c",
     "!job->is_for_writer && !planner_allows(job, file, chunk)", "false"),
    ("coding: a chunk that was written meanwhile is switched to its parts", RUN,
     " || lease_is_known(service_leases(job->service), chunk->handle)", ""),
    ("coding: a chunk is switched although a lease has come and gone",
     "master/chunks/coding/convert_job.c", " && origin->version == now->version", "",
     "test_convert"),
    ("coding: bytes that are not committed yet are left out", RUN,
     "grant->version, grant->agreed_bytes, &now);", "grant->version, chunk->length_bytes, &now);"),
    ("coding: replicas are deleted before the switch is durable", RUN,
     "    service_save_as(service, service_changes(service), SAVE_NOW, &job->wait);\n",
     "    service_save(service);\n"
     "    durable(&job->wait, GFS_OK);\n"),
    ("coding: a machine gets one part too many", "master/chunks/placement/part_placement.c",
     "machine_uses >= code.parity ||", "machine_uses > code.parity ||"),
    ("coding: a server gets two parts", "master/chunks/placement/part_placement.c",
     " || spread_has(others, server) ||", " ||"),
    ("coding: truncated bytes come back from the parts", STRIPES,
     "if (striping.coded_bytes > length_bytes) {", "if (false) {"),
    ("coding: filled segments are not journaled", STRIPES,
     "        striping.filled |= segments;\n",
     "        record_put_chunk(ns, chunk, changes);\n        striping.filled |= segments;\n"
     "        chunkmap_set_overlay(ns_chunkmap(ns), chunk, &striping);\n        return err;\n"),
    ("coding: a replica that missed a fill stays good", "master/chunks/coding/convert_job.c",
     "if (kind == CONVERT_OVERLAY) {", "if (kind == CONVERT_OVERLAY || kind == CONVERT_FILL) {"),
    ("coding: a writer does not wait for the fill", "client/lib/write/write_window.c",
     "    return write_lease_allows(", "    return true || write_lease_allows("),
    ("coding: a conversion ignores what was added to the overlay", "chunkserver/build/source.c",
     " || source->striping.has_overlay) {", ") {"),
    ("coding: a decoded block is not checked", "common/coding/stripe.c",
     "if ((coder->outputs >> part & 1) && bytes > 0 &&", "if (false &&"),
    ("coding: a lost part is not rebuilt", "master/chunks/repair/repair_judge.c",
     "    if (view->now_ms < view->limits.last_from_ms) {\n        return REPAIR_AWAITED;\n    }\n"
     "    if (parts->sound", "    return REPAIR_AWAITED;\n    if (parts->sound"),
    ("coding: direct stripes have wrong CRCs", "client/lib/direct/direct_chunk.c",
     "(ProtobufCBinaryData){code_crc_table_bytes(chunk->length_bytes), chunk->crc_table};",
     "(ProtobufCBinaryData){code_crc_table_bytes(1), chunk->crc_table};"),
    ("coding: the parts of a dead writer stay", DIRECT,
     "if (is_over(service, reservation) &&", "if (false &&"),
]
