"""A credential ends with the first of its certificate, its authority and its revocation list."""

import os
import re
import subprocess

import pytest

from cluster import BIN, PLAIN_BIN
from daemon import with_clock
from waiting import SLOW


def run(argv, **options):
    return subprocess.run(argv, capture_output=True, text=True, timeout=20 * SLOW, **options)


def openssl(authority, words):
    done = run(["openssl", *words.split()], cwd=authority.path)
    assert done.returncode == 0, done.stderr
    return done.stdout


def brief_authority(authority):
    return 2, openssl(authority, "x509 -in authority.pem -signkey authority.pem -days 5")


def brief_list(authority):
    for name, text in (("index", ""), ("ca.cnf", "[ca]\ndatabase=index\ndefault_md=sha256\n")):
        with open(os.path.join(authority.path, name), "w") as file:
            file.write(text)
    return 3, openssl(authority, "ca -gencrl -crldays 5 -config ca.cnf -name ca "
                                 "-cert authority.pem -keyfile authority.pem")


def check(credential, folder, offset):
    return run([os.path.join(PLAIN_BIN or BIN, "gfs-chunkserver"), "--check-config", "--data",
                os.path.join(folder, "data"), "--credential", credential], env=with_clock(offset))


@pytest.mark.parametrize("make, what", [(brief_authority, "authority"),
                                        (brief_list, "revocation list")])
def test_what_ends_first_is_warned_of_and_named(authority, folder, make, what):
    credential = authority.issue("chunkserver")
    at, part = make(authority)
    with open(credential) as file:
        parts = re.findall(r"-----BEGIN.*?-----END.*?\n", file.read(), re.S)
    parts[at:at + 1] = [part]
    with open(credential, "w") as file:
        file.write("".join(parts))
    before = check(credential, folder, "+1h")
    assert before.returncode == 0
    assert f'event=credential_ends days=4 what="{what}"' in before.stderr
    after = check(credential, folder, "+9d")
    told = re.search(f"its {what}.* expired at (.{{10}}).* time here is (.{{10}})", after.stderr)
    assert after.returncode != 0 and told, after.stderr
    assert told[1] < told[2]  # not the certificate's date, a year ahead


def test_the_list_of_our_own_authority_does_not_end(authority, folder):
    credential = authority.issue("chunkserver")
    authority.user("bob")
    authority.revoke("bob")
    done = check(credential, folder, "+300d")
    assert done.returncode == 0 and "credential_ends" not in done.stderr, done.stderr
