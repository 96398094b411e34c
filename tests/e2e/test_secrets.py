"""Private keys are where they belong: in credentials, and in memory that no core dump has."""

import base64
import contextlib
import ctypes
import hmac
import os
import re
import signal
import subprocess
import urllib.request

import wire
from authority import credentials
from cluster import MIB, random_bytes
from daemon import BIN, Daemon, tail
from test_rebuild import wait_told
from waiting import wait_until

KEY = re.compile(rb"-----BEGIN [A-Z ]*PRIVATE KEY-----\n(.*?)\n-----END", re.S)


def traces_of(path):
    """What shows that somebody has the key of a PEM file: its lines, and the number that is secret, as it
    is stored and as libcrypto has it."""
    with open(path, "rb") as file:
        text = KEY.search(file.read())[1]
    shown = subprocess.run(["openssl", "pkey", "-in", path, "-noout", "-text"], capture_output=True,
                           check=True, text=True).stdout
    secret = bytes.fromhex("".join(re.search(r"priv:\n((?: +[0-9a-f:]+\n)+)", shown)[1].split())
                           .replace(":", ""))[-32:]
    assert secret in base64.b64decode(text)
    return [line for line in text.split(b"\n") if len(line) > 40] + [
        secret, secret[::-1], secret.hex().encode(), secret.hex().upper().encode()]


def dumped_memory(pid):
    """The pieces of a process's memory that a core dump would have."""
    with open(f"/proc/{pid}/smaps") as file, open(f"/proc/{pid}/mem", "rb", 0) as memory:
        for line in file:
            place = re.match(r"([0-9a-f]+)-([0-9a-f]+) r", line)
            if place:
                begin, end = (int(number, 16) for number in place.groups())
            elif re.match(r"[0-9a-f]+-", line):
                begin = end = 0
            elif line.startswith("VmFlags:") and " dd" not in line and end > begin:
                try:
                    memory.seek(begin)
                    yield memory.read(end - begin)
                except OSError:
                    continue  # of the kernel, or gone


def test_keys_are_nowhere_else(authority, make_cluster, folder):  # noqa: F811
    options = credentials(authority)
    for key in options:
        options[key] += ["--http", "127.0.0.1:0", "--log-level", "debug", "--audit", "all"]
    cluster = make_cluster(**options)
    cluster.put_bytes(random_bytes(MIB), "/f")
    bob = authority.user("bob")
    told = [cluster.fails("--credential", bob, "policy", "set", "/", "goal=2").err.encode()]
    for command in (["--json", "options"], ["options"], ["--json", "servers"], ["events"], ["stat", "/f"],
                    ["security", "list", authority.path]):
        told.append(cluster.ok(*command).out)
    cluster.master.signal(signal.SIGHUP)
    wait_until(lambda: "event=credential_read" in cluster.master.log(100), "it is read again")
    for program in ("gfs-master", "gfs-chunkserver", "gfsctl"):
        told.append(subprocess.run([os.path.join(BIN, program), "--help"], capture_output=True,
                                   check=True).stdout)
    for daemon in cluster.daemons():
        with open(daemon.out_path) as file:
            http = re.search(r"http on (\S+)", file.read())[1]
        for page in ("metrics", "readyz"):
            with urllib.request.urlopen(f"http://{http}/{page}") as answer:
                told.append(answer.read())
        with open(f"/proc/{daemon.pid}/cmdline", "rb") as file:
            told.append(file.read())
    audit = os.path.join(cluster.master.data, "audit.log")
    wait_until(lambda: re.search('"what":"(CREATE|PUBLISH)"', tail(audit, 1000)), "the put is audited")
    for place, _, names in os.walk(cluster.folder):  # logs, audit.log, metadata and chunks
        for name in names:
            with contextlib.suppress(FileNotFoundError), open(os.path.join(place, name), "rb") as file:
                told.append(file.read())
    assert len(told) > 50 and sum(b'"what":"CREATE"' in text or b'"what":"PUBLISH"' in text
                                  for text in told)
    keys = [os.path.join(authority.path, name) for name in os.listdir(authority.path)
            if name.endswith((".cred", ".pem"))]
    assert len(keys) == 5
    traces = [trace for key in keys for trace in traces_of(key)]
    assert not [trace for trace in traces for text in told if trace in text]


def test_no_core_dump_has_a_key(authority, make_cluster):  # noqa: F811
    options = credentials(authority)
    cluster = make_cluster(**options)
    cluster.put_bytes(random_bytes(MIB), "/f")
    cluster.master.signal(signal.SIGHUP)
    wait_until(lambda: "event=credential_read" in cluster.master.log(100), "it is read again")
    for daemon, path in ((cluster.master, options["master_options"][1]),
                         (cluster.servers[0], options["server_options"][1])):
        traces = traces_of(path)
        pieces = list(dumped_memory(daemon.pid))
        assert any(b"event=credential" in piece or b"gfs-" in piece for piece in pieces)
        assert not [trace for trace in traces for piece in pieces if trace in piece], daemon.name


def test_no_core_dump_has_a_key_of_what_is_stored(authority, make_cluster, folder):
    wrapping, path = os.urandom(32), os.path.join(folder, "data.key")
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w") as file:
        file.write(wrapping.hex() + "\n")
    options = {name: given + ["--data-key", path] for name, given in credentials(authority).items()}
    cluster = make_cluster(servers=1, **options)
    cluster.put_bytes(b"x", "/f", "--goal", "1")
    with open(options["master_options"][1], "rb") as file:
        line = re.search(rb"BEGIN GFS MASTERS KEY-----\n(.*)", file.read())[1]
    traces = {"wrapping key": wrapping, "its text": wrapping.hex().encode(),
              "masters' key": base64.b64decode(line), "its line": line}
    # What seal.c derives from a key that is in use, by HKDF, and keeps in a cipher's context.
    traces["derived"] = hmac.digest(hmac.digest(bytes(16), traces["masters' key"], "sha256"),
                                    b"gfs keys\1", "sha256")

    def found(daemon):
        return [name for piece in dumped_memory(daemon.pid) for name in traces if traces[name] in piece]

    wait_told(cluster)
    for daemon in cluster.daemons():
        assert not found(daemon), daemon.name


def hmac_traces(key):
    """The key, and what HMAC-SHA-256 makes of it: two padded blocks, and the states after them."""
    libcrypto, traces = ctypes.CDLL("libcrypto.so.3"), {"key": key}
    for name, pad in (("inner", 0x36), ("outer", 0x5C)):
        block, state = bytes(byte ^ pad for byte in key.ljust(64, b"\0")), ctypes.create_string_buffer(128)
        libcrypto.SHA256_Init(state)
        libcrypto.SHA256_Update(state, block, ctypes.c_size_t(64))
        traces.update({name + " block": block, name + " state": state.raw[:32]})
    return traces


def test_no_core_dump_has_a_key_of_tokens(authority, make_cluster):
    options = credentials(authority)
    cluster = make_cluster(servers=1, **options)
    cluster.put_bytes(b"x", "/f", "--goal", "1")
    assert cluster.get_bytes("/f") == b"x"
    # The dumps come first: the test learns the key as a chunkserver that has no box for it.
    dumps = {daemon.name: list(dumped_memory(daemon.pid)) for daemon in cluster.daemons()}
    peer = wire.Peer(cluster.master.port, wire.ROLE_CHUNKSERVER, options["server_options"][1])
    traces = hmac_traces(wire.fields(peer.register()[41])[2])
    assert not {(daemon, name) for daemon, pieces in dumps.items() for piece in pieces
                for name, trace in traces.items() if trace in piece}


def test_a_key_command_that_fails_is_not_shown(folder):
    master = Daemon("gfs-master", "master", folder, ["--data-key-command", "false hunter2"])
    assert master.spawn().wait() == 1
    assert "--data-key-command" in master.log() and "hunter2" not in master.log()


def test_nor_is_one_that_works(make_cluster):
    options = ["--data-key-command", f"echo {os.urandom(32).hex()} # hunter2"]
    cluster = make_cluster(servers=1, master_options=options, server_options=options)
    for daemon in cluster.daemons():
        wait_until(lambda: "data_key_command=" in daemon.log(1000), "its options in the log")
        assert "hunter2" not in daemon.log(1000) and "data_key_command=(set)" in daemon.log(1000)
    assert "hunter2" not in cluster.ok("options").text
