"""The commands of the manual and of the help about teams, sign-in and events, as written."""

import json
import os
import subprocess

from company import Provider, Receiver, running_company
from daemon import BIN
from procedures import blocks
from test_examples import help_examples
from waiting import SLOW


def test_the_examples_work(tmp_path):
    lines = ["gfsctl user add ann", "gfsctl user add bob", "gfsctl mkdir /films"]
    for page, heading in [
        ("teams", "Groups and named policies"), ("sign-in", "Sign-in with OpenID Connect"),
        ("sign-in", "Preparing, linking and blocking a person"),
        ("sign-in", "Kubernetes service accounts"), ("watch", "Following changes"),
        ("watch", "S3 notifications"), ("snapshots", "Private snapshots"),
    ]:
        lines += blocks(f"reference/{page}.md", heading)
    lines.append("aws s3 cp jwks.json s3://photos/cat.jpg")
    for command in "user", "group", "oidc", "readers":
        lines += help_examples("gfsctl", "help", command)
    with running_company() as site, Provider() as provider, Receiver() as receiver:
        (tmp_path / "jwks.json").write_text(json.dumps(provider.keys()))
        site.owner.create_bucket(Bucket="photos")
        script = "\n".join(lines)
        for written, here in {"https://login.example.com": provider.url,
                              "http://127.0.0.1:8000": receiver.url,
                              "aws ": f"aws --endpoint-url {site.gateway.url} ",
                              "gfsctl watch": "gfsctl watch --no-follow"}.items():
            script = script.replace(written, here)
        subprocess.run(["bash", "-exc", script], cwd=tmp_path, check=True, timeout=90 * SLOW, env={
            "PATH": f"{BIN}:{os.environ['PATH']}", "HOME": str(tmp_path),
            "GFS_CREDENTIAL": site.admin, "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_ACCESS_KEY_ID": site.owner_key["access_key"], "AWS_DEFAULT_REGION": "us-east-1",
            "AWS_SECRET_ACCESS_KEY": site.owner_key["secret_key"]})
        assert receiver.take(1)[0]["s3"]["object"]["key"] == "cat.jpg"
        site.sign_in(provider.token("carl", groups=["staff"])).get_object(Bucket="photos",
                                                                          Key="cat.jpg")
