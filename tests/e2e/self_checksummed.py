"""Records that end with their own CRC-32C. All of one length have the same CRC."""

import struct

from wire import crc32c


def record(payload):
    return payload + struct.pack("<I", crc32c(payload))
