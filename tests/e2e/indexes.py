"""Indexes of files that are built from events alone, as docs/reference/watch.md describes."""

import json
from urllib.parse import unquote_plus

ABOUT_VERSIONS = "delete_marker", "version_removed"
Files = dict[str, tuple[int, str | None]]  # the size and ETag of each regular file


class WatchIndex:
    """read(cursor) returns the lines of gfsctl watch, and list_files(path) the Files of a tree."""

    def __init__(self, read, list_files):
        self.read, self.list_files = read, list_files
        self.cursor, self.files, self.listings = "oldest", {}, 0

    def update(self):
        for event in map(json.loads, self.read(self.cursor)):
            path = event["path"]
            if event.get("incomplete"):
                self.listings += 1
                self.files = {name: value for name, value in self.files.items()
                              if not name.startswith(f"{path}/")} | self.list_files(path)
            elif event["event"] in ("removed", "moved_from"):
                self.files.pop(path, None)
            elif event["type"] == "file" and event["event"] not in ABOUT_VERSIONS:
                self.files[path] = event["size"], event.get("etag")
            self.cursor = event["cursor"]
        return self.files


def webhook_index(messages, bucket):
    """The Files of a bucket by their keys, each by the record with the highest sequencer."""
    records = [record for message in list(messages) for record in message.get("Records", [])
               if record["s3"]["bucket"]["name"] == bucket]
    found = {}
    for record in sorted(records, key=lambda one: int(one["s3"]["object"]["sequencer"], 16)):
        about = record["s3"]["object"]
        if record["eventName"].startswith("ObjectCreated"):
            found[unquote_plus(about["key"])] = about["size"], about["eTag"]
        elif record["eventName"].startswith("ObjectRemoved"):
            found.pop(unquote_plus(about["key"]), None)
    return found
