"""A dry restore or rollback predicts what retentions and legal holds do to the real one."""

import pytest

from archives import Route
from test_archive import local, sites  # noqa: F401

LOCKS = {"legal_hold=on": "a legal hold", "for=1d": "retention until"}


def predicted(site, *command):
    """Runs it dry and for real, and returns both results."""
    dry, real = site.ctl(*command, "--dry-run"), site.ctl(*command)
    assert dry.code == real.code, (dry.err, real.err)
    return dry, real


def check_refusal(runs, path, cause):
    for run in runs:
        [line] = [line for line in run.err.splitlines() if f"{path}: not replaced: " in line]
        assert run.code == 1 and cause in line
        assert ".gfs-partial" not in run.err and "inode" not in run.err
        assert not [line for line in run.lines if line.endswith(path)]


def restore(route):
    return "mirror", "-a", "--force", "--delete", route.local, f"gfs:{route.top}"


@pytest.mark.parametrize("lock", LOCKS)
def test_a_rollback_of_a_file_that_was_changed_and_locked(local, lock):  # noqa: F811
    a, top = local.a, local.top
    a.fs.write(f"{top}/f", b"old")
    a.ok("snapshots", "create", top, "s")
    a.fs.write(f"{top}/f", b"newer")
    a.ok("retention", "set", f"{top}/f", lock)
    check_refusal(predicted(a, "snapshots", "rollback", top, "s"), f"{top}/f", LOCKS[lock])


def test_a_new_link_that_comes_before_a_held_file(local):  # noqa: F811
    a, top = local.a, local.top
    a.fs.write(f"{top}/held", b"data")
    a.fs.link(f"{top}/held", f"{top}/a")
    a.ok(*local.command)
    a.ok("rm", f"{top}/a")
    a.fs.write(f"{top}/extra", b"newer")
    a.ok("retention", "set", f"{top}/held", "legal_hold=on")
    runs = predicted(a, *restore(local))
    check_refusal(runs, f"{top}/held", "a legal hold")
    assert f"{top}/extra" not in runs[0].text
    assert sorted(a.fs.listdir(top)) == ["a", "extra", "held"]


def test_a_link_to_a_held_file_replaces_another_file(local):  # noqa: F811
    a, top = local.a, local.top
    a.fs.write(f"{top}/held", b"data")
    a.fs.link(f"{top}/held", f"{top}/z")
    a.ok(*local.command)
    a.ok("rm", f"{top}/z")
    a.fs.write(f"{top}/z", b"newer")
    a.ok("retention", "set", f"{top}/held", "legal_hold=on")
    assert predicted(a, *restore(local))[1].code == 0
    assert sorted(a.fs.listdir(top)) == ["held", "z"] and a.fs.read(f"{top}/z") == b"data"


def test_a_held_file_in_place_of_a_directory(local):  # noqa: F811
    a, top = local.a, local.top
    a.fs.mkdir(f"{top}/x")
    a.fs.write(f"{top}/x/f", b"old")
    a.ok(*local.command)
    a.fs.remove_tree(f"{top}/x")
    a.fs.write(f"{top}/x", b"newer")
    a.ok("retention", "set", f"{top}/x", "legal_hold=on")
    check_refusal(predicted(a, *restore(local)), f"{top}/x", "a legal hold")


def test_a_directory_with_a_held_file_in_place_of_a_file(local):  # noqa: F811
    a, top = local.a, local.top
    a.fs.write(f"{top}/x", b"old")
    a.ok(*local.command)
    a.ok("rm", f"{top}/x")
    a.fs.mkdir(f"{top}/x")
    a.fs.write(f"{top}/x/held", b"newer")
    a.ok("retention", "set", f"{top}/x/held", "legal_hold=on")
    check_refusal(predicted(a, *restore(local)), f"{top}/x", "protected files below")


@pytest.mark.parametrize("stays", [False, True])
def test_a_standby_releases_holds_but_no_retention(sites, folder, stays):  # noqa: F811
    route = Route(sites, folder, True)
    a, top = route.a, route.top
    a.fs.mkdir(f"{top}/d")
    for name in "f", "d/f":
        a.fs.write(f"{top}/{name}", b"old")
    a.ok("retention", "set", "-R", top, "legal_hold=on")
    route.copy()
    a.ok("retention", "set", "-R", top, "legal_hold=off")
    a.fs.remove_tree(f"{top}/d")
    for name in "f", "d":
        a.fs.write(f"{top}/{name}", b"newer")
    if stays:
        route.b.ok("retention", "set", f"{top}/f", "for=1d")
    runs = predicted(a, *route.command, "--delete")
    if stays:
        check_refusal(runs, f"{top}/f", "retention until")
    else:
        assert runs[1].code == 0
