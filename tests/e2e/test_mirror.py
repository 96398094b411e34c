"""mirror: a local tree and one of the cluster, made alike either way."""

import os
import signal

from cluster import random_bytes
from test_trees import contents, make_tree
from waiting import wait_until


def write(path, data, mtime=None):
    with open(path, "wb") as out:
        out.write(data)
    if mtime is not None:
        os.utime(path, (mtime, mtime))


def test_there_and_back_and_only_what_differs(cluster, tmp_path):
    source = make_tree(str(tmp_path / "source"))
    first = cluster.json("mirror", source, "gfs:/copy")
    assert first["path"] == "/copy" and first["files"] > 50 and first["failed"] == 0
    again = cluster.json("mirror", source, "gfs:/copy")
    assert again["files"] == 0 and again["unchanged"] == first["files"]
    cluster.ok("mirror", "gfs:/copy", str(tmp_path / "back"))
    assert contents(source) == contents(tmp_path / "back")

    write(os.path.join(source, "f5"), b"another")
    os.mkdir(os.path.join(source, "fresh"))
    write(os.path.join(source, "fresh", "one"), b"1")
    assert cluster.json("mirror", source, "gfs:/copy")["files"] == 2
    os.chmod(os.path.join(source, "f6"), 0o600)
    os.chmod(os.path.join(source, "fresh"), 0o700)
    assert cluster.json("mirror", source, "gfs:/copy")["files"] == 0
    assert cluster.json("mirror", "gfs:/copy", str(tmp_path / "back"))["files"] == 2
    assert contents(source) == contents(tmp_path / "back")
    cluster.ok("chmod", "640", "/copy/f6", "/copy/fresh")
    cluster.ok("mirror", "gfs:/copy", str(tmp_path / "back"))
    assert os.stat(tmp_path / "back" / "f6").st_mode & 0o777 == 0o640
    assert os.stat(tmp_path / "back" / "fresh").st_mode & 0o777 == 0o640


def test_delete_removes_what_the_source_lacks(cluster, tmp_path):
    source, back = str(tmp_path / "source"), str(tmp_path / "back")
    make_tree(source, 6)
    cluster.ok("mirror", source, "gfs:/copy")
    cluster.ok("mirror", "gfs:/copy", back)
    cluster.ok("mkdir", "-p", "/copy/old/older")
    cluster.put_bytes(b"x", "/copy/old/older/file")
    cluster.put_bytes(b"x", "/copy/f")
    assert cluster.json("mirror", source, "gfs:/copy")["files"] == 0
    assert cluster.exists("/copy/old/older/file")
    planned = cluster.ok("mirror", "--delete", "--dry-run", source, "gfs:/copy").lines
    assert sorted(planned[:-1]) == ["remove /copy/f", "remove /copy/old"]
    assert cluster.exists("/copy/old/older/file")
    assert cluster.json("mirror", "--delete", source, "gfs:/copy")["removed"] == 2
    assert not cluster.exists("/copy/old") and not cluster.exists("/copy/f")
    assert cluster.ok("undelete", "/copy/f").code == 0

    os.makedirs(os.path.join(back, "extra", "deep"))
    write(os.path.join(back, "extra", "deep", "file"), b"x")
    os.symlink("/etc", os.path.join(back, "link"))
    cluster.ok("rm", "/copy/f")
    cluster.ok("mirror", "--delete", "gfs:/copy", back)
    assert contents(source) == contents(back) and os.path.exists("/etc/passwd")


def test_a_name_that_changed_its_kind(cluster, tmp_path):
    source = str(tmp_path / "source")
    os.makedirs(os.path.join(source, "a"))
    write(os.path.join(source, "b"), b"file")
    cluster.ok("mkdir", "-p", "/copy/b/below")
    cluster.put_bytes(b"x", "/copy/a")
    result = cluster.ctl("mirror", source, "gfs:/copy")
    assert result.code == 1 and "/copy/a: already exists" in result.err
    assert "/copy/b: already exists" in result.err
    cluster.ok("mirror", "--delete", source, "gfs:/copy")
    assert cluster.get_bytes("/copy/b") == b"file"
    assert cluster.json("stat", "/copy/a")["type"] == "directory"


def test_equal_bytes_are_not_sent_again_and_checksum_finds_what_time_hides(cluster, tmp_path):
    source = str(tmp_path / "source")
    os.mkdir(source)
    write(os.path.join(source, "touched"), random_bytes(200_000), 1_000_000_000)
    write(os.path.join(source, "sly"), random_bytes(200_000), 1_000_000_000)
    cluster.ok("mirror", source, "gfs:/copy")
    chunk = cluster.json("stat", "/copy/touched")["chunks"][0]["handle"]
    os.utime(os.path.join(source, "touched"), (1_100_000_000, 1_100_000_000))
    write(os.path.join(source, "sly"), random_bytes(200_000, 2), 1_000_000_000)
    cluster.ok("chmod", "600", "/copy/sly")  # or the source's later ctime would give it away
    assert cluster.json("mirror", source, "gfs:/copy")["unchanged"] == 2
    touched = cluster.json("stat", "/copy/touched")
    assert touched["mtime"] == 1_100_000_000 and touched["chunks"][0]["handle"] == chunk
    assert cluster.ok("mirror", "--dry-run", "--checksum", source, "gfs:/copy").lines[0] == \
        "copy /copy/sly"
    assert cluster.json("mirror", "--checksum", source, "gfs:/copy")["files"] == 1
    assert cluster.get_bytes("/copy/sly") == random_bytes(200_000, 2)


def test_what_is_left_out_and_wrong_usage(cluster, tmp_path):
    source = make_tree(str(tmp_path / "source"), 3)
    os.mkfifo(os.path.join(source, "pipe"))
    cluster.ok("mkdir", "-p", "/copy/pipe/in the way")
    result = cluster.ctl("mirror", source, "gfs:/copy")
    assert result.code == 1 and "pipe: already exists, and is a directory" in result.err
    assert cluster.get_bytes("/copy/f2") == random_bytes(2, 2)
    for wrong in ([source, "/copy"], ["gfs:/copy", "gfs:/other"], [source]):
        assert cluster.ctl("mirror", *wrong).code == 2
    cluster.ok("mkdir", "/keep")
    cluster.put_bytes(b"keep", "/keep/me")
    assert "none" in cluster.fails("mirror", "--delete", source + "/none", "gfs:/keep").err
    assert cluster.exists("/keep/me"), "a source that is missing empties nothing"
    cluster.fails("mirror", source, "gfs:/none/copy")
    (tmp_path / "unmounted").mkdir()
    assert "is empty" in cluster.fails("mirror", "--delete", str(tmp_path / "unmounted"), "gfs:/keep").err
    assert cluster.exists("/keep/me")


def test_an_interrupted_one_goes_on(cluster, tmp_path):
    source = tmp_path / "source"
    source.mkdir()
    for index in range(300):
        (source / f"f{index}").write_bytes(random_bytes(100_000, index))
    mirror = cluster.popen("mirror", "--bwlimit", "500K", str(source), "gfs:/copy")
    wait_until(lambda: cluster.exists("/copy/f1") or mirror.poll() is not None, "it is under way")
    mirror.send_signal(signal.SIGINT)
    assert mirror.wait() == -signal.SIGINT
    told = cluster.json("mirror", str(source), "gfs:/copy")
    assert told["files"] + told["unchanged"] == 300 and told["unchanged"] > 0
    assert cluster.json("du", "/copy")["size"] == 300 * 100_000


def requests_of(cluster):
    """How many the master has had."""
    return sum(operation["count"] for operation in cluster.json("top", "--once")["operations"])


def test_an_unchanged_tree_is_compared_by_its_listings(make_cluster, tmp_path):
    cluster = make_cluster(master_options=["--heartbeat-ms", "5000"])  # heartbeats are requests too
    source = tmp_path / "source"
    for folder in range(10):
        (source / str(folder)).mkdir(parents=True)
        for index in range(100):
            (source / str(folder) / str(index)).touch()
    cluster.ok("mirror", str(source), "gfs:/copy")
    before = requests_of(cluster)
    assert cluster.json("mirror", str(source), "gfs:/copy")["unchanged"] == 1000
    assert requests_of(cluster) - before < 100


def test_a_link_is_copied_never_followed(cluster, tmp_path):
    source, back = str(tmp_path / "source"), str(tmp_path / "back")
    os.makedirs(source)
    write(os.path.join(source, "file"), b"1")
    os.symlink("file", os.path.join(source, "link"))
    assert cluster.json("mirror", source, "gfs:/copy")["files"] == 2
    assert cluster.json("mirror", source, "gfs:/copy")["unchanged"] == 2
    assert cluster.json("stat", "/copy/link")["type"] == "link"
    assert cluster.ok("find", "--type", "l", "/").lines == ["/copy/link"]
    assert cluster.ok("ls", "-l", "/copy/link").text.startswith("lrwxrwxrwx ")
    cluster.ok("chmod", "-R", "700", "/copy")
    assert cluster.ok("ls", "-l", "/copy/link").text.startswith("lrwx------ ")
    cluster.ok("mirror", "gfs:/copy", back)
    cluster.master.restart()
    os.remove(os.path.join(source, "link"))
    write(os.path.join(source, "link"), b"no link any more")
    os.remove(os.path.join(source, "file"))
    os.symlink("/etc", os.path.join(source, "file"))
    assert cluster.json("mirror", source, "gfs:/copy")["files"] == 2
    assert cluster.json("mirror", "gfs:/copy", back)["files"] == 2
    assert contents(source) == contents(back)


def test_what_a_killed_download_leaves_is_not_uploaded_and_is_cleaned_up(cluster, tmp_path):
    dead, live = ".big.gfsget.4194305.2", f".big.gfsget.{os.getpid()}"  # no pid is that high
    for name in (dead, live, ".notes.gfsget.txt", "big.gfsget.1"):
        write(tmp_path / name, b"data")
    assert "unfinished download" in cluster.ok("mirror", str(tmp_path), "gfs:/left").err
    assert cluster.ok("find", "/left", "--type", "f").lines == [
        "/left/.notes.gfsget.txt", "/left/big.gfsget.1"]
    cluster.ok("mirror", "--dry-run", "gfs:/left", str(tmp_path))
    assert (tmp_path / dead).exists()
    cluster.ok("mirror", "gfs:/left", str(tmp_path))
    assert sorted(os.listdir(tmp_path)) == [live, ".notes.gfsget.txt", "big.gfsget.1"]
