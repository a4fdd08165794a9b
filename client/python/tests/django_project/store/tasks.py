import asyncio
import functools

from django.tasks import task

from triagemq import Snooze


class OutOfStock(Exception):
    pass


@task
def add(a, b=0, *, job=0):
    return a + b + job


@task(queue_name="mail")
async def greet(name):
    return f"Hello, {name}"


@task
def variadic(first, /, *args, **kwargs):
    return [first, args, kwargs]


def with_factor(function):
    return functools.wraps(function)(lambda *args: function(2, *args))


@task
@with_factor
def decorated(factor, n):
    return factor * n


@task
async def hang():
    await asyncio.Event().wait()


@task
def snooze():
    raise Snooze(1)


@task(takes_context=True)
def flaky(context, succeed_at):
    if context.attempt < succeed_at:
        raise OutOfStock("no\nstock")
    return [context.attempt, context.task_result.id, context.task_result.task.queue_name]


@task(takes_context=True)
def own_status(context):
    return own_status.get_result(context.task_result.id).status


@task
def unencodable():
    return object()


def undeclared():
    raise AssertionError("this function is not a task")
