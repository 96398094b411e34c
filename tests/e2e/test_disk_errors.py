"""A disk that does not give what it has (EIO): others serve, it is told, and copied elsewhere."""

import os
import subprocess

import pytest

from cluster import MIB, random_bytes
from coding import DIR, chunks, make_coded, put_coded
from waiting import SLOW, wait_until

IMAGE_BYTES = 256 * MIB
FILES = 4
MASTER = ["--repair-grace-s", str(5 * SLOW)]  # longer than a restart takes
SERVER = ["--scrub-rate", "0", "--write-buffer", "1M"]


class Disk:
    """A file system on a block device that fails reads from fail() to heal()."""

    def __init__(self, folder):
        self.path = os.path.join(folder, "disk")
        self.device = os.path.join(folder, "device")
        self.switch = os.path.join(folder, "is-bad")
        image = os.path.join(folder, "image")
        with open(image, "wb") as file:
            file.truncate(IMAGE_BYTES)
        subprocess.run(["mkfs.ext4", "-q", image], check=True)
        os.mkdir(self.path)
        open(self.device, "w").close()
        self.server = subprocess.Popen(
            ["nbdfuse", self.device, "--command", "nbdkit", "-s", "--filter=error", "file", image,
             "error=EIO", "error-pread-rate=100%", f"error-pread-file={self.switch}"],
            stderr=subprocess.DEVNULL)
        wait_until(lambda: os.path.getsize(self.device) == IMAGE_BYTES, "the device is there")
        self.mount()

    def mount(self):
        subprocess.run(["mount", "-o", "loop", self.device, self.path], check=True)

    def unmount(self):
        subprocess.run(["umount", self.path], check=True)

    def fail(self):
        """What nobody has read yet is not in memory any more."""
        open(self.switch, "w").close()
        files = [os.path.join(top, name) for top, _, names in os.walk(self.path) for name in names]
        for name in files + [self.device]:
            try:
                fd = os.open(name, os.O_RDONLY)
            except FileNotFoundError:  # a log that its server has replaced meanwhile
                continue
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
            os.close(fd)

    def heal(self):
        if os.path.exists(self.switch):
            os.unlink(self.switch)

    def release(self):
        self.heal()
        subprocess.run(["umount", "-l", self.path], check=False, capture_output=True)
        subprocess.run(["umount", "-l", self.device], check=False, capture_output=True)
        self.server.terminate()
        self.server.wait()


@pytest.fixture
def disk(folder):
    made = Disk(folder)
    yield made
    made.release()


def why(cluster, server):
    return next(one["why"] for one in cluster.json("servers") if one["addr"] == server.addr)


@pytest.mark.root
def test_a_scrub_reports_what_it_cannot_read(disk, make_cluster):
    cluster = make_cluster(servers=1, master_options=MASTER, server_options=SERVER)
    bad = cluster.add_server("--data-log", "segment", data=os.path.join(disk.path, "data"))
    cluster.wait_servers_up(2)
    cluster.put_bytes(random_bytes(4 * MIB), "/f", "--goal", "2")
    assert bad.terminate() == 0
    disk.unmount()
    disk.mount()
    bad.start()
    cluster.wait_servers_up(2)
    cluster.wait_replicas_ok("/f", 2)
    disk.fail()
    assert "1 bad chunk" in cluster.ctl("scrub", bad.addr).err
    wait_until(lambda: why(cluster, bad).startswith("failing: disk: "), "it counts as failing")
    assert "last replica" in cluster.fails("maintenance", "--for", "1m", cluster.servers[0].addr).err
    disk.heal()


@pytest.mark.root
def test_reads_that_fail(disk, make_cluster):
    cluster = make_cluster(servers=3, master_options=MASTER, server_options=SERVER)
    bad = cluster.add_server(data=os.path.join(disk.path, "data"))
    cluster.wait_servers_up(4)
    files = {f"/f{i}": random_bytes(MIB, seed=i) for i in range(FILES)}
    for path, data in files.items():
        cluster.put_bytes(data, path)
    assert any(bad in good for path in files for good in cluster.replicas(path))
    assert bad.terminate() == 0
    disk.unmount()
    disk.mount()
    bad.start()
    cluster.wait_servers_up(4)
    for path in files:
        cluster.wait_replicas_ok(path, 3)

    disk.fail()

    def is_told():
        cluster.ctl("scrub", bad.addr)  # readers may keep away from it
        for path, data in files.items():
            assert cluster.get_bytes(path) == data
        return why(cluster, bad).startswith("failing: disk: ")
    wait_until(is_told, "its server says that it fails", 30)
    assert "disk_failing" in cluster.ok("events").text
    assert "failing: disk" in cluster.ok("why", bad.addr).text
    assert "nearly full" not in cluster.ok("why", bad.addr).text
    for i in range(4):
        cluster.put_bytes(b"new", f"/n{i}")
        assert all(bad not in good for good in cluster.replicas(f"/n{i}"))
    # What it has is copied from others to others; that it cannot be read now is no damage.
    for path in files:
        wait_until(lambda: all(len(set(good) - {bad}) == 3 for good in cluster.replicas(path)),
                   f"3 replicas of {path} elsewhere", 30)
        assert not any(cluster.replicas(path, "corrupt"))

    bad.kill()
    disk.heal()
    bad.start()
    wait_until(lambda: why(cluster, bad) == "", "it is well")
    for path, data in files.items():
        assert cluster.get_bytes(path) == data


QUICK = ["--repair-grace-s", "1", "--lease-ms", "1000", "--balance-margin", "100"]


def make_read_only(cluster, disk, server):
    """As ext4 does after an error. The server notices that at its next write."""
    subprocess.run(["mount", "-o", "remount,abort", disk.path], check=True)

    def is_noticed():
        cluster.ctl("--timeout", "1", "put", "--force", "--goal", len(cluster.servers), "-",
                    "/probe", stdin=b"x")
        return why(cluster, server).startswith("failing")
    wait_until(is_noticed, "its server says that it fails", 30)


@pytest.mark.root
def test_a_part_on_a_read_only_disk_is_rebuilt(disk, make_cluster):
    cluster = make_coded(make_cluster, "2+1", 3, master_options=QUICK, server_options=SERVER)
    data = random_bytes(MIB)
    put_coded(cluster, data, f"{DIR}/f", "2+1")
    bad = cluster.add_server("--host", "bad", data=os.path.join(disk.path, "data"))
    cluster.wait_servers_up(4)
    spare = cluster.servers[0]
    cluster.ok("drain", "--wait", spare.addr)
    make_read_only(cluster, disk, bad)
    cluster.ok("undrain", spare.addr)
    cluster.ctl("rm", "--now", "/probe")
    cluster.ok("drain", bad.addr)
    wait_until(lambda: {replica["addr"] for part in chunks(cluster, f"{DIR}/f")[0]["parts"]
                        for replica in part["replicas"] if replica["state"] == "ok"} >= {spare.addr},
               "the part is on the spare server", 30)
    bad.kill()
    cluster.servers[1].kill()
    assert cluster.get_bytes(f"{DIR}/f") == data


@pytest.mark.root
@pytest.mark.parametrize("goal", [1, 2])
def test_the_last_replica_is_rescued_from_a_read_only_disk(disk, make_cluster, goal):
    cluster = make_cluster(servers=goal - 1, master_options=QUICK, server_options=SERVER)
    bad = cluster.add_server(data=os.path.join(disk.path, "data"))
    cluster.wait_servers_up(goal)
    data = random_bytes(MIB + 1)
    cluster.put_bytes(data, "/f", "--goal", goal)
    make_read_only(cluster, disk, bad)
    for server in cluster.servers[:goal - 1]:
        server.kill()
    new = {cluster.add_server() for _ in range(goal)}
    wait_until(lambda: set(cluster.replicas("/f")[0]) >= new, "the new servers have it", 30)
    bad.kill()
    assert cluster.get_bytes("/f") == data
