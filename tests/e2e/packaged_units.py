"""docs/reference/install.md and replication under systemd. tools/packages_test.sh runs this."""

import re
import signal
import subprocess

from hosts import Switch
from machine_rig import SystemdMachine, machines_on
from procedures import blocks, span
from waiting import SLOW, wait_until

SECTION = ("reference/install.md", "Debian packages")
META = span(*SECTION, "/var/lib/gfs/master")
CTL = "gfsctl --master 10.0.0.1:7400,10.0.0.2:7400,10.0.0.3:7400"


def said(part):
    return span(*SECTION, part)


def configure(node, file, **options):
    for name, value in options.items():
        node.run(f"sed -i '/^{name} =/d' {file}; echo '{name} = {value}' >>{file}")


def copy(first, name, node, path, owner="gfs"):
    subprocess.run(node.argv(f"install -D -m 600 -o {owner} /dev/stdin {path}"), text=True,
                   input=first.run(f"cat authority/{name}.cred"), check=True)
    return path


def wait_until_healthy(node, servers):
    script = f"test $({CTL} servers | grep -cw up) = {servers}; {CTL} status"
    try:
        wait_until(lambda: node.attempt(script).returncode == 0, "health", 120)
    finally:
        print(node.attempt(f"{CTL} status").stdout)
    assert node.run(f"{CTL} masters | grep -cE ' (leader|follower) '") == "3\n"


def set_up(first, node, name):
    node.run(said("apt install").replace("install", "install --yes --no-install-recommends") +
             " ./gfs-chunkserver_*.deb ./gfs-tools_*.deb")
    if node is first:
        node.run("""gfsctl security init authority films
            gfsctl security issue authority --role master node1 node2 node3
            gfsctl security issue authority --role chunkserver node1 node2 node3
            gfsctl security issue authority --role gateway s3 --caller-uids 1000-1999 \
                --directory /buckets
            gfsctl security user add authority ann --groups admin --uid 1000 --gids 1000""")
        copy(first, "ann", node, "/root/.gfs/credential", "root")
    else:
        node.run(f"systemctl stop gfs-master; rm -r {META}/*")
        configure(node, said("master.conf"), join="10.0.0.1:7400")
    configure(node, said("master.conf"), listen=f"{node.ip}:7400",
              credential=copy(first, f"master-{name}", node, "/etc/gfs/master.cred"))
    node.run(said("restart gfs-master"))
    if node is not first:
        first.run(said("masters add").replace("gfsctl", CTL) + f" {node.ip}:7400")

    node.run(f"mkdir {said('/var/lib/gfs/disk1')}")
    configure(node, said("/etc/gfs/chunkserver-disk1"), master=CTL.split()[-1],
              listen=f"{node.ip}:7401",
              credential=copy(first, f"chunkserver-{name}", node, "/etc/gfs/chunkserver.cred"))
    node.run(said("start gfs-chunkserver"))


def test_the_units_are_set_up_by_hand_and_adopt_join(folder):
    signal.alarm(1200 * SLOW)  # each step has its own limit
    with machines_on(Switch(), folder, SystemdMachine) as add:
        nodes = [add() for _ in range(3)]
        first = nodes[0]
        for number, node in enumerate(nodes, 1):
            node.renumber(f"10.0.0.{number}")
            set_up(first, node, f"node{number}")
        other = "/etc/gfs/" + said("disk2.conf")
        first.run(f"cp /etc/gfs/chunkserver-disk1.conf {other}; mkdir /var/lib/gfs/disk2")
        configure(first, other, data="/var/lib/gfs/disk2", listen="10.0.0.1:7402")
        first.run(said("gfs-chunkserver@disk2"))
        wait_until_healthy(first, 4)

        first.run(f"""apt install --yes --no-install-recommends ./gfs-s3_*.deb
            {CTL} mkdir -p /buckets/photos; {CTL} put /etc/passwd /buckets/photos/""")
        configure(first, said("s3.conf"), master=CTL.split()[-1], listen="10.0.0.1:7490",
                  credential=copy(first, "gateway-s3", first, "/etc/gfs/s3.cred", "gfs-s3"))
        first.run(said("--now gfs-s3"))
        assert "AccessDenied" in nodes[1].run("curl -sS http://10.0.0.1:7490/photos/passwd")

        [convert] = blocks("reference/ca.md", "Converting a cluster that was set up by hand")
        token = first.run(convert.replace("gfsctl", CTL)).split()[-1]
        login, move, join = (block.replace("TOKEN", token).replace("/srv/meta", META)
                             for block in blocks("reference/machines.md", "Adopting a cluster"))
        first.run("systemctl disable --now gfs-s3")
        for node in nodes:
            disks = node.run("ls -d /var/lib/gfs/disk?").split()
            node.run(login + "systemctl disable --now gfs-master " +
                     " ".join(re.sub(".*/", "gfs-chunkserver@", disk) for disk in disks))
            for disk in disks:
                node.run(move.replace("/srv/disk1", disk))
            node.run(join.replace("/srv/disk1", " ".join(disks)))
            wait_until_healthy(first, 4)
        first.run(f"{CTL} cat /buckets/photos/passwd | cmp - /etc/passwd")
        for node in nodes:
            node.kill()
        for node in nodes:
            node.switch_on()
        wait_until_healthy(nodes[2], 4)


def test_the_unit_of_replication_outlasts_its_credentials_and_a_boot(folder):
    def arrives(source, target, name):
        source.run(f"echo {name} | gfsctl put - /films/{name}")
        wait_until(lambda: not target.attempt(f"gfsctl cat /films/{name}").returncode, name, 60)

    def peer_expiry():
        return [line for line in primary.run("gfsctl --json ca ls").split("{") if "peer" in line]

    signal.alarm(900 * SLOW)
    with machines_on(Switch(), folder, SystemdMachine) as add:
        primary, standby = add(), add()
        for node in primary, standby:
            node.run("""apt install --yes --no-install-recommends ./gfs-{master,chunkserver,tools}_*
                gfsctl init --install --masters 1 /srv/a /srv/b /srv/c
                gfsctl set credential_lifetime_s 10""")
        token = standby.run("gfsctl replication token /films").strip()
        primary.run(f"gfsctl mkdir /films; gfsctl replication start /films {token}")
        for name in "abc":
            arrives(primary, standby, name)
            before = peer_expiry()
            wait_until(lambda: peer_expiry() != before, "the service renews its credential")
        standby.kill()
        standby.switch_on()
        arrives(primary, standby, "d")
        primary.run("gfsctl replication demote /films")
        standby.run("gfsctl replication promote /films")
        arrives(standby, primary, "e")
        for node in primary, standby:
            assert node.run("systemctl show -P NRestarts gfs-replication") == "0\n"


def test_a_former_mount_point_can_be_removed(folder):
    with machines_on(Switch(), folder, SystemdMachine) as add:
        add().run("""
            apt install --yes --no-install-recommends ./gfs-{master,chunkserver,tools,mount}_*
            gfsctl init --install --masters 1 --mount /mnt/100% /srv/a
            gfsctl init --install --mount /mnt/b
            sed -i '/^mount /d' /var/lib/gfs/machine/machine.conf
            gfsctl init --install
            rmdir /mnt/100% /mnt/b""")
