"""Lets one piece of code serve both blocking and async callers.

A plan is a generator that yields each future for which it must wait, and reads the future when it
is resumed. If the caller is interrupted, the future is canceled and the plan gets the exception.
"""

import asyncio
from collections.abc import Generator
from concurrent.futures import Future
from typing import Any, TypeAlias, TypeVar, cast

T = TypeVar("T")
Plan: TypeAlias = Generator[Future[Any], None, T]


def result_of(future: Future[T]) -> Plan[T]:
    yield future
    return future.result()


def run(plan: Plan[T]) -> T:
    try:
        while True:
            future = next(plan)
            try:
                future.exception()
            except BaseException as interruption:
                future.cancel()
                plan.throw(interruption)
                raise
    except StopIteration as end:
        return cast(T, end.value)


async def arun(plan: Plan[T]) -> T:
    try:
        while True:
            future = next(plan)
            try:
                if not future.done():
                    await asyncio.wrap_future(future)
            except Exception:
                pass  # The plan reads the error from the future.
            except BaseException as interruption:
                future.cancel()
                plan.throw(interruption)
                raise
    except StopIteration as end:
        return cast(T, end.value)
