"""What the operator does, by the manual's procedures. Each round has a row of CHORES and a row of
DURING, among its work and its faults, and two of AFTER, when the cluster is healthy again."""

import collections
import contextlib
import functools
import os
import shutil
import signal
import subprocess
import time

import backups
import checks
import events
import faults
import teams
from deployment import TOKEN
from interfaces import S3
from machine import send
from model import Wrong
from waiting import pause

OUTDATED_S = 3  # how long masters run on old copies
WRONG_CLOCKS_S = 15
PROBES = 10
TAKEOVER_S = 45  # the manual promises a few seconds
CONVERT_S = 1  # the latest cut of a conversion


@contextlib.contextmanager
def reserved(cluster, *machines):
    """No fault hits these meanwhile."""
    with cluster.lock:
        for machine in machines:
            machine.is_reserved = True
    cluster.wait_for(lambda: not any(machine.fault for machine in machines), "the faults end")
    for machine in machines:
        if machine.procs and not machine.is_client:
            cluster.wait_for(lambda: machine.revive() or machine.printed(), f"{machine} is ready")
    yield
    for machine in machines:
        machine.is_reserved = False


def sound_server(cluster, source):
    """The first one rots, so it stays."""
    return source.choice(cluster.servers[1:])


def dispensable(cluster):
    """The machines without which the cluster serves."""
    return [each for each in cluster.servers if cluster.features.group or not each.has_master()]


def wipe(machine, *disks):
    for disk in disks:
        disk.format()
    machine.configure()


def restart(machine, *args):
    """As an operator repeats a command that a fault has spoiled."""
    def attempt():
        machine.kill()
        machine.begin(*args)
        try:
            return machine.wait_ready()
        except AssertionError as failure:
            if machine.procs[0].poll() != 1:
                raise
            machine.cluster.say(str(failure).splitlines()[-1])
            pause(2)
    return machine.cluster.wait_for(attempt, f"{machine} starts")


# ---- during a round ----

def nothing(cluster, current, source):
    pass


def snapshot(cluster, current, source):
    target = f"/snapshot{current.number}"
    pause(source.uniform(5, 15))
    begin = time.monotonic()
    for top in current.tops:
        cluster.insist("snapshot", top, f"{target}{os.path.dirname(top)}/", done_if="exists")
    current.copies.append((target, (begin, time.monotonic())))
    begin = time.monotonic()
    cluster.insist("snapshots", "create", "/", current.number, done_if="exists")
    current.copies.append((f"/.snapshots/{current.number}", (begin, time.monotonic())))


def roll_back_to_snapshot(cluster, current, source):
    """Of a directory of its own, since the others' histories allow no step back."""
    top, local = f"/undone{current.number}", cluster.folder / "undone"
    files = {f"{top}/{name}": source.randbytes(2000).hex() for name in ("a", "b", "c", "d/e")}
    cluster.insist("mkdir", "-p", f"{top}/d")
    for path, text in files.items():
        local.write_text(text)
        cluster.insist("put", "--force", local, path)
    cluster.insist("snapshots", "create", top, "s", done_if="exists")
    cluster.insist("put", "--force", local, f"{top}/a")
    cluster.insist("truncate", "7", f"{top}/b")
    cluster.insist("mv", f"{top}/c", f"{top}/d/moved", done_if="no such")
    cluster.insist("rm", "-rf", *source.choice([[], ["--now"]]), f"{top}/d")
    pause(source.uniform(0, 10))
    cluster.insist("snapshots", "rollback", top, "s")
    for path, text in files.items():
        if cluster.insist("cat", path) != text:
            raise Wrong(1, f"{path} is not as it was in its snapshot")
    if set(cluster.insist("find", "--type", "f", top).split()) != set(files):
        raise Wrong(1, f"{top} has files that its snapshot lacks")
    for taken in cluster.json("snapshots", "list", top):
        cluster.insist("snapshots", "remove", top, taken["name"], done_if="no snapshot")
    cluster.remove_tree(top)


def start_pair(cluster):
    """Returns the second site, and its gfsctl."""
    site, there = cluster.other_site()

    def pair(*args):
        cluster.ctl("replication", "stop", "/")
        there("replication", "stop", "/")
        token = cluster.insist("replication", "token", "--force", "/", run=there).strip()
        return cluster.ctl(*args, token)

    cluster.insist("replication", "start", "--force", "/", run=pair)
    return site, there


def wait_for_standby(cluster, there, name):
    """The pair's snapshots are private, so a mount cannot look into them."""
    def has_caught_up():
        return any(there("test", "-e", f"/.snapshots/{taken}/{name}").returncode == 0
                   for taken in there("ls", "/.snapshots").stdout.split()
                   if taken.startswith("replication-"))
    cluster.wait_for(has_caught_up, "the second site has caught up")


def end_pair(cluster, there):
    cluster.insist("replication", "stop", "/", done_if="not the top")
    cluster.insist("replication", "stop", "/", run=there)


def replicate(cluster, current, source):
    """A second site follows during the faults, and takes over at a random moment."""
    site, there = start_pair(cluster)
    pause(source.uniform(5, 20))
    begin = time.monotonic()
    cluster.insist("touch", f"/mark{current.number}")
    wait_for_standby(cluster, there, f"mark{current.number}")
    pause(source.uniform(0, 3))
    cluster.insist("replication", "promote", "--force", "/", run=there)
    current.promoted = site.folder / "mnt", (begin, time.monotonic())
    end_pair(cluster, there)
    cluster.insist("rm", "-f", f"/mark{current.number}")


def mirror_into_private_bucket(cluster, current, source):
    """Neither that nor a new mode shares it, so it must stay private in S3."""
    folder = cluster.folder / "public"
    folder.mkdir(0o755, exist_ok=True)
    (folder / "page").write_text(str(current.number))
    cluster.insist("mirror", folder, "gfs:/buckets/private")
    cluster.insist("chmod", "755", "/buckets/private")


def copy_on_a_server(cluster, current, source):
    """There gfsctl reaches some chunkservers over Unix sockets."""
    local = functools.partial(cluster.ctl, host=cluster.servers[0].host)
    original = cluster.folder / "local-file"
    for top in current.tops[:3] * 3:
        text = source.randbytes(source.randrange(1_500_000)).hex()
        original.write_text(text)
        path = f"{top}/local{source.getrandbits(64):x}"
        cluster.insist("put", "--force", original, path, run=local)
        pause(1)
        if any(cluster.insist("cat", path, run=run) != text for run in (local, cluster.ctl)):
            raise Wrong(1, f"{path} differs from what {cluster.servers[0]} wrote")


def revoke_user(cluster, current, source):
    name = f"guest{current.number}"
    cluster.log_in(name, cluster.token(name))
    key = cluster.json("s3", "key", "add", name)
    cluster.insist("ca", "revoke", name, done_if="no credential")
    s3 = S3([key["access_key"], key["secret_key"]])

    def is_refused():
        with cluster.clients[0].host.entered(), contextlib.suppress(OSError):
            return s3.send("GET", "/")[0] == 403 and cluster.ctl("ls", "/", user=name).returncode
    try:
        cluster.wait_for(is_refused, f"the key and the credential of {name} are refused")
    except AssertionError as late:
        raise Wrong(3, late) from None


def add_or_retire_machine(cluster, current, source):
    if len(cluster.servers) == cluster.features.machines:
        machine = cluster.new_server()
        with reserved(cluster, machine):
            restart(machine, "join", cluster.token("--role", "chunkserver"))
        return
    machine = cluster.servers[-1]
    cluster.insist("drain", "--wait", machine.all_servers())
    with reserved(cluster, machine):
        machine.stop()
        cluster.insist("gfsctl", "--credential", cluster.admin_credential(),
                       "leave", "--state", machine.state, machine.data_disks[0].path,
                       run=machine.run)
        with cluster.lock:
            cluster.servers.remove(machine)
    machine.close()


def replace_disk(cluster, current, source):
    machine = sound_server(cluster, source)
    number = source.randrange(len(machine.data_disks))
    with reserved(cluster, machine):
        machine.stop()
        wipe(machine, machine.data_disks[number])
        command = ["join", "--replace", "--credential", cluster.admin_credential()]
        machine.begin(*command)
        pause(source.uniform(0, 3))  # restart interrupts it
        restart(machine, *command)


def replace_machine(cluster, current, source):
    machine = sound_server(cluster, source)
    keeps_data = source.randrange(2)
    with reserved(cluster, machine):
        machine.cut_power()
        machine.remount()
        wipe(machine, *([machine.state_disk] if keeps_data else machine.disks))
        for _ in range(source.randint(1, 2)):
            token = cluster.token("--replace", machine.name_in_ca, *["--keep-disks"] * keeps_data)
        restart(machine, "join", token)


def renumber(cluster, current, source):
    machine = source.choice(dispensable(cluster))
    with reserved(cluster, machine):
        machine.stop()
        machine.host.renumber()
        cluster.publish_names()
        restart(machine, "join", "--listen", machine.host.ip)


def reboot(cluster, current, source):
    machine = source.choice(cluster.servers)
    with reserved(cluster, machine):
        cluster.insist("maintenance", "--for", "2m", machine.all_servers())
        machine.stop()
        pause(source.uniform(0, 10))
        restart(machine)
        cluster.insist("maintenance", "--end", machine.all_servers())


def convert_backend(cluster, current, source):
    """The power fails while a stopped chunkserver's data is on its way to another backend."""
    machine = sound_server(cluster, source)
    with reserved(cluster, machine):
        machine.stop()
        machine.spawn("gfs-chunkserver", "--config", machine.state / "chunkserver.conf", "--data",
                      f"{machine.data_disks[0].path}/chunkserver", "--convert",
                      source.choice(["leveldb", "segment"]))
        pause(source.random() ** 3 * CONVERT_S)  # mostly early, while databases are made
        machine.cut_power()
        machine.remount()
        restart(machine)


def rotate_ca(cluster, current, source):
    cluster.insist("ca", "rotate")


def upgrade_mounts(cluster, current, source):
    for client in cluster.clients:
        with reserved(cluster, client):
            cluster.insist(cluster.today / "gfs-mount", "--upgrade", client.mount, run=client.run)


def upgrade(cluster, current, source):
    """From the earlier release, in any order."""
    for machine in source.sample(cluster.servers, len(cluster.servers)):
        with reserved(cluster, machine):
            machine.stop()
            machine.bin = cluster.today
            restart(machine)
        checks.wait_healthy(cluster)


def finish_upgrade(cluster, rounds, source):
    cluster.bin = cluster.today
    for client in cluster.clients:
        client.stop()
        client.bin = cluster.today
        client.start()
    cluster.insist("upgrade", "finish")


def cut_all_power(cluster, current, source):
    """Ends the round: the users' machines go down too."""
    pause(source.uniform(8, 20))
    machines = cluster.machines()
    with reserved(cluster, *machines):
        begin = time.monotonic()
        cluster.net.switch_off()
        for machine in machines:
            machine.cut_power()
        current.kill()
        for machine in machines:
            machine.kill()
        current.reap()
        current.cut_at = (begin, time.monotonic())
        cluster.net.switch_on()
        for machine in source.sample(machines, len(machines)):
            machine.remount()
            machine.begin()
        for machine in machines:
            machine.wait_ready()


# ---- after a round ----

def outlast_faults(cluster, rounds, source):
    """The leader's machine has one fault after another. Each lasts until the others do without."""
    for kind in source.sample([faults.PowerCut, faults.Cut, faults.Mute], 1) + [faults.FullState]:
        checks.wait_healthy(cluster)
        leader = next(row["addr"] for row in cluster.json("masters") if row["role"] == "leader")
        machine = next(each for each in cluster.masters() if each.addr() == leader)
        machine.fault = fault = kind(cluster, machine, source.random())
        fault.begin()
        cluster.say(f"fault: {fault}, until the cluster serves")
        for number in range(PROBES):
            fault.tick()
            cluster.insist("put", "--force", cluster.passphrase, f"/probe{number}",
                           within_s=TAKEOVER_S)
        if kind is not faults.FullState:
            checks.check_noticed(cluster, f"there is the fault {fault}")
        fault.end()
        machine.fault = None


def set_all_clocks(cluster, rounds, source):
    """For long enough that credentials are issued at the wrong time. One machine reboots to get
    the right time, and the others get it while they run."""
    for days in source.sample([source.choice([40, 400]), -40], 2):
        cluster.say(f"all clocks are {days:+d} days wrong")
        for machine in cluster.machines():
            machine.set_clock(days * faults.DAY_S)
        pause(WRONG_CLOCKS_S)
        rebooted = source.choice(cluster.masters())
        with reserved(cluster, rebooted):
            rebooted.kill()
            for machine in cluster.machines():
                machine.set_clock(0)
            rebooted.begin()
        checks.wait_healthy(cluster)
    rounds[-1].observe(*cluster.clients)


def lose_what_is_promised(cluster, rounds, source):
    """Two machines or a rack, but a majority of the masters stays."""
    racks = {machine.rack for machine in cluster.servers}
    spare = dispensable(cluster)
    choices = [[first, second] for first in spare for second in spare
               if first is not second and not second.has_master()]
    if len(racks) > 1 and source.randrange(2):
        choices = [[machine for machine in spare if machine.rack == rack] for rack in sorted(racks)]
        choices = list(filter(None, choices))
    machines = source.choice(choices)
    with reserved(cluster, *machines):
        for machine in machines:
            machine.cut_power()
            machine.kill()
        checks.check_noticed(cluster, f"{', '.join(map(str, machines))} are down")
        source.choice(rounds).observe(cluster.clients[0])
        for machine in machines:
            machine.remount()
            machine.start()


def archive(cluster, rounds, source):
    """Backs everything up, and reads the archive and a restored copy."""
    folder = cluster.folder / "archive"
    secret = ["--passphrase-file", cluster.passphrase]
    begin = time.monotonic()
    cluster.insist("mirror", "--archive", "--delete", "--force", *secret, "gfs:/", folder)
    made = (begin, time.monotonic())
    if not cluster.features.encryption:
        for each in rounds:
            each.observe_copy(folder, made)
    cluster.insist("mirror", "--archive", *secret, folder, "gfs:/restored")
    rounds[-1].copies.append(("/restored", made))
    rounds[-1].check_copies()


def copy_to_standby(cluster, rounds, source):
    if not cluster.standby:
        cluster.standby = cluster.start_standby("standby")
    standby = cluster.standby
    begin = time.monotonic()
    cluster.insist("mirror", "--archive", "--delete", "--target-credential",
                   standby.credential("admin"), "gfs:/", f"gfs://{standby.addr()}/")
    for each in rounds:
        each.observe_copy(standby.folder / "mnt", (begin, time.monotonic()))


def recover_from_last_master(cluster, rounds, source):
    recover(cluster, source, "master")


def recover_from_backup(cluster, rounds, source):
    recover(cluster, source, "backup")


def recover_from_daily_backup(cluster, rounds, source):
    recover(cluster, source, "backup", is_daily=True)


def recover_from_chunkservers(cluster, rounds, source):
    recover(cluster, source, "rebuild")


def recover(cluster, source, way, is_daily=False):
    """The daily archive and the pair go on meanwhile, and must keep a file that a backup lacks."""
    there = start_pair(cluster)[1] if "replication" in cluster.features.names else None
    late, folder = f"late{source.getrandbits(32)}", cluster.folder / "daily"
    archive = ["mirror", "--archive", "--passphrase-file", cluster.passphrase]
    daily = [*archive, "--delete", "gfs:/", folder]
    saved = cluster.folder / "backups"
    saved.mkdir(exist_ok=True)
    if is_daily:
        saved = backups.await_daily(cluster, source.choice(cluster.masters()))
    else:
        cluster.insist("backup", saved)
    cluster.insist("put", "--force", cluster.passphrase, f"/{late}")
    cluster.insist(*daily)
    if there:
        wait_for_standby(cluster, there, late)
    replace_masters(cluster, source, way, saved)
    cluster.ctl(*daily)  # it fails if it keeps anything
    if there:
        pause(OUTDATED_S)
        if there("test", "-e", f"/{late}").returncode != 0:
            raise Wrong(1, f"the standby has lost /{late}")
    cluster.insist(*archive, "--update", folder, "gfs:/")
    if cluster.ctl("cat", f"/{late}").stdout != cluster.passphrase.read_text():
        raise Wrong(1, f"/{late} is in neither the cluster nor its archive")
    cluster.insist("rollback", "finish")
    cluster.insist("mv", f"/{late}", f"/{late}.back", done_if="no such")
    cluster.insist(*daily)
    if there:
        wait_for_standby(cluster, there, f"{late}.back")
        end_pair(cluster, there)
    cluster.insist("rm", "-f", f"/{late}.back")
    checks.wait_healthy(cluster)
    for hint in cluster.json("status")["hints"]:
        if hint["check"] == "orphans_kept":
            checks.follow_advice(cluster, hint)


def replace_masters(cluster, source, way, backup):
    first, *others = masters = source.sample(cluster.masters(), cluster.features.masters)
    saved = cluster.folder / "master.cred"
    shutil.copy(first.credential("master"), saved)
    cluster.wait_for(lambda: cluster.json("rebuild")["waiting"] == 0, "the metadata is copied")
    with reserved(cluster, *cluster.machines()):
        for client in cluster.clients:  # their sessions end with a restore
            client.stop()
        for machine in masters:
            machine.kill()
        for machine in others if way == "master" else masters:
            wipe(machine, machine.state_disk)
        options = {"master": ["--force"], "rebuild": ["--credential", saved],
                   "backup": ["--credential", saved, "--backup", backup]}[way]
        said = len(first.messages())
        first.begin("recover", "--listen", first.host.ip, *cluster.size_option(), *options)
        token = cluster.wait_for(lambda: TOKEN.search(first.printed() + first.messages()[said:]),
                                 "recover prints a token")[1]
        for machine in others:
            machine.begin("join", token)
        if way == "rebuild":
            finish_rebuild(cluster, first)
        for machine in masters:
            machine.wait_ready()
        for client in cluster.clients:
            client.start()
    if way == "rebuild":
        cluster.add_keys()


def finish_rebuild(cluster, first):
    ask = ["gfsctl", "--json", "--credential", first.credential("master"), "rebuild"]
    count = sum(len(machine.data_disks) for machine in cluster.servers)
    cluster.wait_for(lambda: f'"servers_done":{count},' in first.run(*ask).stdout, "all have come")
    cluster.insist(*ask, "go", run=first.run)


def swap_metadata(cluster, put_in, keep_as):
    for machine in cluster.masters():
        machine.kill()
    for machine in cluster.masters():
        (machine.state / "master").rename(machine.state / keep_as)
        (machine.state / put_in).rename(machine.state / "master")
        machine.begin()


def roll_back(cluster, rounds, source):
    """The masters start on old copies of their directories, and must change nothing."""
    masters = cluster.masters()
    with reserved(cluster, *masters):
        pids = [pid for machine in masters for pid in machine.pids("gfs-master")]
        send(pids, signal.SIGSTOP)
        for machine in masters:
            subprocess.run(["cp", "-a", "master", "old"], cwd=machine.state, check=True)
        send(pids, signal.SIGCONT)
        for number in range(10):
            cluster.insist("put", "--force", cluster.passphrase, f"/later{number}")
        pause(OUTDATED_S)
        swap_metadata(cluster, "old", "right")
        cluster.wait_for(lambda: "metadata: outdated" in cluster.ctl("rollback").stdout, "an alarm")
        checks.check_noticed(cluster, "the metadata is outdated")
        if cluster.ctl("mkdir", "/outdated").returncode == 0:
            raise Wrong(1, "a master with outdated metadata has accepted a change")
        pause(OUTDATED_S)
        swap_metadata(cluster, "right", "old")
        for machine in masters:
            machine.wait_ready()
            shutil.rmtree(machine.state / "old")
    for number in range(10):
        if cluster.insist("cat", f"/later{number}") != cluster.passphrase.read_text():
            raise Wrong(1, f"/later{number} has changed")
    rounds[-1].observe(cluster.clients[0])


# run(cluster, round, random source) raises Wrong if a check fails. In AFTER it gets all rounds.
# faulty_max, in DURING: how many other machines with disks may be faulty meanwhile
# feature: of features.OPTIONAL, without which it does not run
Action = collections.namedtuple("Action", "run faulty_max feature", defaults=[1, None])
NOTHING = Action(nothing, 2)
CHORES = [
    Action(snapshot),
    Action(roll_back_to_snapshot),
    Action(mirror_into_private_bucket),
    Action(copy_on_a_server),
    Action(revoke_user),
    Action(teams.follow_events),
    Action(teams.change_teams),
    Action(teams.disable_user),
    Action(replicate, feature="replication"),
]
DURING = [
    NOTHING,
    Action(add_or_retire_machine, 1),
    Action(add_or_retire_machine, 1),
    Action(replace_disk, 1),
    Action(replace_machine, 1),
    Action(renumber, 1),
    Action(reboot, 1),
    Action(convert_backend, 1),
    Action(rotate_ca, 2),
    Action(faults.pass_the_lead, 1, "group"),
    Action(upgrade_mounts, 2),
    Action(cut_all_power, 2),
    Action(cut_all_power, 2),
]
AFTER = [
    Action(outlast_faults, feature="group"),
    Action(lose_what_is_promised),
    Action(set_all_clocks),
    Action(archive),
    Action(copy_to_standby, feature="standby"),
    Action(recover_from_last_master, feature="group"),
    Action(recover_from_backup),
    Action(recover_from_daily_backup),
    Action(backups.schedule_archive),
    Action(recover_from_chunkservers),
    Action(roll_back),
    Action(events.switch_sites, feature="replication"),
]
TABLES = CHORES, DURING, AFTER
UPGRADE = NOTHING, Action(upgrade, 0), Action(finish_upgrade)


def shuffled(table, source, features, only):
    """Endless. Every row has its turn before one has its second."""
    rows = [row for row in table if row.feature in {None, *features.names} and
            (not only or row.run.__name__ in only)] or [NOTHING]
    while True:
        yield from source.sample(rows, len(rows))
