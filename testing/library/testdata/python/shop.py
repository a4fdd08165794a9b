"""Defines a job for the worker command. As a program, it enqueues the job and prints its result."""

import os

import triagemq

app = triagemq.App()


@app.job("add", queue=os.environ["QUEUE"])
def add(*, a: int, b: int) -> int:
    return a + b


if __name__ == "__main__":
    print(add.enqueue(a=20, b=22).result(timeout=90))
