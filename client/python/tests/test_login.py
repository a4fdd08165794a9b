"""TLS, tokens, users and virtual hosts."""

import base64
import json
import os
import ssl
import subprocess
import threading
import time
from contextlib import ExitStack, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from types import SimpleNamespace
from urllib.parse import quote, urlsplit

import pytest
from core_support import PATIENCE, api, eventually, unused_port, working

import triagemq.cluster
from triagemq import App, ConfigurationError, InvalidJob, Refused, Worker


def openssl(*args, data=None):
    return subprocess.run(["openssl", *args], input=data, capture_output=True, check=True).stdout


def base64url(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Issuer(HTTPServer):
    """An identity provider that signs tokens with an RSA key."""

    class Documents(BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps(self.server.document).encode())

        def log_message(self, *_):
            pass

    def __init__(self, key):
        super().__init__(("127.0.0.1", 0), self.Documents)
        self.key, self.url = key, f"http://127.0.0.1:{self.server_port}"
        modulus = bytes.fromhex(openssl("rsa", "-in", key, "-noout", "-modulus")[8:].decode())
        public = {"kty": "RSA", "kid": "k", "n": base64url(modulus), "e": "AQAB"}
        self.document = {"issuer": self.url, "jwks_uri": f"{self.url}/keys", "keys": [public]}

    def token(self, *rights):
        scope = " ".join(f"triagemq.{right}:*/*" for right in rights)
        claims = {"iss": self.url, "aud": "triagemq", "sub": "shop", "scope": scope}
        parts = [{"alg": "RS256", "kid": "k"}, claims | {"exp": int(time.time()) + 3600}]
        text = ".".join(base64url(json.dumps(part).encode()) for part in parts)
        signature = openssl("dgst", "-sha256", "-sign", self.key, data=text.encode())
        return f"{text}.{base64url(signature)}"


@pytest.fixture(scope="module")
def secure(tmp_path_factory):
    """A node that takes tokens, and that wants a client certificate on its port for TLS."""
    directory = tmp_path_factory.mktemp("secure")
    cert, key = str(directory / "cert.pem"), str(directory / "key.pem")
    names = ("-subj", "/CN=guest", "-addext", "subjectAltName=IP:127.0.0.1")
    openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", cert, *names)
    with ExitStack() as stack:
        issuer = stack.enter_context(Issuer(key))
        threading.Thread(target=issuer.serve_forever, args=(0.05,), daemon=True).start()
        stack.callback(issuer.shutdown)
        with ExitStack() as ports:
            addresses = {
                name: f"127.0.0.1:{ports.enter_context(unused_port())}"
                for name in ("amqp", "amqps", "http", "peer", "gossip")
            }
        flags = {f"{name}-addr": address for name, address in addresses.items()}
        flags |= {"tls-cert": cert, "tls-key": key, "tls-ca": cert, "data-dir": directory / "data"}
        flags |= {"oauth-issuer": issuer.url, "oauth-audience": "triagemq"}
        flags |= {f"{name}-timeout": "50ms" for name in ("heartbeat", "election", "lease")}
        command = [os.environ.get("TRIAGEMQ_BINARY", "triagemq"), "server"]
        command += [f"--{name}={value}" for name, value in flags.items()]
        server = stack.enter_context(subprocess.Popen(command))
        stack.callback(server.kill)

        def is_ready():
            assert server.poll() is None
            with suppress(OSError):
                return api(f"http://{addresses['http']}", "GET", "vhosts")

        eventually(is_ready)
        yield SimpleNamespace(issuer=issuer, cert=cert, key=key, **addresses)


def round_trip(app, queue):
    job = app.job("a", queue=queue)(lambda: "done")
    with app, working(app):
        assert job.enqueue().result(PATIENCE) == "done"


def test_tls_from_the_url_with_a_certificate_as_login(secure, queue):
    files = f"cacertfile={secure.cert}&certfile={secure.cert}&keyfile={secure.key}"
    round_trip(App(f"amqps://nobody@{secure.amqps}?{files}&auth_mechanism=external"), queue)


def test_an_unusable_file_is_reported_with_its_parameter(secure, tmp_path):
    encrypted = tmp_path / "encrypted.key"
    openssl("pkey", "-aes128", "-passout", "pass:secret", "-in", secure.key, "-out", encrypted)
    for query, message in {
        "cacertfile=": "cacertfile has no value",
        "cacertfile=missing.pem": "cacertfile must name .* No such file",
        f"cacertfile={secure.key}": "cacertfile must name a valid PEM file",
        f"certfile={secure.cert}": "certfile and keyfile must name",
        f"certfile={secure.cert}&keyfile={encrypted}": "unencrypted key",
    }.items():
        with pytest.raises(ConfigurationError, match=message):
            App(f"amqps://{secure.amqps}?{query}")


def test_tls_from_a_context(secure, queue):
    context = ssl.create_default_context(cafile=secure.cert)
    context.load_cert_chain(secure.cert, secure.key)
    round_trip(App(f"amqps://{secure.amqps}", ssl_context=context), queue)


@pytest.mark.parametrize("query", ["", "cacertfile={}&server_name_indication=other.example"])
def test_an_untrusted_certificate_is_reported(secure, query):
    with App(f"amqps://{secure.amqps}?{query.format(secure.cert)}") as app:
        with pytest.raises(Refused, match="certificate verify failed"):
            app.remote("a").enqueue()


def test_a_token_is_renewed_on_the_open_connection(secure, queue, monkeypatch):
    monkeypatch.setattr(triagemq.cluster, "_renewal_delay", lambda token: 0.01)
    tokens = [secure.issuer.token("configure", "read")]
    with App(f"amqp://{secure.amqp}", token=lambda: tokens[-1]) as app:
        job = app.remote("a", queue=queue)
        with pytest.raises(Refused, match="ACCESS_REFUSED"):
            job.enqueue()
        tokens.append(secure.issuer.token("configure", "read", "write"))

        def may_write():
            with suppress(Refused):
                return job.enqueue()

        eventually(may_write)


def test_a_token_is_renewed_well_before_it_expires(secure):
    assert 60 < triagemq.cluster._renewal_delay(secure.issuer.token()) <= 1800


def add_tenant(node, name, password, rights, **settings):
    api(node.http, "PUT", f"vhosts/{quote(name, safe='')}%2Feu", settings)
    api(node.http, "PUT", f"users/{name}", {"password": password, "tags": ""})
    api(node.http, "PUT", f"permissions/{name}%2Feu/{name}", rights)
    return (
        f"amqp://{name}:{quote(password, safe='')}@127.0.0.1:{urlsplit(node.url).port}/{name}%2Feu"
    )


ALL_RIGHTS = {"configure": ".*", "write": ".*", "read": ".*"}


def test_a_virtual_host_and_an_awkward_password(node, queue):
    url = add_tenant(node, queue, "p@ss/w,rd:%é#?", ALL_RIGHTS)
    round_trip(App(url), queue)
    with App(url + "-missing") as app, pytest.raises(Refused, match="NOT_ALLOWED"):
        app.remote("a").enqueue()


def test_a_user_who_may_not_create_the_queue_is_told_so(node, queue):
    with App(add_tenant(node, queue, "secret", ALL_RIGHTS | {"configure": "^$"})) as app:
        job = app.job("a", queue=queue)(lambda: None)
        for action in (job.enqueue, Worker(app).run):
            with pytest.raises(Refused, match="cannot create the queue.*ACCESS_REFUSED"):
                action()


def test_a_virtual_host_without_job_headers_refuses_their_options(node, queue):
    with App(add_tenant(node, queue, "secret", ALL_RIGHTS, job_headers=False)) as app:
        app.remote("a").enqueue()
        with pytest.raises(InvalidJob, match="no job headers"):
            app.remote("a").using(run_in=60).enqueue()


def test_the_documented_permissions_are_enough(node, queue):
    rights = {"configure": "^$", "write": "^amq[.]default$", "read": "^$"}
    url = add_tenant(node, queue, "secret", ALL_RIGHTS)

    def permit(**changes):
        api(node.http, "PUT", f"permissions/{queue}%2Feu/{queue}", rights | changes)

    with App(url) as app:
        sold = app.event("sold")
        job = sold.subscribe(queue="mail")(lambda: 1)
        app.schedule("@yearly", job.prepare())
        permit(configure="^mail$", write="^(mail|amq[.]default)$", read="^(mail|amq[.]topic)$")
        with working(app):
            assert job.enqueue().result(PATIENCE) == 1
    permit(write="^$")
    with App(url) as app, pytest.raises(Refused, match="write access to exchange 'amq.default'"):
        app.remote("sold", queue="mail").enqueue()
    permit()
    with App(url) as app:
        app.remote("sold", queue="mail").enqueue()
        app.remote("sold", queue="mail", priority=1).enqueue()
    permit(write="^amq[.](default|topic)$", read="^mail$")
    with App(url) as app:
        app.remote("sold", queue="mail", priority=1).enqueue().cancel()
        app.event("sold").publish()
