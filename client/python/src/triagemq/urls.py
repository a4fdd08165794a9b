"""Reads the URLs of a cluster. No error repeats a URL, because it may contain a password."""

import re
import ssl
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import TypeAlias
from urllib.parse import parse_qsl, unquote, urlsplit

from .errors import ConfigurationError

Address: TypeAlias = tuple[str, int]

_PORTS = {"amqp": 5672, "amqps": 5671}
_TLS_PARAMETERS = {"cacertfile", "certfile", "keyfile", "verify", "server_name_indication"}
_PARAMETERS = _TLS_PARAMETERS | {"auth_mechanism", "heartbeat", "connection_timeout"}
_MALFORMED = (
    "it must look like amqp://USER:PASSWORD@HOST:PORT/VHOST, with special characters "
    "percent-encoded, and with a comma before the next URL"
)


@dataclass(frozen=True)
class Settings:
    addresses: list[Address]
    user: str
    password: str = field(repr=False)
    virtual_host: str
    tls: ssl.SSLContext | None
    server_name: str | None
    external: bool
    """The client certificate is the login."""
    heartbeat: int | None
    connect_timeout: float


def parse(urls: str | Sequence[str], tls: ssl.SSLContext | None = None) -> Settings:
    """Parses URLs. The login, virtual host and parameters of any of them apply to all."""
    try:
        return _parse(urls if isinstance(urls, str) else ",".join(urls), tls)
    except (ValueError, OSError) as error:
        message = f"the broker's URL is invalid: {error}"
    raise ConfigurationError(message)


def _parse(urls: str, tls: ssl.SSLContext | None) -> Settings:
    addresses: list[Address] = []
    shared: dict[str, str] = {}
    for url in re.split(r"\s*,\s*(?=amqps?://)", urls.strip(" \t\n,")):
        address, parts = _split(url)
        addresses.append(address)
        for name, value in parts:
            if shared.setdefault(name, value) != value:
                raise ValueError(f"there are different values for the {name}")
    external = _choice(shared, "auth_mechanism", "plain", "external") == "external"
    if shared["scheme"] == "amqps":
        tls = _tls_context(shared, tls, external)
    elif tls or external or shared.keys() & _TLS_PARAMETERS:
        raise ValueError("the settings for TLS need amqps://")
    return Settings(
        addresses=addresses,
        user=shared.get("user", "guest"),
        password=shared.get("password", "" if "user" in shared else "guest"),
        virtual_host=shared.get("virtual host", "/"),
        tls=tls,
        server_name=shared.get("server_name_indication"),
        external=external,
        heartbeat=_number(shared, "heartbeat", 65_535),
        connect_timeout=(_number(shared, "connection_timeout", 3_600_000) or 10_000) / 1000,
    )


def _split(url: str) -> tuple[Address, list[tuple[str, str]]]:
    try:
        parts = urlsplit(url)
        port = _PORTS[parts.scheme] if parts.port is None else parts.port
        host = parts.hostname or ""
        host.encode("idna")
    except (ValueError, KeyError):
        raise ValueError(_MALFORMED) from None
    # An @ after the host means that a password has an unencoded / or ?.
    has_stray_part = "#" in url or "@" in parts.path + parts.query or "://" in parts.path
    is_valid = parts.scheme in _PORTS and port and re.fullmatch(r"[\w.:%-]+", host)
    if has_stray_part or not is_valid or len(unquote(parts.path).encode()) > 256:
        raise ValueError(_MALFORMED)
    values = parse_qsl(parts.query, keep_blank_values=True)
    for name, value in values:
        if name not in _PARAMETERS:
            known = ", ".join(sorted(_PARAMETERS))
            raise ValueError(f"unknown parameter {name!r}; the parameters are {known}")
        if not value:
            raise ValueError(f"the parameter {name} has no value")
    values.append(("scheme", parts.scheme))
    optional = {"user": parts.username, "password": parts.password}
    optional["virtual host"] = parts.path[1:] or None
    values += [(name, unquote(value)) for name, value in optional.items() if value is not None]
    return (host, port), values


def _tls_context(
    shared: dict[str, str], given: ssl.SSLContext | None, external: bool
) -> ssl.SSLContext:
    if given:
        for name in shared.keys() & _TLS_PARAMETERS - {"server_name_indication"}:
            raise ValueError(f"the parameter {name} has no effect together with ssl_context")
        return given
    try:
        context = ssl.create_default_context(cafile=shared.get("cacertfile"))
    except OSError as error:
        raise ValueError(f"cacertfile must name a valid PEM file: {error}") from error
    if _choice(shared, "verify", "verify_peer", "verify_none") == "verify_none":
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    if "certfile" in shared:
        _load_certificate(context, shared["certfile"], shared.get("keyfile"))
    elif external or "keyfile" in shared:
        raise ValueError("keyfile and auth_mechanism=external need certfile")
    return context


def _load_certificate(context: ssl.SSLContext, certfile: str, keyfile: str | None) -> None:
    try:
        # The empty password keeps OpenSSL from prompting if the key is encrypted.
        context.load_cert_chain(certfile, keyfile, password="")
    except OSError as error:
        rule = "certfile and keyfile must name a certificate and its unencrypted key in PEM files"
        raise ValueError(f"{rule}: {error}") from error


def _choice(shared: dict[str, str], name: str, default: str, other: str) -> str:
    value = shared.get(name, default).lower()
    if value not in (default, other):
        raise ValueError(f"the parameter {name} must be {default} or {other}")
    return value


def _number(shared: dict[str, str], name: str, highest: int) -> int | None:
    if name not in shared:
        return None
    if not shared[name].isdecimal() or not 1 <= int(shared[name]) <= highest:
        raise ValueError(f"the parameter {name} must be a number from 1 to {highest}")
    return int(shared[name])
