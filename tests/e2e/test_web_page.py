"""The master's page, in a browser without a screen."""

import os
import re
import subprocess

from browser import Browser
from cluster import MIB, random_bytes
from coding import DIR, make_coded, put_coded
from masters import GroupCluster, in_use
from test_http import HTTP
from waiting import SLOW, wait_until

HOSTILE = ["<script>document.title='taken'<", "<img src=x onerror=\"document.title='taken'\">", "&lt;b>"]


def page(cluster, path="/", master=None):
    """What a master shows after some seconds, as HTML."""
    done = subprocess.run(["chromium", "--headless", "--no-sandbox", "--disable-gpu", "--dump-dom",
                           "--virtual-time-budget=4000", f"http://{(master or cluster.master).http()}/#{path}"],
                          capture_output=True, text=True, timeout=60 * SLOW)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_the_page_shows_the_cluster(make_cluster):
    cluster = make_cluster(master_options=HTTP)
    cluster.put_bytes(random_bytes(3 * MIB), "/movie.mkv")
    shown = page(cluster)
    assert "All is well: 3 chunkservers up, every chunk at its goal" in shown
    assert re.search(r"Cluster [0-9a-f-]{36} · version [0-9.]+ · master up for \d+ s", shown)
    assert cluster.master.addr in shown and "3 of 3 replicas" in shown
    top = re.search(r'id="load-axis"[^>]*><span[^>]*>(\d+\.0 [KM]iB)/s', shown)[1]
    assert top == "1.0 KiB" or ">The first sample comes" not in shown  # a sample rescales the axis
    assert all(f">{name}</th>" in shown for name in ("Machine", "Capacity", "Role", "Event", "Name", "Replicas"))
    assert f"Chunkserver {cluster.servers[0].addr} registered" in shown
    assert shown.index('id="events"') < shown.index('id="files"')
    assert "movie.mkv" in shown and "3.0 MiB" in shown
    for server in cluster.servers:
        assert server.addr in shown
    assert shown.count('class="replica "') == 0
    shown = page(cluster, "/movie.mkv")
    assert shown.count('class="replica "') == 3 and "1 chunk of at most" in shown
    assert "NOT_FOUND" in page(cluster, "/missing")
    cluster.ok("mkdir", "-p", "/shows/one")
    cluster.put_bytes(random_bytes(5 * MIB), "/shows/one/a")
    shown = page(cluster)
    assert "shows/" in shown and "5.0 MiB" in shown and "by size" in shown
    cluster.servers[0].kill()
    wait_until(lambda: cluster.count_up() == 2, "one is down")
    shown = page(cluster)
    assert f"<code>gfsctl why {cluster.servers[0].addr}</code>" in shown
    assert "<td>user</td>" in re.search('id="usage".*?</section>', shown)[0]
    assert "1 chunkserver down" in shown and f"Chunkserver {cluster.servers[0].addr} closed its" in shown
    assert re.search(r"Down since \d{4}-\d\d-\d\d \d\d:\d\d:\d\d \(\d+ s\)", shown)
    degraded, listing = (re.search(f'id="{part}".*?</section>', shown)[0] for part in ("degraded", "files"))
    assert "/shows/one/a" in degraded and degraded.count("2 of 3 replicas, degraded") == 2
    assert listing.count("2 of 3 replicas, degraded") == 1 and "3 of 3" not in shown


def test_it_fits_on_a_phone(make_cluster):
    cluster = make_cluster(master_options=HTTP)
    cluster.put_bytes(random_bytes(3 * MIB), "/a film with a rather long name.mkv")
    cluster.ok("drain", cluster.servers[0].addr)  # which has nowhere to go, and that takes a sentence
    browser = Browser(390, 800)
    try:
        browser.open(f"http://{cluster.master.http()}/")
        wait_until(lambda: browser.value("document.querySelectorAll('#files tr').length * "
                                         "document.querySelectorAll('#events tr').length"), "the page is filled")
        assert browser.value("Array.from(document.querySelectorAll('section')).every(s => s.scrollWidth <= 390 && "
                             "s.scrollWidth === s.clientWidth)")
        assert browser.value("document.querySelector('#files button').offsetWidth") > 100
    finally:
        browser.close()


def test_the_page_shows_coded_files(make_cluster):
    cluster = make_coded(make_cluster, master_options=HTTP)
    put_coded(cluster, random_bytes(MIB), DIR + "/file")
    shown = page(cluster, DIR)
    assert "All is well" in shown and "6 of 6 parts (4+2)" in shown
    assert "1.0 MiB in 1 coded chunk, stored in 1.5 MiB: 1.5 MiB saved." in shown
    cluster.servers[0].kill()
    cluster.ok("policy", "set", "--force", DIR, "code=8+3")
    wait_until(lambda: cluster.count_up() == 5 and cluster.json("df")["coding"]["stalled_chunks"], "it is stalled")
    shown = page(cluster, DIR + "/file")
    assert shown.count("5 of 6 parts (4+2), degraded") == 2 and shown.count('class="replica "') == 5
    assert "conversion of 1 chunk stalled" in shown and "Stalled: too few suitable chunkservers" in shown


def test_names_are_never_taken_for_markup(make_cluster):
    cluster = make_cluster(master_options=HTTP)
    for name in HOSTILE:
        cluster.ok("mkdir", "/" + name)
    shown = page(cluster)
    assert "<title>GFS: all is well</title>" in shown
    for name in HOSTILE:
        assert name.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;") in shown


def test_the_page_does_not_call_well_what_is_not(make_cluster, folder):
    cluster = make_cluster(servers=0, master_options=HTTP)
    assert "no chunkserver takes data: nothing can be written" in page(cluster)
    full = cluster.add_server("--free-min", "1000T")
    wait_until(lambda: any(server["read_only"] for server in cluster.json("servers")), "it is full")
    for _ in range(2):
        dead = cluster.add_server(start=False)
        dead.listen = "127.0.0.9:0"
        dead.start()
        wait_until(lambda: dead.addr in cluster.ok("servers").text, "it has registered")
        dead.kill()
    wait_until(lambda: cluster.ok("servers").text.count(" down ") == 2, "both are down")
    shown = page(cluster)
    assert "127.0.0.9 is down" in shown and "2 chunkservers down" not in shown
    assert "no chunkserver takes data" in shown and "1 chunkserver full" in shown and full.addr in shown
    for group in in_use(GroupCluster(os.path.join(folder, "group"), servers=1, master_options=HTTP)):
        group.wait_whole()
        group.follower().kill()
        shown = wait_until(lambda: "1 master of 3 down" in (text := page(group, master=group.wait_leader())) and text,
                           "it is shown", 30)
        assert shown.count("<td>follower</td>") == shown.count("<td>down</td>") == 1


def test_the_largest_of_a_directory_are_found_whatever_their_names(make_cluster):
    cluster = make_cluster(servers=1, master_options=HTTP)
    cluster.ok("mkdir", *(f"/d{i:03}" for i in range(250)))
    cluster.put_bytes(random_bytes(2 * MIB), "/zebra", "--goal", "1")
    assert "zebra" not in page(cluster)
    assert "zebra" in page(cluster, "/?size") and "the largest of 251" in page(cluster, "/?size")
