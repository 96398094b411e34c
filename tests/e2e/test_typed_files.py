"""Files that people edit are accepted as their editors save them, and bad lines are named."""

import os
import subprocess

from authority import GFSCTL, credentials

STYLES = {
    "crlf": lambda text: text.replace("\n", "\r\n"),
    "cr": lambda text: text.replace("\n", "\r"),
    "bom": lambda text: "\ufeff" + text,
    "comments": lambda text: "# staff\n\n \t\n" + text + "\n  # end\n\n",
    "blanks": lambda text: "".join(f" \t{line}\t \n" for line in text.splitlines()),
    "no final newline": str.rstrip,
}


def saved(path, text):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
        file.write(text.encode())
    return str(path)


def test_the_names_file(make_cluster, tmp_path, monkeypatch):
    cluster = make_cluster(servers=0)
    cluster.ok("mkdir", "/d")
    cluster.ok("chown", "100007:100008", "/d")
    monkeypatch.setenv("GFS_NAMES", str(tmp_path / "names"))
    text = "user\tbob  100007\u00a0100008 # left in May\ngroup staff 100008\n"
    for name, style in STYLES.items():
        saved(tmp_path / "names", style(text))
        listed = cluster.ok("ls", "-l", "/")
        assert {"bob", "staff"} <= set(listed.text.split()) and listed.err == "", name
    saved(tmp_path / "names", "# staff\r\n\r\nuser bob\r\n")
    assert cluster.ok("ls", "-l", "/").err.count(f"{tmp_path}/names, line 3: neither") == 1
    (tmp_path / "names").write_text(text, encoding="utf-16")
    assert "line 1: the file is UTF-16" in cluster.ok("ls", "-l", "/").err


def test_scripts(make_cluster):
    cluster = make_cluster(servers=0)
    cluster.ok("mkdir", "/d", "/d/#1")
    for name, style in STYLES.items():
        script = style("cd /d # not /e\nls -d #1\n").encode()
        assert cluster.ok("shell", stdin=script).lines == ["/d/#1"], name
    result = cluster.ctl("shell", stdin=b"# first\n\nls 'open\n")
    assert result.code == 2 and "standard input, line 3" in result.err


def test_the_list_of_issued_credentials(authority):
    authority.user("bob")
    authority.user("eve")
    authority.revoke("eve")
    path = os.path.join(authority.path, "issued")
    listed = authority.run("list", authority.path)
    with open(path) as file:
        text = file.read()
    for name, style in STYLES.items():
        saved(path, style(text))
        assert authority.run("list", authority.path) == listed, name
    saved(path, "# ours\n\nbob\n")
    done = subprocess.run([GFSCTL, "security", "list", authority.path],
                          capture_output=True, text=True)
    assert done.returncode == 1 and "issued, line 3" in done.stderr


def test_data_keys(make_cluster, tmp_path):
    text = "ab" * 32 + " # since May\n"
    key = saved(tmp_path / "key", text)
    cluster = make_cluster(servers=1, server_options=["--data-key", key])
    server = cluster.servers[0]
    server.terminate()

    def check():
        return subprocess.run(server.command("127.0.0.1:0") + ["--check-config"],
                              capture_output=True, text=True)
    for name, style in STYLES.items():
        saved(key, style(text))
        assert check().returncode == 0, name
    saved(key, "# ours\n" + text + "abc\n")
    assert f"{key}, line 3: not a key" in check().stderr


def test_credentials(make_cluster, authority):
    cluster = make_cluster(servers=0, **credentials(authority))
    path = authority.user("bob")
    with open(path) as file:
        text = file.read()
    for name, style in STYLES.items():
        saved(path, style(text))
        assert "bob" in cluster.ok("--credential", path, "whoami").text, name
