"""Sizes, durations, times, paths and configuration files, written as people write them."""

import datetime
import os
import subprocess

from daemon import BIN
from waiting import SLOW


def run(program, *args, cwd=None, **env):
    return subprocess.run([os.path.join(BIN, program), *map(str, args)], capture_output=True,
                          text=True, cwd=cwd, env=dict(os.environ, **env), timeout=30 * SLOW,
                          stdin=subprocess.DEVNULL)


def test_policies_and_options_take_units(make_cluster):
    cluster = make_cluster(servers=0, master_options=["--trash-s", "2 days", "--audit", "OFF"])
    cluster.ok("mkdir", "/q")
    for key, text, value in [
            ("trash_s", "90", 90), ("trash_s", "5m", 300), ("trash_s", "1h30m", 5400),
            ("trash_s", "2K", 2048), ("quota_bytes", "11 GiB", 11 << 30),
            ("quota_bytes", "1.5G", 3 << 29), ("quota_bytes", "10GB", 10 ** 10),
            ("quota_files", "5k", 5120), ("Chunk_Size", "4 MiB", 4 << 20)]:
        cluster.ok("policy", "set", "/q", f"{key}={text}")
        assert cluster.json("policy", "get", "/q")[key.lower()] == value, text
    for word, form in [("trash_s=5M", "1h30m"), ("trash_s=2 years", "7d"), ("trash_s=400d", "365d"),
                       ("trash_s=1500ms", "whole number of seconds"), ("chunk_size=4MB", "64MiB"),
                       ("quota_bytes=10 gigs", "10GiB"), ("quota_files=many", "5000")]:
        done = cluster.ctl("policy", "set", "/q", word)
        assert done.code == 2 and form in done.err and "46116860" not in done.err, done
    assert cluster.json("set", "trash_s", "1w")["before"] == "172800"
    for name, text, value in [("trash_s", "5m", "300"), ("slow_ms", "1.5s", "1500"),
                              ("repair_target_rate", "64MB/s", "62500K"),
                              ("balance_margin", "20%", "20"), ("LOG_LEVEL", "Warn", "warn")]:
        assert cluster.json("set", name, text)["value"] == value
    assert "64MB/s" in cluster.fails("set", "repair_target_rate", "fast").err
    for timeout in ("30", "2m", "20.5", "1e2"):
        cluster.ok("--timeout", timeout, "--shadow", "5s", "ls", "/")


def test_a_printed_size_can_be_typed_back(make_cluster):
    cluster = make_cluster(servers=0)
    cluster.ok("touch", "/f")
    cluster.ok("truncate", "1.5G", "/f")
    printed = cluster.ok("du", "-h", "/f").text.split("\t")[0]
    cluster.ok("truncate", "0", "/f")
    cluster.ok("truncate", printed, "/f")
    assert (printed, cluster.json("stat", "/f")["size"]) == ("1.5 GiB", 3 << 29)


def test_times(make_cluster, tmp_path):
    cluster = make_cluster(servers=2)
    # A zone in which it is about noon, so that the day does not change during the test.
    now = datetime.datetime.now(datetime.timezone.utc)
    east = 12 - now.hour
    local = now.astimezone(datetime.timezone(datetime.timedelta(hours=east)))
    midnight = local.replace(hour=0, minute=0, second=0, microsecond=0)
    (tmp_path / "d").mkdir()
    for name, hours in {"a": -25, "b": -23, "c": -1, "d": 1, "e": 10.5}.items():
        (tmp_path / "d" / name).touch()
        os.utime(tmp_path / "d" / name, (midnight.timestamp() + 3600 * hours,) * 2)
    cluster.ok("put", "-r", tmp_path / "d", "/")

    def newer(text):
        done = run("gfsctl", "--master", cluster.master.addr, "find", "/d", "--type", "f",
                   "--newer", text, TZ=f"LOC{-east:+d}")
        return "".join(line[-1] for line in done.stdout.splitlines()) if not done.stderr else None

    in_utc = midnight.astimezone(datetime.timezone.utc)
    for text, names in [("now", ""), ("Today", "de"), ("yesterday", "bcde"), ("10:00", "e"),
                        ("0:30", "de"), ("yesterday 22:00", "cde"), ("4h30m ago", "e"),
                        (f"{in_utc:%F %H:%M} UTC", "de"), (f"{midnight:%F %T %z}", "de"),
                        (f"{midnight:%F}", "de"), ("UTC", None), ("25:00", None), ("", None),
                        ("2026-02-30", None), ("5 ago", None), ("10", None)]:
        assert newer(text) == names, text
    assert cluster.ok("ls", "--at", "now", "/").lines == ["d"]


def test_every_spelling_of_a_path_works_in_every_command(make_cluster, tmp_path):
    cluster = make_cluster(servers=2)
    (tmp_path / "tree").mkdir()
    (tmp_path / "tree" / "f").write_text("x")
    spellings = [f"gfs://{cluster.master.addr}/d", "gfs:/d", "gfs:///d", "/../x/.././d"]
    for d in spellings:
        for line in [f"mkdir {d}", f"put tree/f {d}/.", f"get {d}/f out", f"cp {d}/f {d}/g",
                     f"mv {d}/g {d}/h", f"chmod 600 {d}/h", f"truncate 0 {d}/h", f"rm {d}/h",
                     f"trash ls {d}", f"undelete --to {d}/i {d}/h", f"test -f {d}/i",
                     f"setgoal 1 {d}", f"policy set {d} goal=1", f"why {d}/f", f"scrub {d}/f",
                     f"access {d}/f", f"snapshot {d}/f {d}/s", f"ls {d}/[fs]", f"rm -r {d}"]:
            cluster.ok(*line.split(), cwd=tmp_path)
    assert cluster.ok("ls", "/").lines == []
    cluster.ok("mirror", "tree", f"gfs://{cluster.master.addr}", cwd=tmp_path)
    assert cluster.ok("ls", "/").lines == ["f"]
    assert "invalid path" in cluster.fails("ls", "f").err
    cluster.ok("mkdir", "-p", "/a/b")
    assert "refusing" in cluster.fails("rm", "-r", "/a/b/..").err and cluster.exists("/a/b")
    assert cluster.ctl("get", "/f", "gfs:/g").code == 2


def test_a_url_chooses_the_cluster_only_for_its_own_path(make_cluster):
    ours, theirs = make_cluster(servers=0), make_cluster(servers=0)
    url = f"gfs://{theirs.master.addr}"
    ours.ok("touch", f"{url}/a", f"{url}/b")
    assert theirs.exists("/a") and not ours.exists("/a")
    for other in ("/a", f"gfs://{ours.master.addr}/a"):
        done = ours.ctl("rm", other, f"{url}/b")
        assert done.code == 2 and "two clusters" in done.err, done
    theirs.ok("mv", f"{url}/b", "/c")
    assert theirs.ok("ls", "/").lines == ["a", "c"]
    assert ours.ok("complete", "--", "ls", f"{url}/a").lines == [f"{url}/a\t"]


def test_completion_offers_every_action(make_cluster):
    cluster = make_cluster(servers=0)
    for typed, actions in {
        "s3": "key policy share", "s3 key": "add ls rm", "s3 policy": "add ls show rm",
        "s3 share": "", "token": "create ls revoke", "masters": "add remove transfer format",
        "masters add": "", "ratelimit": "set unset", "ratelimit set": "user key",
        "status": "clear", "upgrade": "finish", "oidc": "ls add move rm token", "drill": "list all",
        "replication": "token start promote demote stop verify redirect serve",
        "servers": "", "head": "",
    }.items():
        offered = cluster.ok("complete", "--", *typed.split(), "").text.split()
        assert [word for word in offered if word != ":files"] == actions.split(), typed


def test_a_configuration_file_as_people_write_it(make_cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / "conf").write_bytes(
        b'; written elsewhere\rAudit_Dir = "~/my #1 audit" ; why\rLog-Format\t=\tTEXT\t# why\r'
        b"trash_s = 1h\rleader_lease\xc2\xa0= 'No'\rtrash_s = 2 hours ; again\r"
        b"root_squash = 10.0.0.0/8 , user:ann\r")
    (tmp_path / "my #1 audit").mkdir()
    cluster = make_cluster(servers=0, master_options=["--config", str(tmp_path / "conf")])
    values = {option["name"]: option["value"] for option in cluster.json("options")}
    assert values["audit_dir"] == f"{tmp_path}/my #1 audit"
    assert (values["trash_s"], values["leader_lease"]) == ("7200", "false")
    assert values["root_squash"] == "10.0.0.0/8,user:ann"
    assert "conf:6: trash_s is repeated; this value replaces the one on line 4" \
        in cluster.master.log(1000)

    (tmp_path / "gfs.conf").write_text(
        f"timeout_s = 1m\r[home] ; ours\rtimeout_s = 2m\r"
        f"MASTER = '{cluster.master.addr}, {cluster.master.addr}'\r")
    done = run("gfsctl", "--cluster", "home", "ls", XDG_CONFIG_HOME=str(tmp_path))
    assert (done.returncode, done.stderr) == (0, "")


def test_files_that_cannot_be_read_say_why(tmp_path):
    for content, why in [(b'data = "x\n', "conf:1: data: quotes must enclose"),
                         ("data = x\n".encode("utf-16"), "save it as UTF-8"),
                         (b"data = ~no-such-user/x\n", "unknown home directory")]:
        (tmp_path / "conf").write_bytes(content)
        done = run("gfs-master", "--config", "conf", "--check-config", cwd=tmp_path)
        assert done.returncode == 2 and why in done.stderr, done
    assert os.listdir(tmp_path) == ["conf"]


def test_a_directory_with_quotes_in_its_name_stays_in_use(make_cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / '"x"').mkdir()
    (tmp_path / "conf").write_text('audit_dir = "x"\n')
    cluster = make_cluster(servers=0, master_options=["--config", str(tmp_path / "conf")])
    assert {o["name"]: o["value"] for o in cluster.json("options")}["audit_dir"] == '"x"'
    assert 'using the existing path named "x"' in cluster.master.log(1000)


def test_a_key_command_keeps_its_shell_syntax(make_cluster, tmp_path):
    (tmp_path / "print key").write_text(f"#!/bin/sh\necho {'ab' * 32}\n")
    (tmp_path / "print key").chmod(0o755)
    for command in [f'"{tmp_path}/print key"', f'true ; "{tmp_path}/print key"',
                    f"\"'{tmp_path}/print key' now\""]:
        (tmp_path / "conf").write_text(f"data_key_command = {command}\n")
        make_cluster(servers=0, master_options=["--config", str(tmp_path / "conf")])
