"""Holds deploy/kubernetes against Kubernetes' own definitions, as the npm package kubernetes-models has them: an unknown
field or a wrong type is an error. Needs npm, and its registry. Ends in "N passed, N failed"."""

import json
import os
import subprocess
import sys

import yaml

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
FOLDER = os.path.join(os.path.abspath(os.environ.get("BUILD", "build")), "manifests")
PACKAGES = ["kubernetes-models@4", "typescript@5"]
OPTIONS = ["--noEmit", "--strict", "--skipLibCheck", "--module", "nodenext", "--moduleResolution", "nodenext"]


def declared(number, part):
    """The part as a constant of its type, for the compiler to judge."""
    return (f'import type {{I{part["kind"]} as T{number}}} from "kubernetes-models/{part["apiVersion"]}";\n'
            f"export const part{number}: T{number} = {json.dumps(part, indent=1)};\n")


def main():
    os.makedirs(FOLDER, exist_ok=True)
    subprocess.run(["npm", "install", "--silent", "--no-save", "--prefix", FOLDER, *PACKAGES], check=True)
    parts = []
    for name in ("gfs.yaml", "gfs-s3.yaml"):
        with open(os.path.join(ROOT, "deploy", "kubernetes", name)) as file:
            parts += yaml.safe_load_all(file)
    with open(os.path.join(FOLDER, "gfs.ts"), "w") as out:
        out.write("".join(declared(number, part) for number, part in enumerate(parts)))
    done = subprocess.run([os.path.join("node_modules", ".bin", "tsc"), *OPTIONS, "gfs.ts"], cwd=FOLDER)
    print(f"{len(parts) if done.returncode == 0 else 0} passed, {int(done.returncode != 0)} failed")
    sys.exit(done.returncode != 0)


if __name__ == "__main__":
    main()
