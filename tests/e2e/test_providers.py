"""Sign-in against glewlwyd and oidc-provider, in the console and with the device flow.

make test-peers installs both.
"""

import contextlib
import json
import os
import re
import socket
import sqlite3
import subprocess
import urllib.request
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization

from company import Signer, running_company
from console_page import Console
from daemon import BUILD
from waiting import communicate, wait_until

NODE_PROGRAM = """
import Provider from 'oidc-provider';
const [port, redirect] = process.argv.slice(1);
new Provider(`http://127.0.0.1:${port}`, {
  clients: [{client_id: 'gfs', token_endpoint_auth_method: 'none', redirect_uris: [redirect],
    grant_types: ['authorization_code', 'urn:ietf:params:oauth:grant-type:device_code']}],
  claims: {openid: ['sub', 'preferred_username', 'groups']},
  features: {deviceFlow: {enabled: true}},
  findAccount: (_, sub) => ({accountId: sub,
    claims: () => ({sub, preferred_username: sub, groups: ['staff']})}),
}).listen(port, '127.0.0.1');
"""
GLEWLWYD_CONFIG = """
port={port} bind_address="127.0.0.1" external_url="http://127.0.0.1:{port}" api_prefix="api"
login_url="config" log_mode="console" log_level="DEBUG" cookie_secure=0
admin_scope="g_admin" profile_scope="g_profile"
user_module_path="{lib}/user" user_middleware_module_path="{lib}/user_middleware"
client_module_path="{lib}/client" user_auth_scheme_module_path="{lib}/scheme"
plugin_module_path="{lib}/plugin" database={{type="sqlite3" path="{folder}/db"}}
"""


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return probe.getsockname()[1]


@contextlib.contextmanager
def serving(port, *argv, **options):
    def listens():
        assert process.poll() is None
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen(list(map(str, argv)), **options) as process:
        try:
            wait_until(listens, f"{argv[0]} listens", 60)
            yield f"http://127.0.0.1:{port}"
        finally:
            process.kill()


@contextlib.contextmanager
def oidc_provider(folder, redirect):
    def confirm(page):
        page.until("""(() => {
            if (/Sign out|Success/.test(document.body.innerText)) return true;
            const button = document.querySelector('button[type=submit]');
            if (document.readyState !== 'complete' || !button || window.isSent) return false;
            document.querySelectorAll('[name=login],[name=password]').forEach(x => x.value = 'ann');
            window.isSent = true;
            button.click();
        })()""")

    port = free_port()
    with serving(port, "node", "--input-type=module", "-e", NODE_PROGRAM, port, redirect,
                 cwd=os.path.join(BUILD, "providers")) as url:
        yield url, confirm


def set_up_glewlwyd(url, redirect):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                         urllib.request.HTTPCookieProcessor())
    key, pem = Signer("").key, serialization.Encoding.PEM
    parameters = {
        "iss": f"{url}/api/oidc", "jwt-type": "rsa", "jwt-key-size": "256", "jwks-show": True,
        "key": key.private_bytes(pem, serialization.PrivateFormat.PKCS8,
                                 serialization.NoEncryption()).decode(),
        "cert": key.public_key().public_bytes(
            pem, serialization.PublicFormat.SubjectPublicKeyInfo).decode(),
        "access-token-duration": 3600, "refresh-token-duration": 3600, "code-duration": 600,
        "pkce-allowed": True, "pkce-required": True, "device-authorization-interval": 1,
        "device-authorization-expiration": 600, "auth-type-code-enabled": True,
        "auth-type-device-enabled": True,
        "claims": [{"name": name, "user-property": source, "type": "string", "mandatory": True}
                   for name, source in (("preferred_username", "username"), ("groups", "name"))],
    }
    for path, body in [
        ("auth/", {"username": "admin", "password": "password"}),
        ("mod/plugin/", {"module": "oidc", "name": "oidc", "parameters": parameters}),
        ("user/", {"username": "ann", "name": "staff", "password": "secret", "scope": ["openid"]}),
        ("client/", {"client_id": "gfs", "redirect_uri": [redirect], "confidential": False,
                     "authorization_type": ["code", "device_authorization"], "scope": []}),
    ]:
        opener.open(urllib.request.Request(f"{url}/api/{path}", json.dumps(body).encode(),
                                           {"Content-Type": "application/json"})).close()


@contextlib.contextmanager
def glewlwyd(folder, redirect):
    def confirm(page):
        """The requests of its login page."""
        page.until("location.search.includes('callback_url')")
        page.value("""(async () => {
            const send = (method, path, body) => fetch(`/api/${path}`, {method,
                body: JSON.stringify(body), headers: {'content-type': 'application/json'}});
            await send('POST', 'auth/', {username: 'ann', password: 'secret'});
            await send('PUT', 'auth/grant/gfs', {scope: 'openid'});
            location = new URLSearchParams(location.search).get('callback_url') + '&g_continue';
        })()""")

    port, config = free_port(), folder / "glewlwyd.conf"
    config.write_text(GLEWLWYD_CONFIG.format(port=port, folder=folder, lib="/usr/lib/glewlwyd"))
    with contextlib.closing(sqlite3.connect(folder / "db")) as database:
        database.executescript(
            Path("/usr/share/dbconfig-common/data/glewlwyd/install/sqlite3").read_text())
    with serving(port, "glewlwyd", f"--config-file={config}") as url:
        set_up_glewlwyd(url, redirect)
        yield f"{url}/api/oidc", confirm


@pytest.mark.parametrize("provider", [oidc_provider, glewlwyd])
def test_the_console_and_the_device_flow(provider, tmp_path):
    with running_company() as site, contextlib.closing(Console()) as page, provider(
            tmp_path, f"{site.gateway.url}/_console/") as (issuer, confirm):
        token = site.json("oidc", "add", "corp", issuer, "--client-id", "gfs",
                          "--scopes", "openid")["token"]
        site.ok("group", "add", "staff")
        site.ok("group", "attach", "staff", "readwrite")
        page.load(f"{site.gateway.url}/_console/?state=other&code=x#bucket=none")
        page.sees("not started in this tab")
        page.value(f"location.hash = 'bucket={site.bucket()}'")
        page.sees("Sign in with corp")
        page.screenshot("provider")
        page.click("Sign in with corp")
        confirm(page)
        page.shows_names("k")
        assert page.value("location.search + document.querySelector('.who').innerText") == "ann"

        login = site.popen("login", "--oidc", token, "--to", site.path("ann"),
                           stderr=subprocess.PIPE)
        prompt = login.stderr.readline().decode()
        assert "To sign in" in prompt
        page.load(re.search(r"http\S+", prompt)[0])
        confirm(page)
        assert not communicate(login, 60)[1] and login.returncode == 0
        assert re.fullmatch(r"ann uid=.* groups=staff\n", site.run_as("ann", "whoami").text)
