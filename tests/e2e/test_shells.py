"""gfsctl shell; completion in bash, zsh and fish."""

import os
import pty
import shlex
import subprocess

import pytest

from daemon import BIN, ROOT
from waiting import SLOW, wait_until

BASH = """. "$SCRIPT"; COMP_WORDS=(gfsctl "$@"); COMP_CWORD=$#; _gfsctl; printf '%s\\n' "${COMPREPLY[@]}" """
# Completion is there for a line that is being typed only, so its builtins print.
ZSH = """compadd() { print -r -- "$@[-1]" } ; _files() { print -r -- FILES }
_describe() { local one; for one in "${(@P)2}"; do print -r -- "${${one%:*}//\\\\:/:}"; done }
source "$SCRIPT"; words=(gfsctl "$@"); CURRENT=$#words; _gfsctl"""
FISH = """source "$SCRIPT"; complete -C "$LINE" | cut -f1"""


def environment(cluster, tmp_path, **more):
    return dict(os.environ, PATH=BIN + ":" + os.environ["PATH"], GFS_MASTER=cluster.master.addr,
                HOME=str(tmp_path), XDG_CONFIG_HOME=str(tmp_path), XDG_STATE_HOME=str(tmp_path / "state"),
                **more)


def completed(cluster, tmp_path, shell, *words):
    """What the shell offers for the last word."""
    code = {"bash": BASH, "zsh": ZSH, "fish": FISH}[shell]
    env = environment(cluster, tmp_path, SCRIPT=os.path.join(ROOT, "deploy", "gfsctl." + shell),
                      LINE=" ".join(("gfsctl",) + words))
    argv = [shell, "-c", code] + ([shell, *words] if shell != "fish" else [])

    def offers():
        done = subprocess.run(argv, env=env, capture_output=True, text=True, timeout=60 * SLOW)
        assert done.stderr == "", done.stderr
        return done.stdout.strip() and done.stdout.split("\n")[:-1]
    return wait_until(offers, f"an offer for {words}")  # completion gives up on a slow master


def test_shells_complete_commands_options_and_paths(cluster, tmp_path):
    cluster.ok("mkdir", "-p", "/films/old ones")
    cluster.put_bytes(b"", "/films/movie.mkv")
    cluster.put_bytes(b"", "/films/\x1b[2J")
    (tmp_path / "gfs.conf").write_text("[home]\nmaster = h:1\n[house]\nmaster = h:1\n")
    for shell in ("bash", "zsh", "fish"):
        def offered(*words, shell=shell):
            return completed(cluster, tmp_path, shell, *words)
        assert offered("unde") == ["undelete"], shell
        assert offered("--json", "put", "--for") == ["--force"], shell
        assert offered("ls", "/fi") == ["/films/"], shell
        assert offered("ls", "/films/m") == ["/films/movie.mkv"], shell
        assert offered("--cluster", "ho") == ["home", "house"], shell
        assert offered("trash", "p") == ["purge"], shell
        assert sorted(offered("drain", "1")) == sorted(server.addr for server in cluster.servers), shell
    assert completed(cluster, tmp_path, "bash", "get", "/films/") == ["/films/movie.mkv", "/films/old ones/"]
    assert completed(cluster, tmp_path, "bash", "mirror", "x", "gfs", ":", "/fi") == ["/films/"]
    assert "FILES" in completed(cluster, tmp_path, "zsh", "put", "x")


class Typist:
    """gfsctl shell, or another shell, at a terminal."""

    def __init__(self, cluster, tmp_path, argv=("gfsctl", "shell"), **env):
        self.ours, theirs = pty.openpty()
        self.proc = subprocess.Popen(["setsid", "--ctty", *argv], stdin=theirs, stdout=theirs,
                                     stderr=theirs, cwd=tmp_path,
                                     env=environment(cluster, tmp_path, TERM="xterm", **env))
        os.close(theirs)
        os.set_blocking(self.ours, False)
        self.seen = ""

    def sees(self, text):
        try:
            self.seen += os.read(self.ours, 65536).decode(errors="replace")
        except OSError:
            pass
        return text in self.seen

    def types(self, text, until):
        self.seen = ""
        os.write(self.ours, os.fsencode(text))
        try:
            wait_until(lambda: self.sees(until), f"{until!r} on the terminal")
        except AssertionError as error:
            raise type(error)(f"{error}; typed {text!r}, saw {self.seen[-400:]!r}") from None


def test_the_shell_runs_completes_and_remembers(cluster, tmp_path):
    cluster.ok("mkdir", "-p", "/films/old")
    first = Typist(cluster, tmp_path)
    first.types("", "gfs> ")
    first.types("ls /fi\t\n", "old")
    first.types("mkdir '/two words'\n", "gfs> ")
    wait_until(lambda: cluster.exists("/two words"), "it was made")
    first.types("stat --format %F:%n /tw\t\n", "directory:/two words")
    first.types("stat /none\n", "/none")
    os.write(first.ours, b"exit\n")
    assert first.proc.wait(20 * SLOW) == 0
    second = Typist(cluster, tmp_path)
    second.types("", "gfs> ")
    second.types("\x1b[A", "exit")
    second.types("\x1b[A\x1b[A\x1b[A", "two words")
    os.write(second.ours, b"\x15\x04")
    assert second.proc.wait(20 * SLOW) == 0
    assert (tmp_path / "state" / "gfsctl_history").stat().st_mode & 0o077 == 0


def test_the_shell_reads_a_script(cluster):
    done = cluster.ok("shell", stdin=b"# a comment\nmkdir /a\n\nls\n")
    assert done.lines[-1] == "a"
    result = cluster.ctl("shell", stdin=b"ls /none\nexit\nmkdir /b\n")
    assert result.code == 1 and "/none" in result.err and not cluster.exists("/b")
    assert "quote" in cluster.ctl("shell", stdin=b"ls '/x\n").err


def test_the_shell_refuses_a_continued_line(cluster):
    cluster.ok("shell", stdin=b"touch /one\\\\\ntouch /two # a comment \\\n")
    result = cluster.ctl("shell", stdin=b"pwd\ntouch x \\\n mkdir y\n")
    assert result.code == 2 and "backslash" in result.err and "line 2" in result.err
    assert [entry["name"] for entry in cluster.json("ls", "/")] == ["one\\", "two"]


ODD_NAMES = ["a`touch ran`", "b$(touch ran)", "c$HOME", "d; touch ran", "e it's \"so\"", "f!!*[x]",
             "g\\n&{a,b}", "h:x=y@z", "iGröße 日本", "j'", "k|#~^%<>"]
START = {
    "bash": (["bash", "--norc", "-i"], ". {}"),
    "zsh": (["zsh", "-f", "-i"], "autoload compinit; compinit -D -u; . {}"),
    "fish": (["fish", "--no-config", "-i"], "source {}"),
    "gfsctl": (["gfsctl", "shell"], None),
}


@pytest.mark.parametrize("shell", START)
def test_a_completed_name_arrives_unchanged(make_cluster, tmp_path, shell):
    cluster = make_cluster(servers=2)
    folder = "/ö d$r"
    cluster.ok("mkdir", folder)
    typed = ["gfs:/ö\\ d\\$r/", "'/ö d$r/", '"/ö d\\$r/']
    paths = [f"{folder}/{way}{name}" for way in range(len(typed)) for name in ODD_NAMES]
    cluster.ok("touch", *paths, f"{folder}/z$(touch ran) 1", f"{folder}/z$(touch ran) 2")
    (tmp_path / "local $file").touch()
    argv, setup = START[shell]
    typist = Typist(cluster, tmp_path, argv, LC_ALL="C.UTF-8")
    try:
        gfsctl = "gfsctl " if setup else ""
        if setup:
            script = os.path.join(ROOT, "deploy", "gfsctl." + shell)
            typist.types(setup.format(shlex.quote(script)) + "; echo re''ady\n", "ready")
        else:
            typist.types("", "gfs> ")
        for way, begin in enumerate(typed):
            for name in ODD_NAMES:
                typist.types(f"{gfsctl}stat --format %F%F {begin}{way}{name[0]}\t\n", "filefile")
            typist.types(f"{gfsctl}stat --format %F%F {begin}z\t1\t\n", "filefile")  # ambiguous
        typist.types(f"{gfsctl}put --print-crc loc\t /\n", "00000000 0")
    finally:
        typist.proc.kill()
        typist.proc.wait()
        os.close(typist.ours)
    assert not (tmp_path / "ran").exists() and cluster.exists("/local $file")


@pytest.mark.parametrize("locale", ["C.UTF-8", "C", "xx_XX.UTF-8"])
def test_the_shell_keeps_every_letter(make_cluster, tmp_path, locale):
    cluster = make_cluster(servers=0)
    cluster.ok("touch", "/Gre", "/Größe日本")
    typist = Typist(cluster, tmp_path, LC_ALL=locale)
    typist.types("", "gfs> ")
    typist.types("rm /Gr\udcf6\udcdfe\n", "was not run")
    typist.types("rm /Gre", "/Gre")
    typist.types("\x03", "gfs> ")
    typist.types("rm /Größe日本\nstat --format %F%F /\n", "directorydirectory")
    os.write(typist.ours, b"exit\n")
    assert typist.proc.wait(20 * SLOW) == 0
    assert cluster.ok("ls", "/").lines == ["Gre"]


def test_the_shell_has_a_working_directory(make_cluster, tmp_path):
    cluster = make_cluster(servers=2)
    (tmp_path / "local").write_text("text\n")
    script = ["pwd", "mkdir -p a[1]/b", "cd a[1]/", "# it's here", "put local .", "cp local b/c",
              "ls", "cat l*", "cd b", "pwd", "cat ../l*", "cd c", "cd none", "cd -", "pwd",
              "cd", "pwd"]
    done = cluster.ok("shell", stdin="\n".join(script).encode(), cwd=tmp_path)
    assert done.lines == ["/", "b", "local", "text", "/a[1]/b", "text", "/a[1]", "/"]
    assert "/a[1]/b/c: not a directory" in done.err and "/a[1]/b/none: no such" in done.err
    typist = Typist(cluster, tmp_path)
    typist.types("", "gfs> ")
    typist.types("cd a\t\ncat lo\t\n", "text")
    typist.types("ls \t", "local")
    os.write(typist.ours, b"\x15\x04")
    assert typist.proc.wait(20 * SLOW) == 0
