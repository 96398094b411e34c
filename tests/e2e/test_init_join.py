"""gfsctl init and join: repetition, crashes, races and mistakes. See also test_walk_through.py."""

import json
import os
import re
import shutil
import tempfile
from pathlib import Path

import pytest

from daemon import BIN
from hosts import Switch
from machine_rig import ForegroundMachine, machines_on
from test_examples import help_examples
from waiting import wait_until

pytestmark = pytest.mark.root


@pytest.fixture
def add(folder):
    with machines_on(Switch(), folder, ForegroundMachine) as add:
        yield add


def start(machine, arguments):
    return json.loads(machine.begin("gfsctl --json " + arguments).banner())


def listed(machine, what):
    return sorted(row["addr"] for row in json.loads(machine.run("gfsctl --json " + what)))


def refused(machine, arguments):
    done = machine.attempt("timeout 40 gfsctl " + arguments)
    assert done.returncode in (1, 2) and done.stderr.count("\n") == 1 and not done.stdout, done
    return done.stderr


def test_machines_that_join_at_once_give_three_masters(add):
    first, others = add(), [add() for _ in range(4)]
    token = start(first, "init d")["token"]
    for machine in others:
        machine.begin(f"gfsctl --json join {token} d")
    for machine in others:
        has_master = "credential" in json.loads(machine.banner())
        secrets = [path.read_text() for path in machine.folder.glob("d/credentials/*/*")]
        assert any("MASTERS KEY" in text for text in secrets) == has_master
        assert token not in Path(f"/proc/{machine.proc.pid}/cmdline").read_text()
    assert len(listed(first, "masters")) == 3
    wait_until(lambda: len(listed(first, "servers")) == 5, "all chunkservers are there")
    assert not (first.folder / "d/credentials/authority").exists()

    first.run("echo kept | gfsctl put - /file")
    for machine in (first, *others):
        machine.kill()
    for machine in (*others, first):
        machine.switch_on()
    assert all(machine.banner() for machine in (first, *others))
    assert first.run("gfsctl cat /file") == "kept\n" and len(listed(first, "masters")) == 3
    token = json.loads(first.banner())["token"]
    first.kill()
    assert "credential" not in start(add(), f"join {token} d")


def test_maintenance_keeps_the_majority_of_the_masters(add):
    first, second, third = add(), add(), add()
    token = start(first, "init d")["token"]
    for machine in (second, third):
        start(machine, f"join {token} d")
    first.run(f"gfsctl maintenance --for 5m host:{third.ip}")
    assert "only 1 of 3 masters" in refused(first, f"maintenance --for 5m host:{second.ip}")
    first.run(f"gfsctl maintenance --for 9m host:{third.ip}")
    first.run(f"gfsctl maintenance --end host:{third.ip}")
    third.kill()
    wait_until(lambda: " down" in first.run("gfsctl masters"), "the leader misses it", 60)
    assert "only 1 of 3 masters" in refused(first, f"maintenance --for 5m host:{second.ip}")
    first.run(f"gfsctl maintenance --for 5m {second.ip}:7401")
    first.run(f"gfsctl maintenance --for 5m --force host:{second.ip}")


def test_one_of_two_machines_gets_its_maintenance(add):
    first, second, third = add(), add(), add()
    token = start(first, "init d")["token"]
    for machine in (second, third):
        start(machine, f"join {token} d")
    hosts = f"host:{second.ip} host:{third.ip}"
    for _ in range(10):
        granted = first.run(f"for h in {hosts}; do gfsctl maintenance --for 5m $h & done; wait")
        assert granted.count("in maintenance") == 1, granted
        first.run(f"for host in {hosts}; do gfsctl maintenance --end $host || true; done")
    first.run(f"gfsctl maintenance --for 5m host:{third.ip}")
    for name in f"host:{second.ip}", f"{second.ip}:7400":
        assert "only 1 of 3 masters" in refused(first, f"ok-to-stop {name}")
    first.run(f"gfsctl ok-to-stop host:{third.ip}")


def test_a_machine_starts_although_its_administrator_is_revoked(add):
    machine = add()
    admin = start(machine, "init --s3 127.0.0.1 d")["credential"]
    machine.run(f"gfsctl ca revoke admin@{machine.ip}")
    wait_until(lambda: machine.attempt("gfsctl df").returncode, "it is refused")
    machine.stop()
    start(machine, "init d")
    assert f"delete {admin}" in machine.errors()
    machine.stop()
    Path(admin).unlink()
    start(machine, "init d")
    machine.run("gfsctl token ls")


def test_a_revoked_token_is_not_printed_again(add):
    machine = add()
    assert start(machine, "init d")["token"]
    for token in json.loads(machine.run("gfsctl --json token ls")):
        machine.run(f"gfsctl token revoke {token['id']}")
    machine.stop()
    assert "token" not in start(machine, "join d")


def test_a_machine_remembers_its_disks_and_skips_a_missing_one(add):
    machine = add()
    start(machine, "init \"it's 100% #1\" b")
    machine.run("echo kept | gfsctl put - /file")
    assert "in use" in refused(machine, "init it*")
    machine.stop()
    assert "holds data of a cluster" in refused(machine, "init b")
    assert "keeps its address" in refused(machine, "init --listen 127.0.0.1 it*")
    (machine.folder / "b").rename(machine.folder / "unmounted")
    [settings] = machine.folder.glob("*/machine.conf")
    settings.write_bytes(b"\xef\xbb\xbf" + settings.read_bytes().replace(b"\n", b"\r\n"))
    assert start(machine, "init --s3 127.0.0.1 c b it*/")["servers"] == 2
    assert "is its disk mounted" in machine.errors() and not any((machine.folder / "b").iterdir())
    assert machine.run("gfsctl cat /file") == "kept\n"
    machine.stop()
    (machine.folder / "unmounted").rename(machine.folder / "b")
    again = start(machine, "init it*")
    assert again["servers"] == 3 and again["s3"] == "127.0.0.1:7490"
    machine.stop()
    shutil.rmtree(settings.parent / "master")
    assert "has no metadata" in refused(machine, "init it*")


def test_a_read_only_disk_is_left_out(add, small_disk):
    machine, disk = add(), small_disk("2g")
    start(machine, f"init --masters 1 --s3 127.0.0.1 --state s {disk} b c")
    machine.run("echo kept | gfsctl put - /file")
    machine.stop()
    machine.run(f"mount -o remount,ro {disk}")
    assert start(machine, "join --state s")["servers"] == 2
    assert f"going on without {disk}" in machine.errors()
    assert f"gfsctl join --replace {disk}" in machine.errors()
    assert machine.run("gfsctl cat /file") == "kept\n"
    wait_until(lambda: disk in machine.attempt("gfsctl status").stdout, "status names it", 60)
    machine.stop()


def test_a_disk_that_is_full_at_the_start_serves_when_space_is_free(add, small_disk):
    def servers_up():
        servers = json.loads(machine.run("gfsctl --json servers"))
        return sum(each["state"] == "up" for each in servers)

    machine, disk = add(), small_disk("2g")
    start(machine, f"init --masters 1 --state s {disk} b c")
    machine.run("echo kept | gfsctl put - /file")
    machine.stop()
    machine.run(f"rm -f {disk}/chunkserver/store/reserve; mount -o remount,size=16m {disk}")
    assert machine.attempt(f"cat /dev/zero >{disk}/filler").returncode != 0
    start(machine, "join --state s")
    assert f"{disk} is full" in machine.errors() and "--replace" not in machine.errors()
    assert machine.run("gfsctl cat /file") == "kept\n"
    machine.run(f"rm {disk}/filler; mount -o remount,size=2g {disk}")
    wait_until(lambda: servers_up() == 3, "its chunkserver is back", 60)
    machine.stop()


@pytest.mark.parametrize("victim", ["gfs-master", "gfs-chunkserver"])
def test_a_daemon_that_is_killed_while_it_starts_is_restarted(add, victim):
    machine = add()
    start(machine, "init --masters 1 a b c")
    machine.stop()
    programs = machine.folder / "programs"
    programs.mkdir()
    for name in {"gfs-master", "gfs-chunkserver"} - {victim}:
        (programs / name).symlink_to(Path(BIN, name).resolve())
    (programs / victim).write_text(
        f'#!/bin/sh\ncase "$*" in *--listen*) mkdir {programs}/once && kill -9 $$;; esac\n'
        f'exec "{Path(BIN, victim).resolve()}" "$@"\n')
    (programs / victim).chmod(0o755)
    assert start(machine, "join --bin programs a")["servers"] == 3
    assert "killed by signal 9); restarting it" in machine.errors()
    machine.stop()


def test_a_named_disk_that_fstab_misses_is_left_out(add):
    machine = add()
    start(machine, "init --masters 1 a b c")
    machine.stop()
    machine.run("mv c dead; mkdir c; echo LABEL=c $PWD/c xfs nofail 0 0 >fstab")
    script = "mount --bind fstab /etc/fstab; exec gfsctl --json init a b c/"
    assert json.loads(machine.begin(f"unshare --mount sh -ec '{script}'").banner())["servers"] == 2
    assert "is its disk mounted?" in machine.errors() and not os.listdir(machine.folder / "c")


def test_a_mistyped_directory_on_the_root_disk_gets_one_warning(add, small_disk):
    machine, disk = add(), small_disk("2g")
    with tempfile.TemporaryDirectory(dir="/") as top:
        for warnings in (1, 0):
            start(machine, f"init {disk} {top}/dsik2")
            machine.stop()
            assert machine.errors().count("dsik2 is on the root file system") == warnings
            assert machine.errors().count("warning") == warnings


def test_a_replacement_after_a_recovery_stays_up_for_its_remedy(add):
    first, second = add(), add()
    start(second, f"join --state s {start(first, 'init --state s d')['token']} d")
    first.run("echo kept | gfsctl put - /file")
    second.stop()
    first.stop()
    second.wipe()
    token = start(first, "recover --state s")["token"]
    assert start(second, f"join --state s {token} d")["servers"] == 0
    remedy = re.search(r"run gfsctl (join --replace \S+)", second.errors())[1]
    second.stop()
    assert start(second, f"{remedy} --state s")["servers"] == 1


def test_a_refused_chunkserver_gets_its_remedy(add):
    first, second = add(), add()
    token = start(first, "init --masters 1 a b")["token"]
    server = f"{second.ip}:7401"

    def lose_and_join(arguments):
        second.stop()
        wait_until(lambda: " down" in first.run("gfsctl servers"), "its server is down", 60)
        first.run(f"gfsctl forget {server}" if "old" in arguments else "true")
        done = second.attempt(f"timeout 40 gfsctl join {arguments}")
        assert done.returncode == 1 and not done.stdout, done
        return done.stderr

    start(second, f"join --state s {token} old")
    assert "--rejoin" in lose_and_join("--state s old")
    assert start(second, "join --rejoin --state s")["servers"] == 1
    wait_until(lambda: server in listed(first, "servers"), "it is back")
    first.run("echo kept | gfsctl put - /file")
    second.run("sed -i /^disk1/d s/machine.conf")
    assert "gfsctl join --replace" in lose_and_join("--state s ./new")


def test_both_commands_continue_after_a_kill_at_any_step(add):
    def interrupt(machine, arguments):
        for step in ("credentials/master", "machine.conf", "master/STAMP",
                     "credentials/chunkserver/credential", "credentials/admin/credential",
                     "chunkserver/STAMP"):
            machine.begin("gfsctl " + arguments)
            wait_until((machine.folder / "d" / step).exists, step, 40)
            machine.kill()
        return start(machine, arguments)

    first, second = add(), add()
    interrupt(first, "init d")
    token = first.run("gfsctl token create --role master --uses 1").strip()
    interrupt(second, f"join {token} d")
    assert len(listed(second, "masters")) == len(listed(second, "servers")) == 2


def test_a_refused_token_leaves_the_machine_free_to_join(add):
    first, second, foreign = add(), add(), add()
    token = start(first, "init --masters 1 d")["token"]
    single = first.run("gfsctl token create --role chunkserver --uses 1").strip()
    assert "token" in refused(second, f"join {token[:-9]} d")
    assert "comes before" in refused(second, f"join d {token}")
    assert "replace DIR..." in refused(second, f"join {token} DIR...")
    assert "gfsctl join" in refused(second, f"init {token} d")
    assert "token" in refused(second, f"join --s3 127.0.0.1 {single} d mistyped")
    assert start(second, f"join - d <<<{single}")["servers"] == 1
    assert "used" in refused(foreign, f"join {single} d")
    other = start(foreign, "init d")["token"]
    second.stop()
    assert "has joined a cluster" in refused(second, "init d")
    assert "another cluster" in refused(second, f"join {other} d")
    assert "needs a token" in refused(second, "join --s3 127.0.0.1 d")
    assert "credential" not in start(second, f"join --s3 127.0.0.1 {token} d")
    second.stop()
    promotion = first.run("gfsctl token create --role master").strip()
    assert "credential" not in start(second, f"join --no-master {promotion} d")
    second.stop()
    promotion = first.run("gfsctl token create --role master").strip()
    assert "credential" in start(second, f"join {promotion} d")
    assert len(listed(second, "masters")) == 2
    log = (second.folder / "d/chunkserver.log").read_text()
    assert f"{second.ip}:7400" in re.findall(r'event=started .* master="(.*?)"', log)[-1]


def test_the_examples_of_token_login_and_ca(add):
    first, second = add(), add()
    start(first, "init d")
    *tokens, _ = [first.run(line).strip() for line in help_examples("gfsctl", "help", "token")]
    for token, line in zip(tokens, help_examples("gfsctl", "help", "login"), strict=True):
        second.run(line.replace("TOKEN", token))
    assert "staff" in second.run("gfsctl whoami")
    first.run("gfsctl ca revoke node4")  # it never starts, so a rotation would wait for it
    for line in help_examples("gfsctl", "help", "ca"):
        first.run(line)
    assert second.attempt("gfsctl whoami").returncode == 1


def test_a_token_from_a_mail_works_on_standard_input(add):
    first, second = add(), add()
    start(first, "init --masters 1 d")
    token = first.run("gfsctl token create carol").strip()
    second.run(f"printf '\\r\\n%s\\r\\n-- \\r\\nAnn' {token} | fold -w 72 | gfsctl login -")
    assert "carol" in second.run("gfsctl whoami")


@pytest.mark.fuse
def test_mount_options_are_remembered_until_they_are_removed(add):
    machine = add()
    for arguments, is_read_only in [("--mount m --mount-options nosuid,ro", True), ("", True),
                                    ("--mount-options ''", False)]:
        start(machine, f"init --masters 1 {arguments} d")
        assert ("Read-only" in machine.attempt("mkdir m/new").stderr) == is_read_only
        assert "allow_other" in machine.run("findmnt -no options m")
        machine.stop()


def test_mistakes_get_one_line(add):
    machine = add()
    for arguments, words in [
        ("init", "name a DIR"),
        ("init --masters 2 d", "1, 3, 5, 7 or 9"),
        ("init --listen 0.0.0.0 d", "the one address"),
        ("init --listen 10.92.0.99 d", "not an address of this machine"),
        ("init --s3 127.0.0.1:0 d", "fixed port"),
        ("init --mount d d", "would hide"),
        ("init --mount-options async d", "needs --mount DIR"),
        ("init --mount m --mount-options asink d", "asink"),
        ("init --mount m --mount-options memory=lots d", "memory must be"),
        ("init d e e", "twice"),
        ("init 'a\"b'", "double quotes"),
        ("init $(seq 64)", "more than 63"),
        ("init --bin /nowhere d", "install gfs-"),
        ("join ./d", "needs a TOKEN"),
    ]:
        assert words in refused(machine, arguments), arguments
    assert not list(machine.folder.glob("*/machine.conf"))


def test_an_installed_machine_is_told_to_pass_install(add):
    script = """mount -t tmpfs tmpfs /var/lib; mkdir -p /var/lib/gfs/machine
        touch /var/lib/gfs/machine/machine.conf; gfsctl join --replace ./d"""
    done = add().attempt(f"unshare --mount sh -ec '{script}'")
    assert done.returncode == 2 and "pass --install" in done.stderr, done


def test_a_gateway_starts_in_a_standby_that_has_no_buckets(add):
    machine = add()
    start(machine, "init d")
    machine.run("gfsctl replication token /")
    machine.stop()
    assert start(machine, "init --s3 127.0.0.1 d")["s3"]
