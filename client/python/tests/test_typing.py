"""A type checker must see a job's arguments and its result."""

import subprocess
import sys
from pathlib import Path

# With --strict, mypy also reports each ignore comment that has no error.
PROGRAM = """
from typing import Any, assert_type
from triagemq import App, Job

app = App()

@app.job("a")
async def with_job(job: Job, *, order: int) -> str: return ""

@app.job("b", attempts=3)
def plain(order: int) -> list[int]: return []

@app.job("c")
def loose(value: Any) -> None: ...

assert_type(with_job.using(run_in=60).enqueue(order=1).result(), str)
assert_type(plain.enqueue(1).result(), list[int])
loose.enqueue(value=1)
with_job.enqueue(order="1")  # type: ignore[arg-type]
with_job.enqueue()  # type: ignore[call-arg]
plain.prepare(order=1, other=2)  # type: ignore[call-arg]
plain.using(delay=60)  # type: ignore[call-arg]
app.queue("q", rate=10)  # type: ignore[arg-type]
"""


def test_mypy_checks_the_arguments_of_an_enqueue(tmp_path):
    (tmp_path / "shop.py").write_text(PROGRAM)
    command = [sys.executable, "-m", "mypy", tmp_path / "shop.py"]
    root = Path(__file__).parents[1]
    process = subprocess.run(command, cwd=root, capture_output=True, text=True)
    assert process.returncode == 0, process.stdout + process.stderr
