"""Planted bugs: does the simulator find each of them? (make sim-mutants)

    BUILD=build tests/sim/mutants.py [--seeds 2000] [--only TEXT]...

Each is one replacement in one source file, made in a copy; the object is compiled in BUILD/mutants
and linked with the objects of BUILD/tests/sim, and seeds run until one fails that the program
without the bug passes. A mutant that no seed fails on shows a check, or a kind of work, that is
missing: then this fails. So does one whose text is not in the source any more.

A mutant removes one guard. If a second guard hides that, script the situation in which only the
first protects. If the simulator cannot reach it, the row ends with the unit test that must fail.
"""

import argparse
import collections
import json
import os
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from mutants_async import ASYNC_MUTANTS
from mutants_coding import CODING_MUTANTS
from mutants_mounts import MOUNT_MUTANTS
from mutants_restart import RESTART_MUTANTS
from mutants_snapshots import SNAPSHOT_MUTANTS
from mutants_versions import VERSIONS_MUTANTS
from mutants_worklists import WORKLIST_MUTANTS

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = os.environ.get("BUILD", "build")
STEP = 100  # seeds of one run
FAILED = re.compile(r"seed (\d+): FAILED.*")
UNIT_FAILED = re.compile(r"\[  FAILED  \] (\w+)")

# A row of the lists below. Its name is the bug in words.
Mutant = collections.namedtuple("Mutant", "name file old new unit", defaults=[""])
MUTANTS = [
    ("rollback: the marks of chunkservers are not checked", "master/cluster/lineage/service_lineage.c",
     "lineage != NULL ? lineage_judge(lineage, msg->mark) : LINEAGE_KNOWN",
     "lineage != NULL ? LINEAGE_KNOWN : LINEAGE_KNOWN"),
    ("rollback: a chunkserver forgets its mark at a restart", "chunkserver/server/cs_mark.c",
     "        mark->latest = unpack(&mark->file);\n", ""),
    ("sessions: a punched chunk keeps its data", "master/fs/files/holes.c",
     "        ns_release_chunk(ns, file, i, now_ms, changes);\n", ""),
    ("rollback: handles that no run issued prove nothing", "master/cluster/lineage/lineage.c",
     "    return low < lineage->count && handle >=", "    return false && handle >="),
    ("rollback: a start on a copy issues the same handles", "master/cluster/lineage/lineage.c",
     "is_new_cluster ? next : first_handle(", "is_new_cluster || !is_origin ? next : first_handle("),
    ("rollback: the master deletes before the chunkservers have reported",
     "master/cluster/lineage/service_lineage.c",
     "return module_lineage(service)->confirmed && !service_is_outdated(service);",
     "return !service_is_outdated(service);"),
    ("rollback: the master copies its metadata before the chunkservers have reported",
     "master/cluster/lineage/service_lineage.c", "module_lineage(service)->exports && ", ""),
    ("rollback: an outdated master copies its metadata", "master/cluster/lineage/service_lineage.c",
     "->exports && !service_is_outdated(service);", "->exports;", "test_master_collect"),
    ("rollback: the later version of a fork replaces the right one",
     "master/chunks/replicas/service_report.c",
     "    if (origin == NULL || !origin->forked) {", "    if (origin == NULL || true) {"),
    ("rollback: later appends stay hidden", "master/chunks/replicas/service_lengths.c",
     "        grow(service, chunk, length->shortest_bytes);\n", ""),
    ("rollback: a copy on write uses a handle that is not recorded",
     "master/fs/snapshots/service_cow.c",
     "        err = lineage_reserve_handle(cow->to_handle, service_changes(service));\n", ""),
    ("a master without its file EPOCH uses its last epoch again", "master/master.c",
     "        least = lineage_last_epoch(master->lineage);\n", ""),
    ("no server joins a new chunk that has lost one of two replicas",
     "master/chunks/lease/service_lease_chunk.c",
     "full == 0 && (writable == 0 || up.length_bytes > 0)", "full == 0"),
    ("no server joins a committed chunk whose server is full",
     "master/chunks/lease/service_lease_chunk.c",
     "full == 0 && (writable == 0 || up.length_bytes > 0)", "writable == 0 || up.length_bytes > 0"),
    ("overload: a chunk with acknowledged bytes is replaced",
     "master/chunks/write/service_chunks.c", " && !should_keep(op, chunk)", ""),
    ("overload: a chunk is replaced under another writer", "master/chunks/write/service_chunks.c",
     ".may_be_shared = msg->may_be_shared,", ".may_be_shared = false,"),
    ("overload: a writer gives up after a few tries", "client/lib/write/write_window.c",
     "if (at.now_ms >= deadline_ms)", "if (at.now_ms >= deadline_ms || chunk->tries > 4)"),
    ("overload: appenders and readers give up after a few tries", "client/lib/retry/retry.c",
     "if (now_ms + wait_ms >= retry->deadline_ms)",
     "if (now_ms + wait_ms >= retry->deadline_ms || retry->tries > 3)"),
    ("sessions: locks pass on without fencing", "master/chunks/lease/service_fence.c",
     "if (expires_ms <= now_ms || chunk->references > 1)", "if (true)"),
    ("sessions: a new leader does not fence a session that never reclaimed",
     "master/chunks/lease/service_fence.c",
     "(!fence->unknown_files || now_ms >= inherited_expiry_ms(service))", "true"),
    ("sessions: locks are granted in the grace period", "master/fs/locks/request_lock.c",
     "service_awaits_locks(op->service, file->inode)", "false"),
    ("sessions: a lock is granted outside the scope", "master/fs/sessions/session_scopes.c",
     "if (inode_filter_add(&wider, key)) {", "if (false) {"),
    ("sessions: a held lock leaves the scope", "master/fs/sessions/session_scopes.c",
     "inode_filter_add(&needed, lock_key(service, watch->of->inode));", ""),
    ("sessions: a new leader forgets reclaimed locks", "master/fs/locks/service_locks.c",
     "return lock_table_reclaim(module_locks(service)->table, lock->inode, &range);", "return GFS_OK;"),
    ("sessions: a shared lock is granted beside an exclusive one", "common/locks/lock_set.c",
     "(a->mode == LOCK_MODE_EXCLUSIVE || b->mode", "(false || b->mode"),
    ("sessions: a removed name stays in the link count", "master/fs/inodes/link_table.c",
     "    table->nlink =\n", "    table->nlink = true ? table->nlink :\n"),
    ("sessions: an unlinked open file keeps a link count of 1", "master/fs/inodes/link_table.c",
     "== NULL) {\n        return 0;", "== NULL) {\n        return 1;"),
    ("sessions: an open file is freed with its last name",
     "master/fs/sessions/session_files.c", "ns_hold(service_ns(service), inode);", ""),
    ("sessions: an unlinked file is freed in the grace period",
     "master/fs/sessions/session_life.c", "ns_hold_all(service_ns(service), true);", ""),
    ("sessions: an unlinked file outlives its last close",
     "master/fs/sessions/session_files.c", "ns_unhold(service_ns(service), inode);", ""),
    ("data is acknowledged before it is synced", "chunkserver/store/log/store_log.c",
     "&log->batch, log->opts.sync)", "&log->batch, false)"),
    ("a bulk commit is acknowledged before its flush", "chunkserver/store/store_commit.c",
     "    store_flusher_begin(store);\n",
     "    batch_done(store, GFS_OK);\n    store->item_count = 0;\n    store_flusher_begin(store);\n"),
    ("a torn commit of a segment is kept", "chunkserver/store/log/segment.c",
     "    at = whole ? sector_after(", "    whole = true;\n    at = whole ? sector_after("),
    ("a secondary that failed is taken for one that has it", "chunkserver/mutation/mutation_order.c",
     "} else if (err != GFS_OK) {\n        if (!op->failed)",
     "} else if (err == GFS_ERR_INVAL) {\n        if (!op->failed)"),
    ("the master's journal answers before it is durable", "master/core/journal/journal_kv.c",
     "kv_write(arg, batch, true)", "kv_write(arg, batch, false)"),
    ("a read does not wait for the journal", "master/core/service/service_reads.c",
     "        require_targets(&deps, request);\n", ""),
    ("a read does not wait for a rename above it", "master/fs/tree/pending.c",
     "        pending_mark_name(pending, id, name);\n", ""),
    ("a read does not wait for a new length", "master/fs/tree/pending.c",
     "        pending_mark_id(pending, PENDING_INODE, id);\n", ""),
    ("a version is granted before the journal has it", "master/chunks/lease/lease_rounds.c",
     "    if (any) {\n        lease->state = LEASE_RECONCILING;\n    } else {\n        "
     "start_write(table, lease);\n    }",
     "    if (any) {\n        lease->state = LEASE_RECONCILING;\n    } else {\n        "
     "start_write(table, lease);\n        start_grant(table, lease);\n    }"),
    ("a grant behind a late one of an older version knows no appends", "chunkserver/control/grant.c",
     "mutation_leads(cs->mutations, msg->handle, msg->version,",
     "mutation_is_leased(cs->mutations, msg->handle,"),
    ("a term is not checked by a chunkserver", "chunkserver/chunkserver.c",
     "request->term != atomic_load(&cs->term)", "false"),
    ("tokens are not looked at by chunkservers", "chunkserver/chunkserver.c",
     "if (right != GFS_OK)", "if (false)"),
    ("a chunkserver needs no token at another one", "chunkserver/server/rights.c",
     "who && who->role != AUTH_ROLE_MASTER &&",
     "who && who->role != AUTH_ROLE_MASTER && who->role != AUTH_ROLE_CHUNKSERVER &&"),
    ("any chunkserver may say what is settled", "chunkserver/server/rights.c",
     "return check_settle(tokens, who, (const Gfs__SettleRequest *)request->msg);", "return GFS_OK;"),
    ("whose a file is is not looked at by the master", "master/core/service/service_access.c",
     "request->user.ids == NULL || gfs_msg_right(", "true || gfs_msg_right("),
    ("a server registers before its disk has the term", "chunkserver/control/cs_master.c",
     "if (cs_stamp_begin(cs, register_send))\n        return;", "register_send(cs);\n    return;"),
    ("a lease is used past its margin", "chunkserver/control/orders.c",
     "lease_ms > margin_ms ? from_ms + lease_ms - margin_ms : from_ms",
     "from_ms + lease_ms + margin_ms"),
    ("replicas are not reconciled", "master/chunks/lease/lease_rounds.c",
     "bool same = !lease->bad[i] && lease->serials[i] == lease->serials[source] &&",
     "bool same = true || lease->serials[i] == lease->serials[source] &&"),
    ("reconciliation takes over the serial and not the bytes", "chunkserver/repair/pull.c",
     "    while (pull->block < end && block_match(pull, pull->block) == BLOCK_EQUAL)",
     "    while (pull->block < end)"),
    ("a version may be carried on by one that gave no clear answer", "master/chunks/lease/lease_rounds.c",
     "    if (unclear) {\n        start_raise(table, lease);\n        return false;\n    }\n", ""),
    ("a replica of an older version counts as good", "master/chunks/replicas/report.c",
     "if (replica->version < chunk->version)", "if (false)"),
    ("reads show what is not settled", "chunkserver/read/read_serve.c",
     "return job->request->peer_role == GFS_ROLE_CHUNKSERVER || msg->unsettled ||",
     "return true || msg->unsettled ||"),
    ("what a stop leaves in doubt is taken for settled", "chunkserver/read/settle.c",
     "if (chunks[i].unsettled)", "if (false)"),
    ("a retried append is not known", "chunkserver/mutation/mutation_order.c",
     "err = chunk->window ? window_find(chunk->window, op->producer, op->sequence, &entry)",
     "err = false ? window_find(chunk->window, op->producer, op->sequence, &entry)"),
    ("the window of appends is lost with the process", "chunkserver/control/grant.c",
     "if (entries[i].length_bytes > 0)", "if (entries[i].length_bytes == UINT32_MAX)"),
    ("an append is answered before the master knows the length", "chunkserver/write/append.c",
     "if (lease && lease->version == write->op.version && lease->told_bytes >= write->told_bytes)",
     "if (lease && lease->version == write->op.version)"),
    ("leases of what is in the trash go on", "master/chunks/lease/service_removed.c",
     " || removed->seen != removals", ""),
    ("the first removal alone ends leases", "master/chunks/lease/service_removed.c",
     "removed->seen != removals", "removed->seen == 0"),
    ("the trash expires by the wall clock", "master/fs/tree/namespace_past.c",
     "if (ns_past_age_ms(ns, past) >= keep_ms)", "if (now_ms - past->to_ms >= keep_ms)"),
    ("the uptime follows a step of the wall clock", "master/core/service/service_clock.c",
     "    module_clock(service)->wall_offset_ms = offset_ms;\n",
     "    module_clock(service)->wall_offset_ms = offset_ms;\n"
     "    ns_uptime_set(service_ns(service), ns_uptime_ms(service_ns(service)) + step_ms);\n"),
    ("a copy on write is left out", "master/chunks/write/service_chunks.c",
     "if (chunk->references > 1) {", "if (false) {"),
    ("a snapshot does not end leases", "master/fs/snapshots/service_snapshot_settle.c",
     "may_have_lease(snapshot->service, chunk) || ", ""),
    ("a snapshot does not settle writes that are in doubt",
     "master/fs/snapshots/service_snapshot_settle.c", " || may_be_in_doubt(snapshot, chunk)", ""),
    ("what was not committed shows in a snapshot", "master/chunks/map/update.c",
     "chunk->truncating = 1; /* its uncommitted", "/* its uncommitted"),
    ("the watermark moves without a flush", "chunkserver/store/index/store_index.c",
     "        err = kv_flush(index->kv);\n", ""),
    ("a merged block in memory is read after a write", "chunkserver/store/store_backlog.c",
     "store_extents_equal(extents, count, merged->extents, merged->extent_count)", "true"),
    ("a compacted tail is cut one record too early", "chunkserver/store/store_compact.c",
     "compact->plan.from_seq - 1);", "compact->plan.from_seq - 2);"),
    ("a copy keeps its source's serials", "chunkserver/store/store_stage.c",
     "        record.serial = copy_serial(item->mutation);\n", ""),
    ("a replayed copy asks the index", "chunkserver/store/index/store_delta.c",
     "return record->map != NULL ? apply_map(delta, record) : apply_copy(delta, record);",
     "return apply_copy(delta, record);"),
    ("a lease counts as granted during a round", "master/chunks/lease/lease_table.c",
     "lease->state != LEASE_GRANTED || now_ms >= lease->expires_ms", "now_ms >= lease->expires_ms",
     "test_lease_granted"),
    ("a lease counts as granted after it has expired", "master/chunks/lease/lease_table.c",
     "lease->state != LEASE_GRANTED || now_ms >= lease->expires_ms",
     "lease->state != LEASE_GRANTED", "test_lease_granted"),
    ("spares: one is handed out before it is durable", "master/chunks/lease/lease_rounds.c",
     "    if (lease->durable) {", "    if (true) {"),
    ("spares: those that nobody takes stay", "master/chunks/write/service_spares.c",
     "(service_is_stopping(service) || oldest_has_expired(service, pool))", "service_is_stopping(service)"),
    ("lazy lengths: a chunk is not listed in the journal", "master/chunks/lease/service_lazy.c",
     "        if (lazy->chunks[i].state != LAZY_COUNTING) {", "        if (false) {"),
    ("lazy lengths: a file is shown before its recovery", "master/chunks/lease/service_lazy.c",
     "    if (needs_unknown_length(service, request)) {", "    if (false) {"),
    ("lazy lengths: a round does not recover", "master/chunks/lease/service_lazy.c",
     "    entry->shortest_bytes = agreed_bytes;", "    entry->shortest_bytes = 0;"),
    ("unsynced: a read misses writes that are still in memory", "client/lib/write/writer_view.c",
     "    if (writer->filling != NULL) {", "    if (false) {"),
    ("unsynced: a read stops at the committed length of a chunk", "client/lib/write/writer_view.c",
     "bytes = chunk->acked_end_bytes;", "bytes = 0;"),
    ("a file's leases outlast its last writer", "client/lib/write/writer_user.c",
     "allowed_bytes = 0;\n    end_leases(writer);\n", "allowed_bytes = 0;\n", "test_client_inode"),
    ("a reader believes in a location that moved", "client/lib/read/reader.c",
     "if (slot->real_bytes == 0 || slot->version == slot->location->version)", "if (true)"),
    ("a server has more copies at once than allowed", "master/chunks/repair/repair_plan.c",
     "return slot->writes >= view->limits.copies_server || slot->joins", "return slot->joins"),
    ("what a second replica answers is not taken", "client/lib/read/reader.c",
     "                memcpy(slot->dest, try->dest, slot->real_bytes);\n", ""),
    ("a late answer goes to memory that was given back", "client/lib/read/read_try.c",
     "    if (try->own == NULL && !read_try_is_done(try)) {", "    if (false) {"),
    ("an old order to delete hits what was given back since", "chunkserver/control/orders.c",
     " || chunk.version > version)", ")"),
    ("a copy never joins", "master/chunks/repair/repair_run.c",
     "        begin_join(repair, copy);\n", ""),
    ("a copy in the making passes for a good one", "chunkserver/store/store_stage.c",
     "        record.flags |= STORE_RECORD_INCOMING;\n        if (!chunk->exists)",
     "        if (!chunk->exists)"),
    ("a copy takes a block of its own for the source's", "chunkserver/repair/pull.c",
     "    if (source_is_hole && ours_is_hole) {", "    if (!ours_is_hole) {"),
    ("a comparison takes a write in progress for a difference", "master/chunks/compare/compare.c",
     " && !is_quiet(compare, answers)", " && false"),
    ("repair takes blocks with equal CRCs for equal", "chunkserver/repair/pull.c",
     "    if (bit_is_set(pull->current, i) && !ours_is_hole) {", "    if (!ours_is_hole) {"),
    ("what was told of a hot chunk long ago counts", "master/chunks/heat/heat.c",
     "return teller->at_ms != 0 && now_ms < teller->at_ms + HEAT_FRESH_MS;",
     "return teller->at_ms != 0;"),
    ("who was slow once is taken for slow for ever", "master/cluster/servers/slow.c",
     "return has_been_for(server, for_ms, now_ms) && change(server, false);", "return false;"),
    ("a chunk that has cooled keeps what it had more", "master/chunks/heat/heat.c",
     "} else if (now_ms >= chunk->falls_ms + limits->cool_ms) {", "} else if (false) {"),
    ("an empty server takes the place of one with chunks", "master/cluster/servers/registry.c",
     "server->load.chunk_count > 0 || server->recent", "server->recent"),
    ("an empty server takes the place of one that has just got chunks",
     "master/cluster/servers/registry.c", " || server->recent > 0", "", "test_registry"),
    ("what was not met since the start is taken for empty", "master/cluster/servers/registry.c",
     "(!server->met || server", "(server"),
    ("a duty is answered and not kept", "master/cluster/drain/service_duty.c",
     "    service_records_put(service, server);\n    service_save(service);\n}\n\n/* Changes",
     "    server->unsaved = false;\n}\n\n/* Changes"),
    ("a server is drained with chunks left", "master/cluster/servers/drain.c",
     "drain_count_is_zero(count)", "count->open == 0"),
    ("a short absence starts copies", "master/chunks/repair/repair_view.c",
     "!server->up && view->now_ms < server->down_since_ms + view->limits.grace_ms", "false"),
    ("balancing moves a chunk into fewer racks", "master/chunks/placement/spread.c",
     " && then.racks >= now.racks", ""),
    ("balancing moves a chunk onto fewer machines", "master/chunks/placement/spread.c",
     "then.shared <= now.shared", "true"),
    ("replicas that share a machine stay there", "master/chunks/repair/repair_health.c",
     "score.machines < wanted", "false"),
    ("trimming drops the only replica of a machine", "master/chunks/placement/spread.c",
     " | (uint64_t)score.machines << 32", ""),
    ("trimming leaves machines uneven", "master/chunks/placement/spread.c",
     " | (UINT16_MAX - score.shared)", "", "test_machines"),
    ("balancing drops the fullest replica, whatever its rack", "master/chunks/repair/repair_plan.c",
     "if (order != 0) {", "if (false) {"),
    ("balancing drops a replica before it has made the new one", "master/chunks/repair/repair_run.c",
     "bool copies = wants_copy(cls);", "bool copies = cls < REPAIR_BALANCE;"),
    ("balancing gives up its copies", "master/chunks/repair/repair_run.c",
     "if (cls == REPAIR_WHOLE && copy->cls == REPAIR_BALANCE &&", "if (false &&"),
    ("balancing never begins", "master/chunks/repair/repair_look.c",
     "    repair_queue_set(&repair->queue, chunk->handle, REPAIR_BALANCE);\n", ""),
    ("collection deletes an orphan on its first report", "master/cluster/servers/collect.c",
     "if (ref == 0) {",
     "if (ref == 0 && collect_add(collect, slot, handle, COLLECT_ANY_VERSION) == GFS_OK) {"
     "} else if (ref == 0) {"),
    ("collection forgets orphans before their quarantine ends", "master/cluster/servers/collect.c",
     "<= FORGET_FACTOR * collect->quarantine_ms", "== 0"),
    ("collection deletes a chunk before its release is durable",
     "master/chunks/replicas/service_collect.c",
     "journal_barrier(service_journal(service), &module_collect(service)->wait);",
     "collect_released(&module_collect(service)->wait, GFS_OK);"),
    ("collection waits for ever for its first batch", "master/cluster/servers/collect.c",
     "    due->out = 0;\n", ""),
    ("a maintenance does not end by itself", "master/cluster/servers/duty.c",
     "now_ms < server->maintenance_until_ms", "true"),
    ("a server in maintenance gets copies", "master/cluster/servers/registry.c",
     "server->duty == REGISTRY_IN_SERVICE && !server->load.read_only",
     "server->duty != REGISTRY_DRAINING && !server->load.read_only"),
    ("what was removed is given back at once", "master/fs/tree/namespace_past.c",
     "if (ns_past_age_ms(ns, past) >= keep_ms) {", "if (true) {"),
    ("what is in the trash is reaped", "master/fs/tree/namespace_memo.c",
     "        dentry_set_kept(ns, dentry, true);\n",
     "        dentry_set_kept(ns, dentry, true);\n"
     "        ns_discard_tree(ns, dentry_inode(ns, dentry), changes);\n"),
    ("an undelete repeated by the network is done twice", "master/fs/names/request_undelete.c",
     "    request->op_id = msg->op_id;\n", ""),
    ("a trim asks nobody for proof", "master/chunks/repair/service_repair.c",
     "        state.least = state.count;",
     "        service_delete_replica(service, (struct chunk *)chunk, effect->target);"),
    ("an operation repeated by the network is done twice", "master/core/service/pipeline.c",
     "request->op_id.len > 0 && op_find_done(",
     "request->op_id.len > 0 && type->replay != NULL && op_find_done("),
    ("a tree that is moved below a quota is not counted first",
     "master/fs/tree/namespace_rename.c",
     "err = quota_check_move(ns, from->inode, from->dir, to->dir, to->inode);",
     "err = GFS_OK;"),
    ("a record is acknowledged that a quota has refused", "master/chunks/lease/service_append.c",
     "        errors[i] = (uint32_t)append_one(service, slot, msg->chunks[i], &inodes[i]);",
     "        errors[i] = (uint32_t)append_one(service, slot, msg->chunks[i], &inodes[i]);\n"
     "        errors[i] = errors[i] == GFS_ERR_QUOTA ? 0 : errors[i];"),
    ("a commit does not ask whether there is room", "master/fs/files/namespace_files.c",
     "        err = quota_check_length(ns, inode, length);", "        err = GFS_OK;"),
    ("what a directory says is not in the journal", "master/fs/files/namespace_policy_set.c",
     "    record_put_policy(policy, changes);\n    if (policy->set == 0) {\n        policy_drop(ns, dir);",
     "    if (policy->set == 0) {\n        policy_drop(ns, dir);"),
    ("a file that is moved takes its bytes along only upwards", "master/fs/inodes/entries.c",
     "    dir_use_take(ns, dir, &use);\n",
     "    dir_use_take(ns, inode_parent(ns, dir), &use);\n"),
    ("what comes back from the trash needs no room", "master/fs/tree/namespace_past.c",
     "    enum gfs_err err = quota_check(ns, dir, NULL, &growth);",
     "    enum gfs_err err = growth.inodes > 0 ? GFS_OK : quota_check(ns, dir, NULL, &growth);"),
    ("a chunk stays where its label is not", "master/chunks/repair/repair_health.c",
     "policy.label != 0 && score.labelled < wanted", "false"),
    ("of a chunk with a label those go that have it", "master/chunks/repair/repair_plan.c",
     "    if (order != 0) {\n", "    order = subject->policy.label != 0 ? -order : order;\n    if (order != 0) {\n"),
    ("a record that could not be told is taken for told", "master/cluster/copies/service_tell.c",
     "export_done(tell->export, slot, has_arrived);", "export_done(tell->export, slot, true);"),
    ("what changes while it is being told is not told again", "master/cluster/copies/export.c",
     "|| find(server->queue, key, key_bytes) != NULL) {",
     "|| find(server->queue, key, key_bytes) != NULL ||\n"
     "        find(server->in_flight, key, key_bytes) != NULL) {"),
    ("a new master skips the changes that were queued", "master/cluster/copies/export_checkpoint.c",
     "        inout->position = record->position;\n", ""),
    ("what a truncation has not given back yet is still seen", "master/fs/inodes/inode_chunks.c",
     "    if (!file->cutting) {", "    if (true) {"),
    ("a file grows over what is being cut off it", "master/fs/inodes/inode_chunks.c",
     "return file->cutting && length_bytes > kept;", "return false;"),
    ("what is gone stays told after a pass", "master/cluster/copies/service_tell.c",
     "msg.drops = !ns_origin(service_ns(tell->service))->keeps_unknown;", "msg.drops = false;"),
    ("events: the wall clock measures the age of events", "master/objects/watch/change_log.c",
     ".at_ms = newest_ms(log, 0) + (int64_t)event->pause_ms,", ".at_ms = event->time_ms,"),
    ("events: a new file is forgotten when its first name goes", "master/objects/watch/recorder.c",
     "event.kind == KIND(MOVED_FROM) && file != NULL &&", "file == NULL ||"),
    ("events: any expired event ends a cursor", "master/objects/watch/change_log.c",
     "cursor >= log->summary_floor", "cursor == log->floor"),
    ("events: no summary is kept of expired events", "master/objects/watch/change_log.c",
     "    summarize(log, entry);\n", "    count_if_unused(log, entry);\n", "test_change_log"),
    ("events: other events evict a backlog", "master/objects/watch/change_log.c",
     "log->backlog_bytes > max_bytes - max_bytes / READER_SHARE", "true", "test_change_log"),
    *MOUNT_MUTANTS,
    *ASYNC_MUTANTS,
    *CODING_MUTANTS,
    *RESTART_MUTANTS,
    *SNAPSHOT_MUTANTS,
    *VERSIONS_MUTANTS,
    *WORKLIST_MUTANTS,
]
# Of a group of masters: tests/sim finds them in clusters with three.
GROUP_MUTANTS = [
    ("rollback: chunkservers never try a leader with an old term",
     "chunkserver/control/cs_masters.c", "        masters->list.term = 0;\n", ""),
    ("the clock of leases stands still during a suspend", "common/loop/clock.c",
     "clock_gettime(CLOCK_BOOTTIME, &now)", "clock_gettime(CLOCK_MONOTONIC, &now)"),
    ("a master answers before a majority has the change", "master/cluster/raft/raft_core_lead.c",
     "    uint64_t end = raft_lib_committed(core);\n",
     "    uint64_t end = core->durable_index;\n"),
    ("the log says that it is on disk before it is", "master/cluster/raft/raft_store.c",
     "kv_write(store->kv, batch, true)", "kv_write(store->kv, batch, false)"),
    ("who leads no more keeps what it had in memory", "master/master.c",
     "    loop_post(master->loop, &master->anew);\n", ""),
    ("a deposed leader takes requests until it restarts", "master/master.c",
     "    atomic_store(&master->lost, true);\n", ""),
    ("a leader that has handed over keeps its open files", "master/fs/image/demote.c",
     "            ns_unhold(ns, inode);\n", ""),
    ("a leader that has handed over keeps its uptime", "master/fs/inodes/super.c",
     "    ns_uptime_restore(ns, ns->saved_uptime_ms);\n", ""),
    ("a member does not keep the group's epoch", "master/cluster/group/replica.c",
     "        return state_keep_epoch(replica->data_dir, whole.epoch);",
     "        return whole.epoch > 1 ? GFS_OK : state_keep_epoch(replica->data_dir, whole.epoch);"),
    ("a replica is cut before it is durable that the file is shorter",
     "master/chunks/lease/service_lease.c",
     "    if (!effect->cut || journal_durable(journal) == journal_appended(journal)) {",
     "    if (journal_durable(journal) <= journal_appended(journal)) {"),
    ("a snapshot is installed half: the log, and not the database", "master/cluster/group/state.c",
     "    if (err == GFS_OK) {\n        err = state_swap(data_dir);\n    }\n", ""),
    ("an entry is left out of the database", "master/cluster/group/replica.c",
     "    while (whole.kind == ENTRY_CHANGES && changes_next(&whole.changes, &at, &change)) {",
     "    while (whole.kind == ENTRY_CHANGES && entry->index % 97 != 0 &&\n"
     "           changes_next(&whole.changes, &at, &change)) {"),
    ("a follower's memory does not take what a chunk has become", "master/fs/image/follow.c",
     "    return image_fill_chunk(",
     "    return chunk->version != 0 ? GFS_OK : image_fill_chunk("),
    ("what was heard of a server while following is taken for all it has",
     "master/cluster/servers/registry.c", "        registry->servers[i]->met = false;\n", ""),
]
# Of the replicated log: tests/raft_sim finds them.
RAFT_MUTANTS = [
    ("a lease rests on an earlier leader's clock", "master/cluster/raft/raft_core_io.c",
     " &&\n        core->proof.term == message->append_entries_result.term) {", ") {"),
    ("a vote is forgotten", "master/cluster/raft/raft_core_io.c",
     "    core->disk_vote = vote;\n", "    core->disk_vote = 0;\n"),
    ("a message leaves before its term is on disk", "master/cluster/raft/raft_core_io.c",
     "out->after = core->term_op;", "out->after = 0;"),
    ("an entry is applied twice", "master/cluster/raft/raft_core_life.c",
     "core->given = core->applied = options->applied;", "core->given = core->applied = 0;"),
    ("entries that were cut are taken for new ones", "master/cluster/raft/raft_core_life.c",
     "        skip_cut(core, message);\n", ""),
    ("entries behind a state that was copied are forgotten", "master/cluster/raft/raft_core_cut.c",
     "index == loaded->point.index ? loaded->point.term : 0", "0"),
    ("the log is cut before the state has it for good", "master/cluster/raft/raft_core_cut.c",
     "    core->saved = index;\n", "    core->saved = index = core->applied;\n"),
    ("two of different terms ask each other for ever", "master/cluster/raft/raft_core_io.c",
     "    if (!result->vote_granted && raft_lib_term(core) > core->asked_term) {",
     "    if (false) {"),
    ("an entry counts before a majority has it", "master/cluster/raft/raft_core_lead.c",
     "    uint64_t end = raft_lib_committed(core);\n",
     "    uint64_t end = core->durable_index;\n"),
    ("a lease runs longer than others wait", "master/cluster/raft/raft_core_lead.c",
     "core->options.election_ms * 8 / 10", "core->options.election_ms * 12 / 10"),
]
# In the corrections that only one version of libraft needs.
LIBRAFT_MUTANTS = {"0.15": [
    ("a new leader begins without an entry of its term", "master/cluster/raft/raft_core_lead.c",
     "        if (raft_lib_barrier(core) == 0) {\n"
     "            core->lead_term = raft_lib_term(core);\n"
     "            core->barrier_index = core->tail;\n",
     "        if (true) {\n"
     "            core->lead_term = raft_lib_term(core);\n"
     "            core->barrier_index = 0;\n"),
    ("a follower acknowledges what the message did not prove", "master/cluster/raft/raft_lib15_io.c",
     "result->rejected == 0 && result->last_log_index > core->proof.index", "false"),
    ("a follower commits what the message did not prove", "master/cluster/raft/raft_lib15.c",
     "append->leader_commit > proved", "false"),
    ("a vote is given by entries that are not on disk", "master/cluster/raft/raft_lib15.c",
     "return !raft_core_disk_is_idle(core); /* rule D */", "return false;"),
    ("a vote is asked for by an old group", "master/cluster/raft/raft_lib15.c",
     "return raft_core_disk_is_idle(core); /* rule F */", "return true;"),
    ("a change of the group that was taken back stays", "master/cluster/raft/raft_lib15.c",
     "core->lib.members_gone || !raft_lib_has_members_of_log(core)", "core->lib.members_gone"),
], "0.22": [
    ("a configuration is filed under another index", "master/cluster/raft/raft_lib22_events.c",
     " && rest.entries[count].type != RAFT_CHANGE", ""),
]}
RAFT_MUTANTS += LIBRAFT_MUTANTS[subprocess.run(["pkg-config", "--modversion", "raft"], check=True,
                                               capture_output=True, text=True).stdout[:4]]


def slug(name):
    return re.sub(r"[^a-z0-9]+", "-", name.lower()).strip("-")


def make_value(name):
    """A variable of the Makefile, as it is for this build."""
    out = subprocess.run(["make", "-s", "--no-print-directory", "-C", ROOT, f"BUILD={BUILD}",
                          f"print-{name}"], check=True, capture_output=True, text=True)
    return out.stdout.split()


class Tools:
    """What it takes to make one more tests/sim, or tests/raft_sim."""

    def __init__(self, program):
        self.compile = make_value("SIM_COMPILE")
        self.link = make_value(f"{program.upper()}_LINK")
        self.objects = make_value(f"{program.upper()}_OBJECTS")
        self.program = os.path.join(ROOT, BUILD, "tests", program)

    def make_object(self, file, text, folder):
        source = os.path.join(folder, os.path.basename(file))
        with open(source, "w") as out:
            # Includes by name are looked for beside the original.
            out.write(f'#line 1 "{file}"\n' + text)
        made = source.removesuffix(".c") + ".o"
        subprocess.run(self.compile + [f"-I{os.path.dirname(file)}", "-w", "-c", "-o", made, source],
                       cwd=ROOT, check=True)
        return made

    def link_program(self, objects, program):
        command = [program if word == "PROGRAM" else word for word in self.link]
        at = command.index("OBJECTS")
        subprocess.run(command[:at] + objects + command[at + 1:], cwd=ROOT, check=True)
        return program

    def build(self, file, text, folder):
        """Compiles the text in the place of the file. Returns the program."""
        objects = list(self.objects)
        own = os.path.join(BUILD, "obj", file.removesuffix(".c") + ".o")
        if own not in objects:
            raise SystemExit(f"mutants: {own} is no part of the simulator")
        objects[objects.index(own)] = self.make_object(file, text, folder)
        return self.link_program(objects, os.path.join(folder, "sim"))

    def build_unit(self, unit, file, text, folder):
        """The same for a unit test. The linker leaves the object's namesake in its archive."""
        archives = [f"{BUILD}/lib/lib{name}.a" for name in ("master", "chunkserver", "vfs", "gfs")]
        objects = [self.make_object(file, text, folder), f"{BUILD}/obj/tests/unit/{unit}.o",
                   "-Wl,--start-group", *archives, "-Wl,--end-group", "-lcmocka"]
        return self.link_program(objects, os.path.join(folder, unit))


def simulate(program, *args):
    return subprocess.run([program, *args], capture_output=True, text=True, errors="replace")


def run_unit(program, mutant):
    done = simulate(program)
    if done.returncode == 0:
        return False, f"{mutant.name}: NOT CAUGHT by {mutant.unit}"
    if simulate(os.path.join(ROOT, BUILD, "tests", mutant.unit)).returncode != 0:
        return False, f"{mutant.name}: {mutant.unit} fails without it too"
    match = UNIT_FAILED.search(done.stdout)
    return True, f"{mutant.name}: caught by {mutant.unit}: {match[1] if match else 'a crash'}"


def run(all_tools, row, seeds):
    """(caught, line)"""
    mutant = Mutant(*row)
    name, file = mutant.name, mutant.file
    with open(os.path.join(ROOT, file)) as source:
        text = source.read()
    if text.count(mutant.old) != 1:
        return False, f"{name}: its text is {text.count(mutant.old)} times in {file}"
    text = text.replace(mutant.old, mutant.new)
    folder = os.path.join(ROOT, BUILD, "mutants", slug(name))
    os.makedirs(folder, exist_ok=True)
    # raft_sim is linked like a unit test, without wrapped functions.
    tools = all_tools["raft_sim" if mutant.unit or row in RAFT_MUTANTS else "sim"]
    if mutant.unit:
        return run_unit(tools.build_unit(mutant.unit, file, text, folder), mutant)
    options = ["--masters", "3"] if row in GROUP_MUTANTS else []
    if name.startswith("overload:"):
        options = ["--faults", "overload"]
    if name.startswith(("sessions:", "mounts:", "versions:")):
        options = ["--faults", name.split(":")[0], "--ops", "1", "--fault-ms", "1"]
    if name.startswith(("async:", "restart:")):
        options = ["--faults", "mounts," + name.split(":")[0], "--ops", "1", "--fault-ms", "1"]
    if name.startswith(("coding:", "events:", "snapshots:", "replication:")):
        options = ["--" + name.split(":")[0]]
    program = tools.build(file, text, folder)
    began = time.monotonic()
    for first in range(1, seeds + 1, STEP):
        done = simulate(program, "--seed", str(first), "--seeds", str(STEP), "--first",
                        *options)
        if done.returncode == 0:
            continue
        match = FAILED.search(done.stdout)
        if match and simulate(tools.program, "--seed", match[1], *options).returncode != 0:
            return False, f"{name}: the program without it fails too: {match[0][:150]}"
        line = match[0][:150] if match else "a crash"
        return True, f"{name}: caught in {time.monotonic() - began:.0f} s by {line}"
    return False, f"{name}: NOT CAUGHT by {seeds} seeds in {time.monotonic() - began:.0f} s"


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--seeds", type=int, default=2000)
    parser.add_argument("--only", action="append", help="part of a name, or of a file's; may be repeated")
    args = parser.parse_args()
    chosen = [mutant for mutant in MUTANTS + GROUP_MUTANTS + RAFT_MUTANTS
              if not args.only or any(text in name for text in args.only for name in mutant[:2])]
    for unit in sorted({Mutant(*row).unit for row in chosen} - {""}):
        subprocess.run(["make", "-s", "-C", ROOT, f"BUILD={BUILD}", f"{BUILD}/tests/{unit}"],
                       check=True)
    tools = {program: Tools(program) for program in ("sim", "raft_sim")}
    passed = failed = 0
    with ThreadPoolExecutor(max_workers=os.cpu_count() or 2) as pool:
        for caught, line in pool.map(lambda row: run(tools, row, args.seeds), chosen):
            print(line, flush=True)
            passed += caught
            failed += not caught
    with open(os.path.join(ROOT, BUILD, "results-mutants.json"), "w") as out:
        json.dump({"passed": passed, "failed": failed}, out)
    print(f"{passed} passed, {failed} failed")
    return 1 if failed or not chosen else 0


if __name__ == "__main__":
    sys.exit(main())
