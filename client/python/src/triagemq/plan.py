"""Lets one piece of code serve both blocking and async callers.

A plan is a generator that yields each future for which it must wait, and reads the future when it
is resumed. If the caller is interrupted, the future is canceled and the plan gets the exception.
A plan can also yield a Call, which runs in the caller's thread or task. The plan gets its error.
"""

import asyncio
from collections.abc import Awaitable, Callable, Generator
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, TypeAlias, TypeVar, cast


@dataclass(frozen=True, slots=True)
class Call:
    """One action, in a blocking and an async form."""

    run: Callable[[], object]
    arun: Callable[[], Awaitable[object]]


T = TypeVar("T")
Plan: TypeAlias = Generator[Future[Any] | Call, None, T]


def result_of(future: Future[T]) -> Plan[T]:
    yield future
    return future.result()


def run(plan: Plan[T]) -> T:
    try:
        while True:
            step = next(plan)
            try:
                if isinstance(step, Call):
                    step.run()
                else:
                    step.exception()
            except BaseException as interruption:
                if isinstance(step, Future):
                    step.cancel()
                plan.throw(interruption)
                raise
    except StopIteration as end:
        return cast(T, end.value)


async def arun(plan: Plan[T]) -> T:
    try:
        while True:
            step = next(plan)
            try:
                if isinstance(step, Call):
                    await step.arun()
                elif not step.done():
                    with suppress(Exception):  # The plan reads the error from the future.
                        await asyncio.wrap_future(step)
            except BaseException as interruption:
                if isinstance(step, Future):
                    step.cancel()
                plan.throw(interruption)
                raise
    except StopIteration as end:
        return cast(T, end.value)
