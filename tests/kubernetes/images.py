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
    # The image has no ld.so.cache, so a library from elsewhere, as a compiler's, goes to /usr/lib.
    files = {re.sub(r"^(?!/lib|/usr/lib).*/", "/usr/lib/", path): Path(path).read_bytes()
             for path in set(re.findall(r"(/\S+) \(0x", linked))}
    return files | {f"/usr/bin/{path.name}": path.read_bytes() for path in paths}


def empty(entrypoint=()):
    """An image is its configuration and its layers."""
    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    return {"os": "linux", "architecture": architecture,
            "config": {"User": "7400:7400", "Env": ["PATH=/usr/bin"], "Entrypoint": entrypoint}}, []


def read(path):
    """The image in an archive for `docker load`."""
    with tarfile.open(path) as tar:
        manifest, = json.load(tar.extractfile("manifest.json"))
        return (json.load(tar.extractfile(manifest["Config"])),
                [tar.extractfile(name).read() for name in manifest["Layers"]])


def with_files(image, files):
    config, layers = image
    return config, [*layers, archive(files)]


def file_in(image, path):
    _, layers = image
    with tarfile.open(fileobj=io.BytesIO(layers[-1])) as tar:
        return tar.extractfile(path.lstrip("/")).read()


def of_program(name, *args):
    return with_files(empty([Path(name).name, *args]), programs(name))


def load(tag, image):
    config, layers = image
    named = {hashlib.sha256(layer).hexdigest(): layer for layer in layers}
    rootfs = {"type": "layers", "diff_ids": [f"sha256:{name}" for name in named]}
    manifest = [{"Config": "config.json", "RepoTags": [tag], "Layers": list(named)}]
    files = named | {"config.json": json.dumps(config | {"rootfs": rootfs}).encode(),
                     "manifest.json": json.dumps(manifest).encode()}
    subprocess.run("ctr -n k8s.io images import -".split(), input=archive(files), check=True,
                   stdout=subprocess.DEVNULL)
