"""Container images of this machine's programs, so that the test needs no registry."""

import hashlib
import io
import json
import re
import shutil
import subprocess
import tarfile
from pathlib import Path


def archive(files):
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as tar:
        for name, content in files.items():
            info = tarfile.TarInfo(name.lstrip("/"))
            info.size, info.mode = len(content), 0o755
            tar.addfile(info, io.BytesIO(content))
    return data.getvalue()


def programs(*names):
    """path in the image -> contents, for the programs and their libraries."""
    paths = [Path(shutil.which(name)) for name in names]
    linked = subprocess.run(["ldd", *paths], capture_output=True, text=True).stdout
    files = {path: Path(path).read_bytes() for path in set(re.findall(r"(/\S+) \(0x", linked))}
    return files | {f"/bin/{path.name}": path.read_bytes() for path in paths}


def load(tag, files, entrypoint=()):
    layer = archive(files)
    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    config = {"os": "linux", "architecture": architecture,
              "config": {"User": "7400:7400", "Env": ["PATH=/bin"], "Entrypoint": entrypoint},
              "rootfs": {"type": "layers",
                         "diff_ids": ["sha256:" + hashlib.sha256(layer).hexdigest()]}}
    manifest = [{"Config": "config.json", "RepoTags": [tag], "Layers": ["layer.tar"]}]
    image = archive({"layer.tar": layer, "config.json": json.dumps(config).encode(),
                     "manifest.json": json.dumps(manifest).encode()})
    subprocess.run("ctr -n k8s.io images import --snapshotter native -".split(), input=image,
                   check=True, stdout=subprocess.DEVNULL)
