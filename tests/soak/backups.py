"""The backups that the masters' machines make by themselves."""

import time

from waiting import pause


def make_due(cluster, machine, job):
    """As if a day had passed. Returns when the service has made a new backup."""
    last = machine.state / f"{job}.last"
    for _ in range(2):  # the first may have begun earlier
        last.write_text("0\n")
        cluster.wait_for(lambda: last.read_text() != "0\n", f"{machine} makes its daily {job}")


def await_daily(cluster, machine):
    """Returns a new backup of the metadata, which outlasts the machine's state disk."""
    make_due(cluster, machine, "backup")
    found = sorted(machine.folder.glob("*/metadata-backups/*.backup"),
                   key=lambda path: path.stat().st_mtime)
    copy = cluster.folder / "daily.backup"
    copy.write_bytes(found[-1].read_bytes())
    return copy


def schedule_archive(cluster, rounds, source):
    """The machine is killed near a scheduled run, and must finish it afterwards."""
    machine, folder = source.choice(cluster.masters()), cluster.folder / "scheduled"
    secret = ["--passphrase-file", cluster.passphrase]
    backup = ["gfsctl", "--credential", machine.credential("admin"), "backup", "--archive",
              "--force", *secret, folder]
    cluster.insist(*backup, "--daily", run=machine.run)
    begin = time.monotonic()
    (machine.state / "archive.last").write_text("0\n")
    pause(source.uniform(0, 3))
    machine.kill()
    machine.start()
    make_due(cluster, machine, "archive")
    made = (begin, time.monotonic())
    (machine.state / "archive.conf").unlink()
    cluster.insist("mirror", "--archive", *secret, folder / "current", "gfs:/scheduled")
    cluster.insist(*backup, run=machine.run)  # or status would soon miss the next run
    rounds[-1].copies.append(("/scheduled", made))
    rounds[-1].check_copies()
