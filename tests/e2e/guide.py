"""Runs the shell blocks of a page of the guide, on the cluster that its first page starts."""

import json
import re
import subprocess
from pathlib import Path

from daemon import BIN, ROOT
from mounts import is_mounted
from test_serve import ANY_PORT, Serve
from waiting import SLOW

GUIDE = Path(ROOT, "docs/guide")
GATEWAY = "127.0.0.1:7490"
# Blocks that build or install the software, or need another machine.
ELSEWHERE = re.compile(r"^(make|apt|systemctl|gfsctl (join|token))\b|\b10\.0\.0\.\d", re.M)
LOCAL_FILES = {"movie.mkv": "a film", "cat.jpg": "a cat", "monday.tar": "a backup",
               "photos/a": "a photo", ".gfs/names": "user ann 5001 5001\n",
               "backups/note": "", "data/chunkserver.conf": "free_min = 16M\n"}


def shell_blocks(page):
    return re.findall(r"^```sh\n(.*?)^```", (GUIDE / page).read_text(), re.M | re.S)


def follow(folder, *pages):
    """Returns the output of each page. Only the ports and the schedule differ from the text."""
    home = Path(folder).resolve()
    for name, text in LOCAL_FILES.items():
        (home / name).parent.mkdir(exist_ok=True)
        (home / name).write_text(text)
    args = re.search("gfsctl serve (.*)", shell_blocks("try-it.md")[0])[1]
    args = args.replace(GATEWAY, "127.0.0.1:0").split()
    served = Serve(home / "serve", ["--json", *ANY_PORT, *args], ["env", "-C", home])
    try:
        served.wait().ctl("s3", "key", "add", "bob")  # for backup.md to archive
        return [run_page(served, home, page) for page in pages]
    finally:
        if is_mounted(str(home / "gfs")):
            subprocess.run(["fusermount3", "-uz", home / "gfs"], check=True)
        if served.proc.poll() is None:
            served.stop()


def run_page(served, home, page):
    gateway = re.search(r"127\.0\.0\.1:\d+", json.loads(served.text)["s3"])[0]
    script = "".join(block for block in shell_blocks(page) if not ELSEWHERE.search(block))
    script = script.replace("/var/backups", "backups").replace(" --daily", "")  # it needs init
    env = {"HOME": home, "PATH": f"{BIN}:/usr/bin:/bin", "GFS_MASTER": served.addr,
           "GFS_CREDENTIAL": "", "AWS_EC2_METADATA_DISABLED": "true"}
    done = subprocess.run(["bash", "-o", "pipefail", "-exc", script.replace(GATEWAY, gateway)],
                          cwd=home, env=env, stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, timeout=300 * SLOW)
    assert done.returncode == 0, f"{page}:\n{done.stdout}{done.stderr}"
    return done.stdout
