"""Archives of clusters that encrypt. test_archive.py also runs its copies through such archives."""

import os
from pathlib import Path

import pytest

from archives import Route
from cluster import MIB
from test_archive import BLOCK, sites  # noqa: F401
from test_encryption import new_key


def test_an_encrypted_cluster_is_archived_in_clear_only_on_request(sites, folder):  # noqa: F811
    route = Route(sites, folder, False, True)
    a, top, backup, secret = route.a, route.top, route.local, route.secret
    data = b"salary: " * (MIB // 8)
    a.fs.mkdir(f"{top}/payroll")
    a.fs.write(f"{top}/payroll/f", data)
    assert "give --passphrase-file" in a.fails("mirror", "-a", *route.operands).err
    a.ok(*route.command)
    assert os.listdir(backup) == [".gfs-archive"]
    for file in filter(Path.is_file, backup.rglob("*")):
        assert b"salary" not in file.read_bytes() and b"payroll" not in file.read_bytes()

    restore = ("mirror", "-a", backup / "payroll", f"gfs:{top}-restored")
    assert "is encrypted" in a.fails(*restore).err
    assert "is encrypted" in a.fails("mirror", "-a", "--unencrypted", *route.operands).err
    route.passphrase.write_text("wrong horse")
    assert "wrong passphrase" in a.fails(*route.command, "--force").err
    route.passphrase.write_text("correct horse")
    [stored] = backup.glob(".gfs-archive/data/*/*")
    stored.write_bytes(stored.read_bytes()[:100] + b"rot" + stored.read_bytes()[103:])
    assert "f: not restored" in a.fails(*restore, *secret).err
    assert a.json(*route.command, "--checksum")["size"] == BLOCK
    assert a.ok(*restore, *secret).err == "" and a.fs.read(f"{top}-restored/f") == data

    clear = ("mirror", "-a", f"gfs:{top}", Path(folder, "clear"))
    a.ok(*clear, "--unencrypted")
    a.fs.write(f"{top}/later", b"later")
    for options in (), secret:
        warning = a.ok(*clear, *options).err
        assert "warning" in warning and "new directory" in warning
    assert Path(folder, "clear/later").read_bytes() == b"later"


@pytest.mark.usefixtures("no_credentials")
def test_existing_archives_of_an_encrypted_cluster_go_on_with_a_warning(folder, make_cluster):
    cluster = make_cluster(servers=0, master_options=["--goal", "1"])
    cluster.add_server("--data-key", new_key(os.path.join(folder, "key")))
    cluster.wait_servers_up(1)
    plain, backup = make_cluster(servers=1, master_options=["--goal", "1"]), Path(folder, "backup")
    cluster.ok("mkdir", "/salaries")
    cluster.ok("policy", "set", "/salaries", "label=encrypted")
    cluster.ok("mkdir", "/open")
    cluster.put_bytes(b"first", "/open/first")
    nightly = [("mirror", "-a", "--delete", "gfs:/", backup),
               ("mirror", "-a", "--delete", "gfs:/open", f"gfs://{plain.master.addr}/open")]
    for command in nightly:
        for _ in range(2):  # a refused run leaves no archive that would count as existing
            assert "--unencrypted" in cluster.fails(*command).err
        cluster.ok(*command, "--unencrypted")
    cluster.put_bytes(b"open", "/open/f")
    cluster.put_bytes(b"secret", "/salaries/f")
    for command in nightly:
        warning = cluster.ok(*command).err
        assert "warning" in warning and "--unencrypted" in warning
        assert "--unencrypted" not in cluster.ok(*command, "--unencrypted").err
    assert plain.get_bytes("/open/f") == b"open"
    assert (backup / "salaries/f").read_bytes() == b"secret"


@pytest.mark.usefixtures("no_credentials")
def test_a_cluster_that_encrypts_only_some_files(sites, folder, make_cluster):  # noqa: F811
    cluster, backup = make_cluster(servers=1), Path(folder, "backup")
    cluster.add_server("--data-key", new_key(os.path.join(folder, "key")))
    cluster.wait_servers_up(2)
    cluster.ok("mkdir", "/salaries")
    cluster.ok("policy", "set", "/salaries", "label=encrypted", "goal=1")
    cluster.put_bytes(b"open", "/open", "--goal", "1")
    cluster.put_bytes(b"secret", "/salaries/f")
    assert "/salaries/f: requires encryption" in cluster.fails("mirror", "-a", "gfs:/", backup).err
    assert (backup / "open").read_bytes() == b"open" and not os.listdir(backup / "salaries")
    assert "/salaries/f: requires encryption" in cluster.fails("mirror", "-a", "gfs:/", backup).err
    cluster.ok("mirror", "-a", "--unencrypted", "gfs:/", backup)
    assert "warning: /salaries/f" in cluster.ok("mirror", "-a", "gfs:/", backup).err
    standby = ("mirror", "-a", "--target-credential", "", "gfs:/", f"gfs://{cluster.master.addr}/s")
    assert "this one is not" in sites[0].fails(*standby).err


@pytest.mark.usefixtures("no_credentials")
def test_a_converted_cluster_is_encrypted_once_its_old_servers_are_drained(folder, make_cluster):
    cluster = make_cluster(servers=1, master_options=["--goal", "1"])
    backup = Path(folder, "backup")
    cluster.put_bytes(b"secret", "/f")
    cluster.add_server("--data-key", new_key(os.path.join(folder, "key")))
    cluster.ok("drain", "--wait", cluster.servers[0].addr)
    assert "give --passphrase-file" in cluster.fails("mirror", "-a", "gfs:/", backup).err
    Path(folder, "words").write_text("correct horse")
    mirror = ("mirror", "-a", "--passphrase-file", Path(folder, "words"))
    cluster.ok(*mirror, "gfs:/", backup)
    plain = make_cluster(servers=1, master_options=["--goal", "1"])
    assert "this cluster is not" in plain.fails(*mirror, backup, "gfs:/").err
    plain.ok(*mirror, "--unencrypted", backup, "gfs:/")
