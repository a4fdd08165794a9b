"""Finding a node and logging in to it."""

import asyncio
import base64
import json
import logging
import os
import platform
import random
import ssl
import time
from collections.abc import Callable, Sequence
from functools import cached_property
from typing import Any

from pika import frame, spec

from . import urls
from .amqp import Closed, Connection
from .errors import ConfigurationError, Refused
from .urls import Address, Settings

log = logging.getLogger("triagemq")

_DIAL_STAGGER_SECONDS = 0.25
_LOGIN_REFUSALS = (403, 530)
_CAPABILITIES = (
    *("authentication_failure_close", "basic.nack", "connection.blocked", "publisher_confirms"),
    *("consumer_cancel_notify", "triagemq.known_hosts", "triagemq.job_headers"),
    "triagemq.nack_reason",
)


class Cluster:
    """What an App knows about its nodes.

    The loops of several threads use it. It has no lock, which a fork could leave locked, so each
    field is only ever replaced as a whole.
    """

    def __init__(
        self,
        url: str | Sequence[str] | None = None,
        token: str | Callable[[], str] | None = None,
        ssl_context: ssl.SSLContext | None = None,
    ) -> None:
        if token is not None and not callable(token) and not (token and isinstance(token, str)):
            raise ConfigurationError("token must be a string or a function that returns one")
        self._token = token
        self._ssl_context = ssl_context
        self._has_logged_in = False
        self._cluster_id = ""
        self._learned: list[Address] = []
        self._superseded: list[str] = []
        self._failed_at: dict[Address, float] = {}
        if url is not None:
            self.settings = urls.parse(url, ssl_context)

    @cached_property
    def settings(self) -> Settings:
        return urls.parse(os.environ.get("TRIAGEMQ_AMQP", "amqp://localhost"), self._ssl_context)

    async def dial(self, heartbeat: int) -> Connection:
        """Tries each address once. It raises Closed if another round may help, or else Refused."""
        addresses = list({*self.settings.addresses, *self._learned})
        random.shuffle(addresses)
        addresses.sort(key=lambda address: self._failed_at.get(address, 0))
        secret = await self._secret()
        dials: dict[asyncio.Task[Connection], Address] = {}
        errors: list[str] = []
        try:
            while addresses or dials:
                if addresses:
                    address = addresses.pop(0)
                    dials[asyncio.create_task(self._open(address, secret, heartbeat))] = address
                stagger = _DIAL_STAGGER_SECONDS if addresses else None
                done, _ = await asyncio.wait(dials, timeout=stagger, return_when="FIRST_COMPLETED")
                for dial in done:
                    host, port = dials.pop(dial)
                    try:
                        return dial.result()
                    except Closed as error:
                        errors.append(f"{host}:{port}: {error}")
                        if error.code in _LOGIN_REFUSALS and not self._has_logged_in:
                            raise Refused(f"cannot log in to {errors[-1]}") from None
            raise Closed("cannot connect to " + "; ".join(errors))
        finally:
            for dial in dials:
                if not dial.cancel() and not dial.exception():
                    dial.result().abort(Closed("another node has answered first"))

    async def _open(self, address: Address, secret: str, heartbeat: int) -> Connection:
        settings, connection = self.settings, Connection()
        heartbeat = settings.heartbeat or heartbeat
        name = settings.server_name if settings.tls else None
        try:
            async with asyncio.timeout(settings.connect_timeout):
                await connection.loop.create_connection(
                    lambda: connection, *address, ssl=settings.tls, server_hostname=name
                )
                await self._log_in(connection, address, secret, heartbeat)
                await connection.watch(heartbeat)
        except BaseException as error:
            connection.abort(Closed("the login has failed"))
            self._note_failure(address)
            if isinstance(error, Closed) or not isinstance(error, Exception):
                raise
            is_untrusted = isinstance(error, ssl.SSLCertVerificationError)
            raise Closed(str(error) or "no answer", 403 if is_untrusted else 0) from None
        self._has_logged_in = True
        self._failed_at = {a: when for a, when in self._failed_at.items() if a != address}
        renewal = asyncio.create_task(self._renew_token(connection, secret))

        def closed(error: Closed) -> None:
            renewal.cancel()
            self._note_failure(address)

        connection.control.on_close = closed
        connection.on_tick = lambda: self._leave_if_superseded(connection)
        return connection

    def _note_failure(self, address: Address) -> None:
        known = {*self.settings.addresses, *self._learned}
        kept = {a: when for a, when in self._failed_at.items() if a in known}
        self._failed_at = kept | {address: time.monotonic()}

    async def _log_in(
        self, connection: Connection, address: Address, secret: str, heartbeat: int
    ) -> None:
        settings, control = self.settings, connection.control
        connection.write(frame.ProtocolHeader().marshal())
        connection.server = (await control.call()).server_properties
        self._check_identity(connection, address)
        properties = {
            "product": "TriageMQ for Python",
            "platform": f"Python {platform.python_version()}",
            "capabilities": dict.fromkeys(_CAPABILITIES, True),
        }
        login = ("EXTERNAL", "") if settings.external else ("PLAIN", f"\0{settings.user}\0{secret}")
        tune = await control.call(spec.Connection.StartOk(properties, *login))
        connection.frame_max = min(tune.frame_max or spec.FRAME_MAX_SIZE, spec.FRAME_MAX_SIZE)
        connection.channel_max = tune.channel_max or connection.channel_max
        control.send(spec.Connection.TuneOk(tune.channel_max, connection.frame_max, heartbeat))
        opened = await control.call(spec.Connection.Open(settings.virtual_host))
        if not connection.has("triagemq.producer_sequences"):
            raise Closed("the server is not TriageMQ, or is too old for this library", 530)
        entries = opened.known_hosts.split(",")
        connection.has_job_headers = "job-headers=false" not in entries
        nodes = [entry.rpartition(":") for entry in entries]
        self._learned = [(host.strip("[]"), int(port)) for host, _, port in nodes if port.isdigit()]
        self._cluster_id = connection.server.get("cluster_id", "")

    def _check_identity(self, connection: Connection, address: Address) -> None:
        replaced = connection.server.get("supersedes", [])
        self._superseded = list(dict.fromkeys([*self._superseded, *replaced]))[-64:]
        self._leave_if_superseded(connection)
        if connection.error:
            raise connection.error
        # From behind a port mapping, a node's own address can lead to an unrelated cluster.
        is_same = self._cluster_id in (connection.server.get("cluster_id", ""), *replaced)
        if not is_same and address not in self.settings.addresses:
            raise Closed("the node belongs to another cluster")

    def _leave_if_superseded(self, connection: Connection) -> None:
        if connection.server.get("cluster_id") in self._superseded:
            connection.abort(Closed("the node's cluster has been replaced by a promoted site"))

    async def _secret(self) -> str:
        if not callable(self._token):
            return self._token or self.settings.password
        try:
            async with asyncio.timeout(self.settings.connect_timeout):
                token: Any = await asyncio.get_running_loop().run_in_executor(None, self._token)
        except Exception as error:
            raise Closed(f"the token function has failed: {error!r}") from None
        if not isinstance(token, str) or not token.strip():
            raise Closed("the token function has not returned a token")
        return token.strip()

    async def _renew_token(self, connection: Connection, token: str) -> None:
        while callable(self._token):
            await asyncio.sleep(_renewal_delay(token))
            try:
                previous, token = token, await self._secret()
                if token != previous:
                    await connection.control.call(spec.Connection.UpdateSecret(token, "renewed"))
            except Closed as error:
                log.warning("Cannot renew the token: %s", error)


def _renewal_delay(token: str) -> float:
    """Returns half of a JWT's remaining lifetime, so that failed renewals are repeated in time."""
    try:
        claims = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))
        remaining = float(claims["exp"]) - time.time()
    except (ValueError, LookupError, TypeError):
        return 60
    return max(remaining / 2, 1) if remaining > 0 else 5
