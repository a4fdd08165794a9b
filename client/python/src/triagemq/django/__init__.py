"""A back end for Django's Tasks API, and the management command `triagemq_worker`."""

from .backend import Backend, get_app

__all__ = ["Backend", "get_app"]
