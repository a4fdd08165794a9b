"""JSON that every language reads exactly."""

import json
from typing import Any, NoReturn


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not valid JSON")


_encoder = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))
_decoder = json.JSONDecoder(parse_constant=_refuse_constant)


def encode(value: object) -> bytes:
    """Encodes a value, or raises a ValueError if a reader would get a different one."""
    try:
        _check(value)
        return _encoder.encode(value).encode()
    except RecursionError:
        raise ValueError("the value contains itself, or is nested too deeply") from None


def decode(text: bytes | str) -> Any:
    """Decodes a value, or raises a ValueError."""
    try:
        return _decoder.decode(text if isinstance(text, str) else text.decode())
    except RecursionError:
        raise ValueError("the value is nested too deeply") from None


def _check(value: object) -> None:
    if value is None or isinstance(value, str | float):
        return
    if isinstance(value, int):
        if abs(value) >= 2**53:
            raise ValueError("an integer of 2^53 or more must be sent as a string")
    elif isinstance(value, dict):
        for key, member in value.items():
            if not isinstance(key, str):
                raise ValueError(f"the keys of a dict must be strings, not {type(key).__name__}")
            _check(member)
    elif isinstance(value, list | tuple):
        for item in value:
            _check(item)
    else:
        raise ValueError(f"JSON cannot hold a value of type {type(value).__name__}")
