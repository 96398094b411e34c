"""The command lines: help, versions, wrong usage. Others script against these."""

import os
import re
import subprocess

import pytest

from cluster import BIN
from daemon import ROOT

PROGRAMS = ["gfs-master", "gfs-chunkserver", "gfs-s3", "gfsctl", "gfs-bench"]
COMMANDS = ["put", "get", "cat", "ls", "stat", "mkdir", "rm", "mv", "cp", "touch", "truncate",
            "setgoal", "du", "df", "servers", "tree", "append", "tail", "snapshot", "checksum", "scrub",
            "policy", "chmod", "chown", "mirror", "head", "test", "shell", "complete"]
DAEMON_OPTIONS = {
    "gfs-master": ["--data", "--listen", "--config"],
    "gfs-chunkserver": ["--data", "--master", "--listen", "--rack", "--net-threads",
                        "--store-threads", "--config"],
}


def run(*args, **options):
    return subprocess.run([os.path.join(BIN, args[0]), *args[1:]], capture_output=True, text=True,
                          timeout=60, stdin=subprocess.DEVNULL, **options)


@pytest.mark.parametrize("program", PROGRAMS)
def test_help_goes_to_stdout_and_succeeds(program):
    done = run(program, "--help")
    assert done.returncode == 0 and program in done.stdout and done.stderr == ""


@pytest.mark.parametrize("program", PROGRAMS)
def test_version_names_the_program_and_a_number(program):
    done = run(program, "--version")
    assert done.returncode == 0
    assert program in done.stdout and any(c.isdigit() for c in done.stdout)


@pytest.mark.parametrize("program", sorted(DAEMON_OPTIONS))
def test_help_of_a_daemon_lists_its_options(program):
    text = run(program, "--help").stdout
    missing = [option for option in DAEMON_OPTIONS[program] if option not in text]
    assert not missing


@pytest.mark.parametrize("command", COMMANDS)
def test_every_command_has_help(command):
    done = run("gfsctl", command, "--help")
    assert done.returncode == 0 and command in done.stdout and done.stderr == ""
    assert command in run("gfsctl", "--help").stdout


def test_help_fits_one_screen_and_help_all_has_the_rest():
    brief, everything = run("gfsctl", "help").stdout, run("gfsctl", "help", "all").stdout
    assert len(brief.splitlines()) <= 50 and max(map(len, brief.splitlines())) <= 80
    assert everything == run("gfsctl", "--help").stdout
    listed = re.findall(r"^  (\S+)  ", brief, re.M)
    assert {"put", "init", "status", "all", "paths"} <= set(listed) and "rebuild" not in listed
    assert [name for name in listed if run("gfsctl", "help", name).returncode != 0] == []
    assert "see gfsctl help" in run("gfsctl").stderr
    assert "all" in run("gfsctl", "complete", "--", "help", "al").stdout


def test_help_leads_to_the_commands_that_replace():
    text = run("gfsctl", "help", "replace").stdout
    assert "join --install --replace" in text and "token create --replace" in text
    assert "did you mean help replace?" in run("gfsctl", "help", "disk").stderr


def test_a_long_option_is_apart_from_its_description():
    assert re.search(r"base64\n +how to", run("gfsctl", "getfattr", "--help").stdout)


@pytest.mark.parametrize("program", PROGRAMS)
def test_an_unknown_option_is_wrong_usage(program, folder):
    done = run(program, "--data", folder, "--no-such-option", cwd=folder)
    assert done.returncode == 2 and done.stdout == ""
    assert "no-such-option" in done.stderr or "--data" in done.stderr
    assert os.listdir(folder) == [], "a refused start made files"


@pytest.mark.parametrize("args", [
    [],
    ["no-such-command"],
    ["put"], ["put", "one"], ["mirror", "a"], ["mirror", "a", "b"],
    ["get"], ["cat"], ["stat"], ["mkdir"], ["rm"], ["mv", "/a"], ["cp", "/a"],
    ["touch"], ["truncate", "5"], ["setgoal", "3"], ["tree"], ["df", "/x"],
    ["servers", "x"], ["ls", "--progress", "perhaps"],
    ["put", "--goal", "0", "a", "/b"], ["put", "--goal", "17", "a", "/b"],
    ["put", "--goal", "x", "a", "/b"], ["put", "--goal"],
    ["put", "--chunk-size", "3M", "a", "/b"], ["put", "--chunk-size", "512K", "a", "/b"],
    ["put", "--chunk-size", "2G", "a", "/b"], ["put", "--chunk-size", "-1", "a", "/b"],
    ["truncate", "-5", "/a"], ["truncate", "5X", "/a"], ["setgoal", "0", "/a"],
    ["setgoal", "99", "/a"], ["ls", "--force"], ["--timeout", "x", "ls"],
    ["append"], ["append", "--lines"], ["append", "/a", "/b"], ["append", "--records", "/a"],
    ["append", "--lines=yes", "/a"], ["cat", "--records"],
    ["tail"], ["head"], ["test", "/a"], ["tail", "-n"], ["tail", "-n", "x", "/a"],
    ["tail", "-n", "-1", "/a"], ["tail", "-n", "99999999999999999999", "/a"],
    ["tail", "--lines", "/a"], ["snapshot"], ["snapshot", "/a"], ["snapshot", "/a", "/b", "/c"],
    ["snapshot", "-r", "/a", "/b"], ["checksum"], ["chmod", "u+q", "/a"], ["chmod", "777"],
    ["chmod", "u+x,", "/a"], ["chmod", "99", "/a"], ["chown", "1"], ["chown", ":", "/a"],
    ["chown", "no-such-user", "/a"], ["chown", "0:no-such-group", "/a"], ["chown", "-1", "/a"],
    ["checksum", "--records", "/a"], ["scrub"], ["scrub", "/a", "/b"], ["scrub", "no-port"],
    ["scrub", ":1"], ["scrub", "10.0.0.1:port"], ["scrub", "10.0.0.1:99999"],
], ids=lambda args: " ".join(args) or "nothing")
def test_wrong_usage_exits_2_without_asking_the_master(args):
    done = run("gfsctl", "--master", "127.0.0.1:1", *args)
    assert done.returncode == 2, done
    assert done.stdout == "" and done.stderr != ""


@pytest.mark.parametrize("program,args", [
    ("gfs-master", []),
    ("gfs-chunkserver", ["--master", "127.0.0.1:1"]),
    ("gfs-master", ["--data", "d", "--listen", "nonsense:port"]),
    ("gfs-chunkserver", ["--data", "d", "--master", "127.0.0.1:1", "--net-threads", "many"]),
    ("gfs-chunkserver", ["--data", "d", "--master", "127.0.0.1:1", "--net-threads", "9999"]),
    ("gfs-master", ["--data", "d", "--config", "no-such-file"]),
], ids=lambda value: " ".join(value) if isinstance(value, list) else value)
def test_a_daemon_refuses_bad_options(program, args, folder):
    done = run(program, *args, cwd=folder)
    assert done.returncode in (1, 2), done
    assert done.stderr != "" and "listening" not in done.stdout


def test_a_config_file_gives_options_and_the_command_line_wins(folder):
    config = os.path.join(folder, "master.conf")
    with open(config, "w") as file:
        file.write(f"# a comment\ndata = {folder}/data\nno_such_option = 1\n")
    done = run("gfs-master", "--config", config, cwd=folder)
    assert done.returncode == 2 and "no_such_option" in done.stderr
    assert not os.path.exists(os.path.join(folder, "data"))


def test_a_missing_master_is_an_error_within_the_deadline():
    done = run("gfsctl", "--master", "127.0.0.1:1", "--timeout", "2", "ls", "/")
    assert done.returncode == 1 and "127.0.0.1:1" in done.stderr
    assert done.stderr.count("\n") == 1


def test_the_master_is_taken_from_the_environment():
    done = run("gfsctl", "--timeout", "1", "ls", "/", env=dict(os.environ, GFS_MASTER="127.0.0.1:2"))
    assert done.returncode == 1 and "127.0.0.1:2" in done.stderr


def test_the_manual_pages_tell_every_option(tmp_path):
    subprocess.run(["/usr/bin/python3", "-B", os.path.join(ROOT, "tools", "man.py"), str(tmp_path)],
                   check=True, timeout=60)
    for path in ("man1/gfsctl.1", "man1/gfs-bench.1", "man8/gfs-master.8", "man8/gfs-chunkserver.8",
                 "man8/gfs-s3.8"):
        text = (tmp_path / path).read_text().replace("\\-", "-")
        program = os.path.basename(path)[:-2]
        told = run(program, "--help").stdout
        assert all(option in text for option in re.findall(r"^  (--[a-z-]+)", told, re.M)
                   if option not in ("--config", "--check-config", "--help", "--version")), path
    gfsctl = (tmp_path / "man1/gfsctl.1").read_text().replace("\\-", "-")
    assert "gfsctl undelete" in gfsctl and ".SH EXIT STATUS" in gfsctl
    options = gfsctl.partition(".SH OPTIONS")[2].partition(".SH")[0]
    assert all(f"\\fB--{name}" in options for name in
               ("master", "cluster", "credential", "timeout", "progress", "json", "trace", "help", "version"))


def test_the_library_and_the_service_have_manual_pages(tmp_path):
    subprocess.run(["/usr/bin/python3", "-B", os.path.join(ROOT, "tools", "man.py"), str(tmp_path)],
                   check=True, timeout=60)
    library = (tmp_path / "man3/gfs.3").read_text()
    with open(os.path.join(ROOT, "include", "gfs.h")) as header:
        functions = re.findall(r"^GFS_API .*?(gfs_\w+)\(", header.read(), re.M)
    assert functions and all(f"{name}(" in library for name in functions)
    assert "\\fBGFS_ERR_NOT_FOUND" in library and "GFS_API" not in library
    overview = (tmp_path / "man7/gfs.7").read_text()
    assert all(text in overview for text in (".SH ENVIRONMENT", "GFS_MASTER", ".SH FILES", "\\fBgoal"))


def test_a_slip_of_the_finger_is_told_with_what_was_meant(tmp_path):
    (tmp_path / "conf").write_bytes(b"\xef\xbb\xbfchunk-sze = 4M\r\n")
    assert "did you mean --listen?" in run("gfs-master", "--lsten", "x").stderr
    assert "did you mean chunk_size?" in run("gfs-master", "--config", str(tmp_path / "conf")).stderr
    assert "did you mean undelete?" in run("gfsctl", "undelte", "/x").stderr
    assert "did you mean mirror?" in run("gfsctl", "sync", "a", "gfs:/a").stderr
