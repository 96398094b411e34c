"""A copy destroys nothing, exposes nothing, and keeps times and holes."""

import contextlib
import fcntl
import os
import pty
import signal
import stat
import struct
import subprocess
import termios

import pytest

from authority import credentials
from cluster import MIB, random_bytes
from waiting import SLOW, wait_until

TIB = 1 << 40


@pytest.fixture
def cluster(make_cluster, tmp_path, monkeypatch):
    """One chunkserver is enough. Tests run in their own directory."""
    monkeypatch.chdir(tmp_path)
    made = make_cluster(servers=1)
    made.ok("setgoal", "1", "/")
    yield made


def write(path, data=b"x", mode=0o644):
    os.makedirs(os.path.dirname(path) or ".", exist_ok=True)
    with open(path, "wb") as file:
        file.write(data)
    os.chmod(path, mode)


def read(path):
    with open(path, "rb") as file:
        return file.read()


def mode_of(path):
    return stat.S_IMODE(os.lstat(path).st_mode)


def cluster_mode(cluster, path):
    return int(cluster.json("stat", path)["mode"], 8)


def run_paused(cluster, command, call, path, meanwhile):
    """Stops gfsctl after its first system call `call` (on `path`), and runs meanwhile()."""
    write("trace", b"")
    argv = ["strace", "-o", "trace", "-e", f"trace={call}", *(["-P", path] if path else []),
            "-e", f"inject={call}:signal=STOP:when=1", *cluster.ctl_argv(*command)]
    options = os.environ.get("ASAN_OPTIONS", "") + ":detect_leaks=0"  # it cannot run traced
    process = subprocess.Popen(argv, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
                               env={**os.environ, "ASAN_OPTIONS": options}, start_new_session=True)
    try:
        wait_until(lambda: b"stopped by SIGSTOP" in read("trace"), f"gfsctl stops at {call}")
        meanwhile()
        os.killpg(process.pid, signal.SIGCONT)
        return process.communicate(timeout=60 * SLOW)[1].decode(), process.returncode
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)


# ---- links ------------------------------------------------------------------------------------
def test_links_below_a_target_are_replaced(cluster):
    write("outside/f", b"precious")
    cluster.put_bytes(b"new", "/f")
    cluster.ok("cp", "/f", "/tree/sub/")
    for number, (command, link, to) in enumerate((
            (["get", "/f"], "f", "outside/f"), (["get", "--resume", "/f"], "f", "outside/f"),
            (["get", "-r", "/tree/sub"], "sub", "outside"),
            (["mirror", "gfs:/tree"], "sub", "outside"),
            (["mirror", "--delete", "gfs:/tree"], "sub", "nowhere"))):
        os.mkdir(f"{number}")
        os.symlink(os.path.abspath(to), f"{number}/{link}")
        cluster.ok(*command, number)
        assert not os.path.islink(f"{number}/{link}")
        assert read(f"{number}/f" if link == "f" else f"{number}/sub/f") == b"new"
    os.symlink("outside/f", ".f.gfspart")
    assert "remove it" in cluster.fails("get", "--resume", "/f").err
    os.mkfifo("f")
    assert "not a regular file" in cluster.fails("get", "/f").err
    assert os.listdir("outside") == ["f"] and read("outside/f") == b"precious"
    os.symlink("3", "named")
    cluster.ok("mirror", "--delete", "gfs:/tree/sub", "named")
    assert os.path.islink("named") and os.listdir("3") == ["f"]


def test_a_failed_get_keeps_the_file_behind_a_named_link(cluster):
    write("elsewhere/f", b"precious")
    os.symlink("elsewhere/f", "link")
    cluster.put_bytes(b"A" * 2 * MIB, "/f")
    err, code = run_paused(cluster, ["get", "/f", "link"], "ftruncate", None,
                           lambda: cluster.ok("truncate", "1", "/f"))
    assert code == 1 and "changed while" in err and read("link") == b"precious"
    cluster.ok("get", "/f", "link")
    assert os.path.islink("link") and read("link") == b"A" and os.listdir("elsewhere") == ["f"]
    with open("out", "w+b") as out:
        assert cluster.popen("get", "/f", "/dev/stdout", stdout=out).wait(60 * SLOW) == 0
        assert out.read() == b"A"


def test_a_named_link_in_the_cluster_is_followed(cluster):
    cluster.ok("mkdir", "/logs")
    cluster.ok("ln", "-s", "/logs/monday", "/today")
    cluster.ok("ln", "-s", "/logs", "/all")
    for record in (b"one", b"two"):
        cluster.ok("append", "/today", stdin=record)
    assert cluster.ok("cat", "--records", "/logs/monday").out == b"one\ntwo\n"
    cluster.ok("get", "-r", "/all", ".")
    assert os.listdir("all") == ["monday"]


def test_a_link_that_appears_in_the_target_is_not_followed(cluster):
    for name in ("source/sub/new", "source/sub/dir/f", "copy/sub/junk", "outside/junk"):
        write(name)
    os.chmod("source/sub", 0o777)
    cluster.ok("mirror", "source", "gfs:/t")
    before = os.stat("outside")

    def swap():
        os.rename("copy/sub", "moved")
        os.symlink("../outside", "copy/sub")
    _, code = run_paused(cluster, ["mirror", "--delete", "gfs:/t", "copy"], "getdents64",
                         os.path.abspath("copy/sub"), swap)
    assert code == 1 and os.listdir("outside") == ["junk"]
    assert os.stat("outside").st_ctime_ns == before.st_ctime_ns


@pytest.mark.parametrize("replace", [lambda path: os.symlink("../secret", path), os.mkfifo],
                         ids=["link", "fifo"])
def test_a_source_that_changes_its_type_is_not_read(cluster, replace):
    write("secret")
    write("source/victim")

    def swap():
        os.remove("source/victim")
        replace("source/victim")
    err, code = run_paused(cluster, ["put", "-r", "source", "/t"], "%fstat", "victim", swap)
    assert code == 1 and "source/victim" in err and cluster.ok("ls", "/t").lines == []


def test_a_link_of_the_same_length_and_time_is_updated(cluster):
    os.mkdir("source")
    for target in ("old", "new"):
        os.symlink(target, "link")
        os.utime("link", (0, 0), follow_symlinks=False)
        os.rename("link", "source/link")
        cluster.ok("mirror", "source", "gfs:/t")
        assert cluster.json("stat", "/t/link")["target"] == target


# ---- permissions ------------------------------------------------------------------------------
@pytest.mark.parametrize("source,old,expected", [
    (0o600, None, 0o600), (0o600, 0o644, 0o600), (0o644, 0o600, 0o600), (0o755, 0o640, 0o750)])
def test_a_copy_is_no_more_readable_than_its_source_or_what_it_replaces(cluster, source, old,
                                                                        expected):
    write("new/f", b"new", source)
    cluster.ok("put", "-r", "new", "/")
    remote, local = ["put", "resume", "cp", "tree"], ["get", "resume", "linked", "tree"]
    for name in {*remote, *local}:
        os.makedirs(f"to/{name}")
        if old is not None:
            write(f"to/{name}/f", b"older", old)
    cluster.ok("put", "-r", "to", "/")
    cluster.ok("put", "--force", "new/f", "/to/put")
    cluster.ok("put", "--force", "--resume", "new/f", "/to/resume")
    cluster.ok("cp", "/new/f", "/to/cp")
    cluster.ok("put", "--force", "-r", "new/.", "/to/tree")
    modes = cluster.ok("stat", "--format", "%a", *(f"/to/{name}/f" for name in remote)).lines
    assert [int(mode, 8) for mode in modes] == [expected] * 4
    os.symlink("to/linked/f", "link")
    os.rename("to/tree", "to/new")
    cluster.ok("get", "/new/f", "to/get")
    cluster.ok("get", "--resume", "/new/f", "to/resume")
    cluster.ok("get", "/new/f", "link")
    cluster.ok("get", "-r", "/new", "to")
    assert [mode_of(f"to/{name}/f") for name in ("get", "resume", "new")] == [expected] * 3
    assert mode_of("to/linked/f") & ~expected == 0 and read("link") == b"new"


@pytest.mark.parametrize("mode, entry, expected", [
    (0o600, "u:4242:r", 0o600), (0o644, "u:4242:---", 0o600),
    (0o644, "g:4242:---", 0o640), (0o644, "u:4242:r", 0o644)])
def test_nobody_gains_by_the_loss_of_an_acl(cluster, mode, entry, expected):
    write("old", b"old", mode)
    write("new", b"new")
    cluster.ok("put", "old", "new", "/d/")
    cluster.ok("setfacl", entry, "/d/old")
    cluster.ok("get", "-r", "/d", ".")
    cluster.ok("get", "-r", "/d", "tree/")
    cluster.ok("put", "-r", "d", "/tree/")
    write("linked", b"", 0o644)
    os.symlink("linked", "link")
    cluster.ok("cp", "/d/old", "/copy")
    cluster.ok("put", "d/old", "/put")
    cluster.ok("put", "--resume", "d/old", "/resumed")
    for options in ["got"], ["link"], ["resumed", "--resume"]:
        cluster.ok("get", "/d/old", *options)

    os.mkdir("plain")
    write("plain/old", b"plain")
    os.setxattr("plain/old", "user.a", b"1")
    cluster.ok("put", "-r", "--force", "plain/.", "/tree/d")
    cluster.ok("put", "--force", "new", "/d/old")
    cluster.ok("get", "/d/new", "d/old")
    cluster.ok("put", "plain/old", "/plain/d/")
    cluster.ok("get", "-r", "/plain/d", "tree")
    found = {path: cluster_mode(cluster, path)
             for path in ("/copy", "/put", "/resumed", "/d/old", "/tree/d/old")}
    found |= {path: mode_of(path) for path in ("got", "linked", "resumed", "d/old", "tree/d/old")}
    assert found == dict.fromkeys(found, expected)


def test_an_acl_that_is_inherited_again_limits_nothing(cluster):
    write("f", mode=0o640)
    cluster.ok("mkdir", "/d")
    cluster.ok("chmod", "700", "/d")
    cluster.ok("setfacl", "d:u:4242:r", "/d")
    for _ in range(2):
        cluster.ok("put", "--force", "f", "/d")
        assert cluster_mode(cluster, "/d/f") == 0o640


def test_standard_input_and_partial_files_stay_private(cluster):
    write("f", random_bytes(100), 0o600)
    cluster.ok("put", "f", "/f")
    cluster.put_bytes(b"new", "/f", "--force")
    assert cluster_mode(cluster, "/f") == 0o600
    os.mkdir("to")
    seen = []
    for options in ([], ["--resume"]):
        run_paused(cluster, ["get", *options, "/f", "to"], "ftruncate", None,
                   lambda: seen.extend(mode_of(f"to/{name}") for name in os.listdir("to")))
    assert seen == [0o600] * 3


@pytest.mark.root
def test_another_group_gains_nothing_and_mode_zero_stays(cluster):
    write("f", b"new", 0o644)
    write("old", b"old", 0o640)
    os.chown("old", -1, 4242)
    cluster.ok("put", "old", "f", "/")
    cluster.ok("chown", ":4242", "/old")
    cluster.ok("cp", "/f", "/old")
    cluster.ok("get", "/f", "old")
    assert cluster_mode(cluster, "/old") == mode_of("old") == 0o600
    write("tree/none", mode=0)
    os.mkdir("tree/closed", 0)
    cluster.ok("put", "tree/none", "/")
    cluster.ok("put", "-r", "tree", "/")
    cluster.ok("cp", "/none", "/copy")
    for path in ("/none", "/copy", "/tree/none", "/tree/closed"):
        assert cluster_mode(cluster, path) == 0, path


@pytest.mark.root
def test_a_foreign_setuid_file_never_comes_to_run_as_us(make_cluster, authority, tmp_path):
    cluster = make_cluster(servers=1, **credentials(authority))
    cluster.ok("setgoal", "1", "/")
    cluster.ok("chmod", "777", "/")
    write(f"{tmp_path}/tree/program")
    os.chown(tmp_path / "tree/program", 4242, 4243)
    os.chmod(tmp_path / "tree/program", 0o6755)
    cluster.ok("put", "-r", tmp_path / "tree", "/admin")
    cluster.ok("get", "-r", "/admin", tmp_path / "back")
    back = os.stat(tmp_path / "back/program")
    assert (stat.S_IMODE(back.st_mode), back.st_uid, back.st_gid) == (0o6755, 4242, 4243)
    cluster.ok("--credential", authority.user("bob"), "put", "-r", tmp_path / "tree", "/bob")
    cluster.ok("cp", "/admin/program", "/copy")
    assert cluster_mode(cluster, "/bob/program") == cluster_mode(cluster, "/copy") == 0o755


@pytest.mark.root
@pytest.mark.usefixtures("no_credentials")
def test_our_setgid_file_does_not_get_the_group_of_a_directory(cluster):
    write("tree/program")
    os.chmod("tree/program", 0o2755)
    cluster.ok("mkdir", "/shared")
    cluster.ok("chown", "0:55", "/shared")
    cluster.ok("chmod", "2775", "/shared")
    os.mkdir("shared")
    os.chown("shared", 0, 55)
    os.chmod("shared", 0o2775)
    cluster.ok("mirror", "tree", "gfs:/shared")
    assert cluster.ok("stat", "-c", "%a %g", "/shared/program").lines == ["2755 0"]
    cluster.ok("mirror", "gfs:/shared", "shared")
    back = os.stat("shared/program")
    assert (stat.S_IMODE(back.st_mode), back.st_gid) == (0o2755, 0)


# ---- sources that change ----------------------------------------------------------------------
@pytest.mark.parametrize("options", [[], ["--resume"]], ids=["plain", "resume"])
def test_put_notices_a_rewritten_source(cluster, options):
    def rewrite(keeps_time):
        with open("f", "r+b") as file:
            file.write(b"B" * 5 * MIB)
        if keeps_time:
            os.utime("f", (1, 1))

    for meanwhile, is_stored in ((lambda: rewrite(False), False), (lambda: rewrite(True), False),
                                 (lambda: os.chmod("f", 0o640), True)):
        write("f", b"A" * 5 * MIB)
        os.utime("f", (1, 1))
        err, code = run_paused(cluster, ["put", *options, "f", "/f"], "read",
                               os.path.abspath("f"), meanwhile)
        assert (code == 0, "changed while" not in err) == (is_stored, is_stored), err
        assert cluster.exists("/f") == is_stored
    assert cluster.get_bytes("/f") == b"A" * 5 * MIB


def test_get_notices_a_rewritten_source_but_allows_growth(cluster):
    data = random_bytes(9 * MIB)
    cluster.put_bytes(data, "/f")
    _, code = run_paused(cluster, ["get", "/f"], "ftruncate", None,
                         lambda: cluster.ok("truncate", "10M", "/f"))
    assert code == 0 and read("f") == data
    err, code = run_paused(cluster, ["get", "/f"], "ftruncate", None,
                           lambda: [cluster.ok("truncate", size, "/f") for size in ("0", "10M")])
    assert code == 1 and "changed while" in err and read("f") == data


def test_files_that_misstate_their_size_are_stored(cluster):
    cluster.ok("put", "/proc/version", "/proc/uptime", "/")
    assert cluster.get_bytes("/version") == read("/proc/version")


# ---- holes ------------------------------------------------------------------------------------
def test_holes_cost_nothing(cluster):
    """Reading a terabyte would not end within the test's deadline."""
    os.mkdir("tree")
    places = [0, 200_000, TIB // 2]
    with open("tree/f", "wb") as file:
        for offset in places:
            os.pwrite(file.fileno(), b"data", offset)
        file.truncate(TIB)
    crc = cluster.json("put", "--print-crc", "tree/f", "/f")["crc32c"]
    cluster.ok("put", "--resume", "tree/f", "/resumed")
    cluster.ok("cp", "/f", "/copied")
    cluster.ok("put", "-r", "tree", "/")
    for path in ("/f", "/resumed", "/copied", "/tree/f"):
        summed = cluster.json("checksum", path)
        assert (summed["crc32c"], summed["size"]) == (crc, TIB)
    assert cluster.json("mirror", "--checksum", "tree", "gfs:/tree")["unchanged"] == 1
    write(".resumed.gfspart", b"data")
    cluster.ok("get", "/copied")
    cluster.ok("get", "--resume", "/resumed")
    cluster.ok("mirror", "gfs:/tree", "back")
    for path in ("copied", "resumed", "back/f"):
        assert os.stat(path).st_size == TIB and os.stat(path).st_blocks * 512 < MIB
        with open(path, "rb") as file:
            assert [os.pread(file.fileno(), 5, offset) for offset in places] == [b"data\0"] * 3


def test_the_checksum_of_a_hole_is_that_of_zeros(cluster):
    with open("f", "wb") as file:
        os.pwrite(file.fileno(), b"data", 2 * MIB + 70_001)
        file.truncate(5 * MIB + 1)
    cluster.ok("put", "--chunk-size", "1M", "f", "/sparse")
    dense = cluster.ok("--json", "put", "--print-crc", "-", "/dense", stdin=read("f")).json()
    assert cluster.json("checksum", "/sparse")["crc32c"] == dense["crc32c"]
    assert cluster.get_bytes("/sparse") == read("f")
    cluster.ok("cp", "/dense", "/copied")
    assert cluster.get_bytes("/copied") == read("f")
    assert cluster.json("stat", "/copied")["chunks"][0]["length"] == 2 * MIB + 131_072
    assert [chunk["length"] for chunk in cluster.json("stat", "/sparse")["chunks"]][:2] == [0, 0]


# ---- records, terminals and pipes -------------------------------------------------------------
def test_append_refuses_a_plain_file(cluster):
    for data in (b"text\n", b"GSRC begins like a record" * 3, bytes(100) + b"image"):
        cluster.put_bytes(data, "/f", "--force")
        assert "not a record file" in cluster.fails("append", "/f", stdin=b"x").err
        assert cluster.get_bytes("/f") == data


def test_raw_records_at_a_terminal_point_to_the_option(cluster):
    cluster.ok("append", "/records", stdin=b"x")
    cluster.put_bytes(b"x", "/plain")
    ours, theirs = pty.openpty()
    with contextlib.ExitStack() as stack:
        stack.callback(os.close, ours)
        stack.callback(os.close, theirs)
        for command in ("cat", "tail", "head"):
            for path in ("/records", "/plain"):
                process = cluster.popen(command, path, stdout=theirs, stderr=subprocess.PIPE)
                err = process.communicate(timeout=60 * SLOW)[1]
                assert process.returncode == 0 and (b"--records" in err) == (path == "/records")
    assert cluster.ok("cat", "/records").err == ""


def small_pipe():
    reader, writer = os.pipe()
    fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
    return reader, writer


def waiting_bytes(fd):
    return struct.unpack("i", fcntl.ioctl(fd, termios.FIONREAD, b"1234"))[0]


def test_non_blocking_pipes_lose_nothing(cluster):
    data = b"line\n" * 20_000
    for command in (["put", "-", "/f"], ["append", "/r"]):
        reader, writer = small_pipe()
        os.set_blocking(reader, False)
        process = cluster.popen(*command, stdin=reader)
        os.close(reader)
        with open(writer, "wb") as pipe:
            pipe.write(data)
        assert process.wait(60 * SLOW) == 0
    assert cluster.get_bytes("/f") == data
    for command in (["cat", "/f"], ["cat", "--records", "/r"], ["tail", "-c", "1M", "/f"],
                    ["stat", "--format", "%n" + "x" * 50_000, "/f"]):
        reader, writer = small_pipe()
        os.set_blocking(writer, False)
        process = cluster.popen(*command, stdout=writer)
        os.close(writer)
        with open(reader, "rb") as pipe:
            wait_until(lambda: waiting_bytes(pipe) > 0, "output begins")
            assert pipe.read() == cluster.ok(*command).out
        assert process.wait(60 * SLOW) == 0


def test_a_stream_has_no_zeros_for_what_is_cut_off_meanwhile(cluster):
    cluster.put_bytes(b"A" * 4000, "/f")
    os.mkfifo("pipe")
    with open("pipe", "r+b", buffering=0) as pipe:
        run_paused(cluster, ["get", "/f", "pipe"], "openat", "pipe",
                   lambda: cluster.ok("truncate", "100", "/f"))
        assert set(pipe.read(4000)) == set(b"A")


def test_a_closed_standard_input_is_an_error(cluster):
    for command in (["put", "-", "/f"], ["append", "/r"]):
        done = subprocess.run(["sh", "-c", 'exec "$@" <&-', "sh", *cluster.ctl_argv(*command)],
                              capture_output=True, timeout=20 * SLOW)
        assert done.returncode == 1 and b"standard input: Bad file descriptor" in done.stderr
    assert not cluster.exists("/f")


def test_get_passes_by_a_leftover_with_its_own_pid(cluster):
    cluster.put_bytes(b"new", "/f")
    argv = ["sh", "-c", 'touch .f.gfsget.$$; exec "$@"', "sh", *cluster.ctl_argv("get", "/f")]
    subprocess.run(argv, check=True, timeout=60 * SLOW)
    assert read("f") == b"new"
