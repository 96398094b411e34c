"""Data directories that are encrypted: the disks alone tell nothing, and a lost key says so."""

import hmac
import os
import re
import secrets
import subprocess
from pathlib import Path

import pytest

from authority import credentials
from cluster import MIB, Cluster
from daemon import BIN, Daemon
from masters import GroupCluster, in_use
from test_rebuild import lose_master, rebuild, wait_told
from waiting import SLOW, wait_until

MARK = b"nobody may read this on a disk"
NAME = "the-name-of-a-secret-file"


def new_key(path):
    with open(path, "w", opener=lambda name, flags: os.open(name, flags, 0o600)) as out:
        out.write(secrets.token_hex(32) + "\n")
    return path


@pytest.fixture
def key(folder):
    return new_key(os.path.join(folder, "key"))


def options(key, *more):
    return {"master_options": ["--data-key", key, "--repair-grace-s", "1"],
            "server_options": ["--data-key", key, *more]}


def fill(cluster):
    """One file with the mark in all ways that bytes get to a disk."""
    data = MARK * (3 * MIB // len(MARK))
    cluster.ok("mkdir", "/" + NAME)
    cluster.put_bytes(data, f"/{NAME}/{NAME}", "--chunk-size", "1M")
    cluster.ok("touch", "/log")
    cluster.ok("append", "/log", stdin=MARK)
    cluster.ok("rm", "/log")  # the trash knows its name
    return data


def found(cluster, daemons=None, texts=(MARK, NAME.encode())):
    """Which of the texts stand in files of the cluster."""
    everything = b""
    for daemon in daemons or cluster.daemons():
        for path, _, names in os.walk(daemon.data):
            for name in names:
                try:
                    everything += Path(path, name).read_bytes()
                except FileNotFoundError:  # a log has become a table meanwhile
                    return found(cluster, daemons, texts)
    return {what for what in texts if what in everything}


@pytest.mark.parametrize("medium", ["leveldb", "segment"])
def test_disks_tell_neither_bytes_nor_names(make_cluster, key, medium):
    cluster = make_cluster(**options(key, "--data-log", medium))
    data = fill(cluster)
    wait_told(cluster)
    cluster.servers[0].restart()
    cluster.master.restart()
    cluster.wait_servers_up(3)
    assert cluster.get_bytes(f"/{NAME}/{NAME}") == data
    assert found(cluster) == set()
    cluster.add_server()
    cluster.servers[1].kill()
    cluster.wait_replicas_ok(f"/{NAME}/{NAME}", 3)
    cluster.ok("fsck")
    assert cluster.get_bytes(f"/{NAME}/{NAME}") == data


@pytest.mark.parametrize("elsewhere", [False, True])
def test_nor_does_the_audit_log(make_cluster, authority, key, folder, elsewhere):
    given = {name: more + ["--data-key", key, "--audit", "all"]
             for name, more in credentials(authority).items()}
    given["master_options"] += ["--audit-dir", folder] if elsewhere else []
    cluster = make_cluster(**given)
    fill(cluster)
    path = f"/{NAME}/{NAME}"
    for command in (["snapshot", path, path + "2"], ["mv", path + "2", path + "3"], ["rm", path + "3"],
                    ["undelete", path + "3"], ["truncate", "1", path], ["chmod", "700", "/" + NAME],
                    ["policy", "set", "/" + NAME, "goal=2"], ["scrub", path]):
        cluster.ok(*command)
    for command in ("cat", "why"):
        cluster.fails("--credential", authority.user("bob"), command, path)
    log = Path(folder if elsewhere else cluster.master.data, "audit.log")
    wait_until(lambda: log.exists() and '"WHY"' in log.read_text(), "the last line")
    assert found(cluster) == set()
    assert (NAME in log.read_text()) == elsewhere != ('"paths_hidden":true' in log.read_text())


def test_a_directory_for_the_audit_log_that_is_not_there(folder):
    master = Daemon("gfs-master", "master", folder, ["--audit-dir", os.path.join(folder, "nothing")])
    assert master.spawn().wait() == 1 and "--audit-dir must exist" in master.log()


def derived(key, sealed, info):
    """HKDF with the salt of a sealed value."""
    return hmac.digest(hmac.digest(sealed[:16], key, "sha256"), info + b"\1", "sha256")


def decrypted(key, sealed):
    """Without its tag GCM is CTR from block 2 on."""
    counter = sealed[16:24] + (2).to_bytes(8, "big")
    return subprocess.run(["openssl", "enc", "-aes-256-ctr", "-K", key.hex(), "-iv", counter.hex()],
                          input=sealed[24:], capture_output=True, check=True).stdout


@pytest.mark.parametrize("medium", ["leveldb", "segment"])
def test_each_chunk_has_the_key_that_the_format_says(make_cluster, key, medium):
    cluster = make_cluster(servers=1, **options(key, "--data-log", medium))
    for path in ("/a", "/b"):
        cluster.put_bytes(path.encode() + MARK * 1000, path, "--goal", "1")
    data = Path(cluster.servers[0].data)
    wrapped = bytes.fromhex((data / "KEY").read_text().split("key=")[1])
    own = decrypted(derived(bytes.fromhex(Path(key).read_text()), wrapped, b"gfs values"), wrapped)[:32]
    stored = b"".join(file.read_bytes() for file in (data / "store").rglob("*") if file.is_file())
    # Values whose number is small, but for its highest bit.
    values = [stored[end.end() - 24:end.end() + 32] for end in re.finditer(b"\0\0\0\0\0\x80", stored)]
    for path in ("/a", "/b"):
        handle = int(cluster.json("stat", path)["chunks"][0]["handle"], 16).to_bytes(8, "little")
        texts = {decrypted(hmac.digest(derived(own, value, b"gfs chunks"), handle, "sha256"), value)
                 for value in values}
        assert {text for text in texts if MARK in text} == {path.encode() + MARK}


def test_a_directory_of_format_1_is_taken_and_closed_to_its_release(make_cluster, key):
    server = make_cluster(servers=1, **options(key)).servers[0]
    file = Path(server.data, "KEY")
    file.write_text(file.read_text().replace("format=2", "format=1"))
    server.restart()
    assert file.read_text().startswith("format=2\n")


def test_disks_in_clear_tell_both(make_cluster):
    cluster = make_cluster()
    fill(cluster)
    assert found(cluster) == {MARK, NAME.encode()}


def refusal(daemon):
    """What a start says that fails."""
    daemon.may_be_dead = True
    done = subprocess.run(daemon.command(daemon.addr), capture_output=True, text=True,
                          timeout=20 * SLOW)
    assert done.returncode == 1
    return done.stderr


def test_a_wrong_or_missing_key_changes_nothing(make_cluster, key, folder):
    cluster = make_cluster(**options(key))
    data = fill(cluster)
    other = new_key(os.path.join(folder, "other"))
    for daemon in (cluster.servers[0], cluster.master):
        daemon.terminate()
        right, place = daemon.args[:], daemon.args.index(key)
        daemon.args = right[:place] + [other] + right[place + 1:]
        assert "another data key" in refusal(daemon)
        daemon.args = right[:place - 1] + right[place + 1:]
        assert "--data-key" in refusal(daemon)
        os.chmod(key, 0o644)
        daemon.args = right
        assert "chmod 600" in refusal(daemon)
        os.chmod(key, 0o600)
        daemon.start()
    cluster.wait_servers_up(3)
    assert cluster.get_bytes(f"/{NAME}/{NAME}") == data


def test_a_new_key_rewrites_no_data(make_cluster, key):
    cluster = make_cluster(**options(key))
    data = fill(cluster)
    with open(key) as file:
        old = file.read()
    with open(key, "w") as file:  # the new one, then the old one
        file.write(secrets.token_hex(32) + "\n" + old)
    server = cluster.servers[0]
    with open(os.path.join(server.data, "KEY")) as file:
        before = file.read()
    for daemon in cluster.daemons():
        daemon.restart()
    with open(os.path.join(server.data, "KEY")) as file:
        assert file.read() != before
    with open(key) as file:
        new = file.readline()
    with open(key, "w") as file:
        file.write(new)
    for daemon in cluster.daemons():
        daemon.restart()
    cluster.wait_servers_up(3)
    assert cluster.get_bytes(f"/{NAME}/{NAME}") == data


def test_a_key_by_a_command_and_data_that_is_there_in_clear(make_cluster, key):
    cluster = make_cluster(server_options=["--data-key-command", f"cat '{key}'"])
    data = fill(cluster)
    server = cluster.servers[0]
    server.restart()
    cluster.wait_servers_up(3)
    assert cluster.get_bytes(f"/{NAME}/{NAME}") == data
    cluster.master.terminate()
    cluster.master.args += ["--data-key", key]
    assert "unencrypted data" in refusal(cluster.master)
    cluster.master.args = cluster.master.args[:-2]
    cluster.master.start()


def test_backup_restore_and_rebuild(make_cluster, key, folder):
    cluster = make_cluster(**options(key))
    data = fill(cluster)
    backup = cluster.ok("backup", "-").out
    assert NAME.encode() not in backup
    assert NAME.encode() in cluster.ok("backup", "--unencrypted", "-").out
    cluster.master.kill()
    master = [os.path.join(BIN, "gfs-master"), "--data"]
    offline = subprocess.check_output([*master, cluster.master.data, "--data-key", key, "--backup", "-"])
    assert offline.startswith(b"GFSBACKU") and NAME.encode() not in offline
    restored = os.path.join(folder, "restored")
    for args, reason in (([restored], b"is encrypted: give --data-key"),
                         ([restored + "2", "--data-key", new_key(key + "2")], b"another data key")):
        done = subprocess.run([*master, *args, "--restore", "-"], input=backup, capture_output=True)
        assert done.returncode == 1 and reason in done.stderr, done.stderr
    subprocess.run([os.path.join(BIN, "gfs-master"), "--data", restored, "--data-key", key, "--restore",
                    "-"], input=backup, check=True, capture_output=True, timeout=30 * SLOW)
    cluster.master.data = restored
    cluster.master.start()
    cluster.wait_servers_up(3)
    assert cluster.get_bytes(f"/{NAME}/{NAME}") == data
    wait_told(cluster)
    lose_master(cluster)
    rebuild(cluster)
    assert cluster.get_bytes(f"/{NAME}/{NAME}") == data
    assert found(cluster) == set()


def test_a_group_of_masters(folder, key):
    for group in in_use(GroupCluster(os.path.join(folder, "group"), **options(key))):
        data = fill(group)
        group.wait_leader().kill()
        assert group.get_bytes(f"/{NAME}/{NAME}") == data
        assert found(group) == set()


def test_only_some_disks(folder, key):
    """What is copied from an encrypted server to one in clear is in clear there, and the other way."""
    cluster = Cluster(os.path.join(folder, "cluster"), servers=2)
    try:
        cluster.start()
        cluster.add_server("--data-key", key)
        cluster.wait_servers_up(3)
        data = fill(cluster)
        assert cluster.get_bytes(f"/{NAME}/{NAME}") == data
        for server in cluster.servers[:2]:
            server.kill()
        assert cluster.get_bytes(f"/{NAME}/{NAME}") == data
    finally:
        cluster.kill_all()


def test_a_cluster_that_requires_it(make_cluster, key, folder):
    cluster = make_cluster(servers=1, master_options=["--data-key", key])
    cluster.master.args.append("--require-encryption")
    cluster.master.terminate()
    cluster.master.start()
    cluster.servers[0].restart()
    wait_until(lambda: "requires encryption" in cluster.servers[0].log(), "the refusal")
    cluster.add_server("--data-key", key, "--labels", "ssd")
    cluster.wait_servers_up(1)
    shown = cluster.ok("servers").text
    assert "[encrypted,ssd]" in shown and shown.count("it does not encrypt") == 1
    cluster.put_bytes(MARK, "/" + NAME, "--goal", "1")
    assert found(cluster) == set()
    for program, args in (("gfs-master", ["--require-encryption"]),
                          ("gfs-chunkserver", ["--master", cluster.master.addr, "--labels", "encrypted"])):
        keyless = Daemon(program, program, folder, args)
        assert keyless.spawn().wait() != 0 and "--data-key" in keyless.log()


@pytest.fixture
def mixed(make_cluster, key):
    """Two servers in clear, two that encrypt, and /secret for those."""
    cluster = make_cluster(servers=2, master_options=["--goal", "2", "--repair-grace-s", "0"])
    for _ in range(2):
        cluster.add_server("--data-key", key)
    cluster.wait_servers_up(4)
    cluster.ok("mkdir", "/secret")
    cluster.ok("policy", "set", "/secret", "label=encrypted")
    cluster.ok("mkdir", "/secret/fast")
    assert "stored unencrypted" in cluster.fails("policy", "set", "/secret/fast", "label=ssd").err
    yield cluster
    assert MARK not in found(cluster, cluster.servers[:2])


@pytest.mark.parametrize("is_rebuilt", [False, True])
def test_a_directory_that_requires_it_is_repaired_on_no_other_server(mixed, key, is_rebuilt):
    for name in ("stays", "moved", "shared", "removed"):
        mixed.put_bytes(MARK, "/secret/" + name)
    mixed.ok("mv", "/secret/moved", "/moved")
    mixed.ok("snapshot", "/secret/shared", "/shared")
    mixed.ok("rm", "--now", "/secret/shared")
    mixed.ok("rm", "/secret/removed")
    mixed.put_bytes(bytes(8 * MIB), "/public", "--chunk-size", "1M", "--goal", "3")
    if is_rebuilt:
        wait_told(mixed)
        lose_master(mixed)
        rebuild(mixed)
    else:
        mixed.master.restart()
    mixed.wait_servers_up(4)
    mixed.servers[2].kill()
    mixed.wait_servers_up(3)
    mixed.wait_replicas_ok("/public", 3)  # last copies would have gone first
    mixed.fails("--timeout", "1", "put", "-", "/secret/new", stdin=MARK)
    mixed.add_server("--data-key", key)
    mixed.ok("undelete", "/secret/removed")
    for path in ("/secret/stays", "/moved", "/shared", "/secret/removed"):
        mixed.wait_replicas_ok(path, 2)
        assert set(mixed.replicas(path)[0]) == set(mixed.servers[3:])


def test_a_put_keeps_to_it_over_a_restart_of_the_master(mixed):
    data = MARK * (8 * MIB // len(MARK))
    put = mixed.popen("put", "--chunk-size", "1M", "-", "/secret/f", stdin=subprocess.PIPE)
    put.stdin.write(data)
    wait_until(mixed.chunk_total, "the first chunks")
    mixed.master.restart()
    mixed.wait_servers_up(4)
    put.communicate(data, timeout=60 * SLOW)
    assert mixed.get_bytes("/secret/f") == data * 2


def test_a_drain_says_that_no_encrypting_server_is_left(mixed):
    mixed.put_bytes(MARK, "/secret/f")
    mixed.ok("drain", mixed.servers[2].addr)
    wait_until(lambda: "cannot be moved" in mixed.ok("servers").text, "that it is blocked")
