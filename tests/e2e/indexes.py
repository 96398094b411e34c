"""Indexes of files that are built from events alone, as docs/reference/watch.md describes."""

import json
from urllib.parse import unquote_plus


class WatchIndex:
    """`files` maps the path of each regular file to its size and ETag.

    read(cursor) returns the lines of gfsctl watch, and list_files(path) such a map for a tree."""

    def __init__(self, read, list_files):
        self.read, self.list_files = read, list_files
        self.cursor, self.files, self.listings = "oldest", {}, 0

    def update(self):
        for event in map(json.loads, self.read(self.cursor)):
            self.cursor, path = event["cursor"], event["path"]
            if event.get("incomplete"):
                self.listings += 1
                self.files = {name: value for name, value in self.files.items()
                              if not name.startswith(f"{path}/")} | self.list_files(path)
            elif event["event"] in ("removed", "moved_from"):
                self.files.pop(path, None)
            elif event["type"] == "file" and event["event"] not in ("delete_marker",
                                                                    "version_removed"):
                self.files[path] = event["size"], event.get("etag")
        return self.files


def webhook_index(messages):
    """Maps each key to its size and ETag, by the record with the highest sequencer."""
    records = [record for message in list(messages) for record in message.get("Records", [])]
    found = {}
    for record in sorted(records, key=lambda one: int(one["s3"]["object"]["sequencer"], 16)):
        about = record["s3"]["object"]
        if record["eventName"].startswith("ObjectCreated"):
            found[unquote_plus(about["key"])] = about["size"], about["eTag"]
        elif record["eventName"].startswith("ObjectRemoved"):
            found.pop(unquote_plus(about["key"]), None)
    return found
