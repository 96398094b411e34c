"""An admission webhook that changes new pods, so that Helm can install the chart as it is."""

import base64
import json
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from kube import STATE, apply


def encode(data):
    return base64.b64encode(data).decode()


def change_pods(change):
    """From now on, change(spec) edits the specification of each new pod."""
    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            request = review.pop("request")
            change(request["object"]["spec"])
            patch = [{"op": "replace", "path": "/spec", "value": request["object"]["spec"]}]
            review["response"] = {"uid": request["uid"], "allowed": True, "patchType": "JSONPatch",
                                  "patch": encode(json.dumps(patch).encode())}
            body = json.dumps(review).encode()
            self.send_response_only(200)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(STATE / "cert", STATE / "key")
    server.socket = tls.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    webhook = {"name": "pods.gfs.test", "admissionReviewVersions": ["v1"], "sideEffects": "None",
               "clientConfig": {"url": f"https://127.0.0.1:{server.server_port}",
                                "caBundle": encode((STATE / "cert").read_bytes())},
               "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"],
                          "resources": ["pods"]}]}
    apply({"apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration",
           "metadata": {"name": "pods"}, "webhooks": [webhook]})
