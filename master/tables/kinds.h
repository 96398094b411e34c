/*
 * kinds: the first byte of each key in the master's database, of all rooms that keep something
 * there. Floor 5. The layout is in docs/internals/disk-format-master.md.
 */
#ifndef MASTER_KINDS_H
#define MASTER_KINDS_H

/* Letters sort so that a forward pass meets what is referred to before what refers to it. */
enum record_kind {
    RECORD_KIND_SUPER = 'A',
    RECORD_KIND_ORIGIN = 'B',
    RECORD_KIND_CHUNK = 'C',
    RECORD_KIND_SERVER = 'D',
    RECORD_KIND_EVENT = 'E',
    RECORD_KIND_HEAT = 'H', /* longer keys: master/lineage, master/replay, service/chunks */
    RECORD_KIND_INODE = 'I',
    RECORD_KIND_ACCESS_KEY = 'K',
    RECORD_KIND_CA = 'L',
    RECORD_KIND_NAME = 'N',
    RECORD_KIND_OP = 'O',
    RECORD_KIND_POLICY = 'P',
    RECORD_KIND_RATE_LIMIT = 'Q',
    RECORD_KIND_SEGMENT = 'S',
    RECORD_KIND_PAST = 'T',
    RECORD_KIND_SESSION = 'U',
    RECORD_KIND_OPTION = 'V',
    RECORD_KIND_RARE = 'X',
};

#endif
