"""What the calls of gfs_admin.h tell: the structs and enums of that header, under the same names."""

from __future__ import annotations

import enum
from ctypes import c_char, c_char_p, c_int, c_int64, c_size_t
from typing import Annotated

from ._struct import Many, structure
from .values import U32, U64, Addr, Attr, Bool, Chunk, Id, Ms, Replica

Text = Annotated[str, c_char_p]
Size = Annotated[int, c_size_t]


class Origin(enum.IntEnum):
    OWN = 0
    BACKUP = 1
    CHUNKSERVERS = 2


class OptionSource(enum.IntEnum):
    DEFAULT = 0
    START = 1
    SET = 2


class EventLevel(enum.IntEnum):
    INFO = 0
    WARN = 1
    ERROR = 2


class Found(enum.IntFlag):
    """What is wrong with a chunk."""
    UNDER = 1
    OVER = 2
    LOST = 4
    CORRUPT = 8
    MISPLACED = 16
    DIFFERENT = 32
    UNSAFE = 64


class MiscountKind(enum.IntEnum):
    BYTES = 1
    FILES = 2
    DIRECTORIES = 3
    HOLDERS = 4
    LINKS = 5


@structure("gfs_orphans")
class Orphans:
    """Replicas of chunks that no file has."""
    kept: Bool
    replicas: U64
    origin: U32
    as_of_ms: Ms


@structure("gfs_rebuild")
class Rebuild:
    """What chunkservers were told of the namespace, or how far a rebuild from it is."""
    told: U64
    waiting: U64
    is_pass: Bool
    rebuilding: Bool
    servers: U32
    servers_done: U32
    facts: U64
    replicas: U64


@structure("gfs_repair_class")
class RepairClass:
    """Chunks that want a copy for one reason."""
    name: Text
    chunks: U64
    bytes: U64
    queued: U64
    blocked: U64


@structure("gfs_repair_copy")
class RepairCopy:
    """One copy under way."""
    handle: U64
    path: Text
    source: Text
    to: Text
    why: Text
    state: Text
    bytes: U64
    chunk_bytes: U64
    blocks_done: U32
    blocks_total: U32
    age_ms: U64


@structure("gfs_repair")
class Repair:
    """What the master copies by itself."""
    classes: Annotated[tuple[RepairClass, ...], Many("class_count")]
    class_count: Size
    copies: Annotated[tuple[RepairCopy, ...], Many("copy_count")]
    copy_count: Size
    awaited: U64
    lost: U64
    rate: U64
    left_chunks: U64
    left_bytes: U64
    eta_known: Bool
    eta_s: U64
    copies_done: U64
    copies_failed: U64
    copies_dropped: U64
    superfluous_removed: U64
    bytes_copied: U64
    source_rate: U64
    target_rate: U64
    cluster_rate: U64


@structure("gfs_policy_value")
class PolicyValue:
    key: Text
    value: U64
    word: Text  # of a label or a code; else ""
    source: Text  # the directory that says it, "": the cluster's default


@structure("gfs_policy_quota")
class PolicyQuota:
    key: Text
    limit: U64
    used: U64
    source: Text


@structure("gfs_policy_fault")
class PolicyFault:
    path: Text
    text: Text


@structure("gfs_policy")
class Policy:
    """What holds for new files in a directory, and what is used there."""
    values: Annotated[tuple[PolicyValue, ...], Many("value_count")]
    value_count: Size
    quotas: Annotated[tuple[PolicyQuota, ...], Many("quota_count")]
    quota_count: Size
    used_bytes: U64
    used_files: U64
    unmet: Annotated[tuple[str, ...], Many("unmet_count")]
    unmet_count: Size
    faults: Annotated[tuple[PolicyFault, ...], Many("fault_count")]
    fault_count: Size
    counted: Bool
    other_goal: U64
    other_chunk_size: U64
    too_few_racks: U64


@structure("gfs_server_ref")
class ServerRef:
    """The chunkserver that was meant."""
    id: Id
    addr: Addr


@structure("gfs_option")
class Option:
    """One of the master."""
    name: Annotated[str, c_char * 64]
    value: Annotated[str, c_char * 320]
    start_value: Annotated[str, c_char * 320]
    range: Annotated[str, c_char * 64]
    unit: Annotated[str, c_char * 32]
    help: Annotated[str, c_char * 320]
    source: Annotated[OptionSource, c_int]
    live: Bool


@structure("gfs_option_change")
class OptionChange:
    value: Annotated[str, c_char * 320]
    before: Annotated[str, c_char * 320]


@structure("gfs_master")
class Master:
    """A process that keeps the metadata."""
    id: U64
    addr: Addr
    role: Annotated[str, c_char * 16]
    term: U64
    index: U64
    lag: U64
    age_ms: U64
    state: Annotated[str, c_char * 96]


@structure("gfs_event")
class Event:
    """What the cluster did by itself."""
    sequence: U64
    time_ms: Ms
    level: Annotated[EventLevel, c_int]
    name: Annotated[str, c_char * 64]
    text: Text


class ChangeKind(enum.IntEnum):
    CREATED = 0
    MODIFIED = 1
    ATTRIBUTES = 2
    REMOVED = 3
    MOVED_FROM = 4
    MOVED_TO = 5
    DELETE_MARKER = 6
    VERSION_REMOVED = 7
    DISABLED = 8


@structure("gfs_change")
class Change:
    """An event about a file. `format` is for stat.S_ISDIR and the like."""
    cursor: U64
    time_ms: Ms
    kind: Annotated[ChangeKind, c_int]
    format: U32
    inode: U64
    size_bytes: U64
    path: Text
    version: Text
    user: Text
    is_incomplete: Bool
    etag: Text


@structure("gfs_trash_entry")
class TrashEntry:
    """What was removed or replaced."""
    path: Text
    by: Text
    attr: Attr
    removed_ms: Ms
    until_ms: Ms
    files: U64
    directories: U64
    size_bytes: U64


@structure("gfs_purged")
class Purged:
    entries: U64
    files: U64
    directories: U64
    size_bytes: U64


@structure("gfs_checked_chunk")
class CheckedChunk:
    """A chunk as a check found it."""
    path: Text
    index: U32
    handle: U64
    version: U32
    length_bytes: U32
    goal: U32
    good: U32
    racks: U32
    found: Annotated[Found, c_int]
    replica_count: U32
    replicas: Annotated[tuple[Replica, ...], Many("replica_count")]


@structure("gfs_orphan")
class Orphan:
    """A chunk that a server holds and no file has."""
    handle: U64
    addr: Addr
    age_ms: U64


@structure("gfs_check")
class Check:
    """A check on its way."""
    done: Bool
    files: U64
    chunks: U64
    inode: U32
    chunk: U32
    files_done: Bool
    orphan: U64
    orphans_done: Bool
    recount: U64


@structure("gfs_miscount")
class Miscount:
    kind: Annotated[MiscountKind, c_int]
    path: Text
    handle: U64
    says: U64
    actual: U64


@structure("gfs_found_page")
class FoundPage:
    """What is not as it should be, of some chunks."""
    chunks: Annotated[tuple[CheckedChunk, ...], Many("chunk_count")]
    chunk_count: Size
    orphans: Annotated[tuple[Orphan, ...], Many("orphan_count")]
    orphan_count: Size
    miscounts: Annotated[tuple[Miscount, ...], Many("miscount_count")]
    miscount_count: Size


@structure("gfs_fact")
class Fact:
    name: Text
    value: Text


@structure("gfs_why")
class Why:
    """How a chunk, file, directory or server does, what is planned and what blocks that."""
    kind: Text
    name: Text
    verdict: Text
    facts: Annotated[tuple[Fact, ...], Many("fact_count")]
    fact_count: Size
    chunks: Annotated[tuple[CheckedChunk, ...], Many("chunk_count")]
    chunk_count: Size
    bad_chunks: U64
    planned: Annotated[tuple[str, ...], Many("planned_count")]
    planned_count: Size
    blocked: Annotated[tuple[str, ...], Many("blocked_count")]
    blocked_count: Size
    history: Annotated[tuple[Event, ...], Many("history_count")]
    history_count: Size


@structure("gfs_blocked")
class Blocked:
    chunks: U64
    bytes: U64
    reason: Annotated[str, c_char * 32]
    advice: Annotated[str, c_char * 200]


@structure("gfs_repair_limit")
class RepairLimit:
    name: Annotated[str, c_char * 32]


@structure("gfs_host_counts")
class HostCounts:
    up: U32
    down: U32
    chunks_on_one_host: U64


@structure("gfs_cluster_status")
class ClusterStatus:
    writable_bytes: U64
    servers_full: U32
    servers_failing: U32
    foreign_servers: U32
    looks_empty: Bool
    is_estimate: Bool
    write_blocker: Annotated[str, c_char * 256]
    foreign_warning: Annotated[str, c_char * 512]
    servers_writable: U32


@structure("gfs_layout")
class Layout:
    """How a chunk is stored. If it is coded, its replicas are those of its overlay, if any."""
    chunk: Chunk
    code: Annotated[str, c_char * 8]  # "4+2" or "none"
    needed_parts: U32
    good_parts: U32
    part_count: U32
    parts: Annotated[tuple[Chunk, ...], Many("part_count")]
    stored_bytes: U64


@structure("gfs_coding")
class Coding:
    """The space that erasure coding saves, and the progress of conversions."""
    coded_chunks: U64
    overlay_chunks: U64
    coded_bytes: U64
    stored_bytes: U64
    saved_bytes: Annotated[int, c_int64]
    left_chunks: U64
    left_bytes: U64
    hot_chunks: U64
    stalled_chunks: U64
    running: U32
    done_chunks: U64
    done_bytes: U64
    failed: U64
    reason: Annotated[str, c_char * 32]
    advice: Annotated[str, c_char * 200]


@structure("gfs_whatif_chunk")
class WhatifChunk:
    chunk: CheckedChunk
    left: U32


@structure("gfs_whatif")
class Whatif:
    """What would be, were some servers down."""
    servers: Annotated[tuple[Replica, ...], Many("server_count")]
    server_count: Size
    chunks: U64
    lost: U64
    unavailable: U64
    endangered: U64
    affected: U64
    copy_bytes: U64
    lost_bytes: U64
    examples: Annotated[tuple[WhatifChunk, ...], Many("example_count")]
    example_count: Size
    servers_left: U32
    free_bytes: U64
    rate_bytes: U64
    grace_s: U32


@structure("gfs_op_load")
class OpLoad:
    """What one kind of request costs the master."""
    name: Annotated[str, c_char * 32]
    count: U64
    busy_us: U64


@structure("gfs_server_load")
class ServerLoad:
    id: Id
    addr: Addr
    rack: Addr
    state: Annotated[str, c_char * 16]
    up: Bool
    capacity_bytes: U64
    used_bytes: U64
    chunks: U64
    requests: U32
    heartbeat_age_ms: U64


@structure("gfs_client_load")
class ClientLoad:
    id: Id
    addr: Addr
    count: U64
    idle_ms: U64


@structure("gfs_top")
class Top:
    """What the master does, counted since it started."""
    uptime_ms: U64
    busy_us: U64
    waiting: U64
    leases: U64
    journal_commits: U64
    journal_bytes: U64
    under_replicated_chunks: U64
    lost_chunks: U64
    ops: Annotated[tuple[OpLoad, ...], Many("op_count")]
    op_count: Size
    servers: Annotated[tuple[ServerLoad, ...], Many("server_count")]
    server_count: Size
    clients: Annotated[tuple[ClientLoad, ...], Many("client_count")]
    client_count: Size


@structure("gfs_span")
class Span:
    """A request that was traced, and who served it. Of served_us, the last four say what it went
    to: waiting for its turn, reading and writing, making durable, waiting for other servers."""
    name: Annotated[str, c_char * 32]
    server: Addr
    depth: U32
    error: U32
    began_us: U64
    took_us: U64
    served_us: U64
    queue_us: U64
    store_us: U64
    sync_us: U64
    network_us: U64


@structure("gfs_trace")
class Trace:
    id: U64
    spans: Annotated[tuple[Span, ...], Many("span_count")]
    span_count: Size
    left_out: U64
