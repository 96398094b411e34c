"""A user of the Python package as of commit 5c86678: python_user.py MASTER prints "ok".

With the further argument `format-4`, it also uses what commit 24a59daf added.
"""

import sys

import gfs

DATA = bytes(range(256)) * 5000

fs = gfs.connect(sys.argv[1])
fs.mkdir("/py/sub", parents=True)
with fs.atomic("/py/a", goal=2) as file:
    file.write(DATA)
fs.write("/py/a", DATA)
assert fs.read("/py/a") == DATA
with fs.open("/py/a", "r+b") as file:
    file.seek(10)
    file.write(b"new")
    file.truncate(100)
assert fs.read("/py/a") == DATA[:10] + b"new" + DATA[13:100]
fs.create_many(["/py/records"])
fs.append("/py/records", [b"one"])
assert [record.data for record in fs.records("/py/records")] == [b"one"]
assert fs.listdir("/py") == ["a", "records", "sub"]
fs.chmod("/py/a", 0o640)
fs.set_mtime("/py/a", 1_000_000)
attr = fs.stat("/py/a")
assert (attr.size_bytes, attr.mode & 0o777, attr.mtime_ms) == (100, 0o640, 1_000_000)
assert fs.checksum("/py/a")[1] == 100 and len(fs.acl("/py/a")) == 3
assert fs.chunks("/py/a")[0].length_bytes == 100

fs.snapshot("/py", "/copy")
fs.unlink("/copy/a")
assert [entry.path for entry in fs.trash("/copy")] == ["/copy/a"]
fs.undelete("/copy/a")
assert fs.read("/copy/a") == fs.read("/py/a")
try:
    fs.stat("/missing")
    raise AssertionError("stat of a missing file succeeded")
except gfs.NotFoundError:
    pass

servers = fs.servers()
assert [server.up for server in servers] == [True] * 3
assert fs.statfs().servers_up == 3 and len(fs.top().servers) == 3
fs.set_policy("/py", goal=2)
assert any(value.key == "goal" and value.value == 2 for value in fs.policy("/py").values)
assert fs.set_option("collect_delay_s", "77").value == "77"
assert fs.repair_status().lost == 0 and fs.whatif([servers[0].addr]).servers_left == 2
assert fs.why("/py/a").kind == "file" and len(fs.masters()) == 1
assert fs.whoami().may_all and list(fs.events()) and b"".join(fs.backup())

if "format-4" in sys.argv[2:]:
    fs.set_policy("/py", events="on")
    fs.rename("/py/a", "/py/b")
    with fs.watch("/py", cursor="oldest", follow=False) as watch:
        changes = list(watch)
    assert [(change.kind, change.path, change.size_bytes) for change in changes[-2:]] == [
        (gfs.ChangeKind.MOVED_FROM, "/py/a", 100), (gfs.ChangeKind.MOVED_TO, "/py/b", 100)]
    assert isinstance(changes[-1], gfs.Change) and watch.cursor >= changes[-1].cursor
    assert fs.drain(servers[0].addr, force=True).addr == servers[0].addr
    fs.undrain(servers[0].addr)
fs.close()
print("ok")
