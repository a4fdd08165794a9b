"""A WSGI application that enqueues a job for each request, and answers with its PID and the ID."""

import os

import triagemq

app = triagemq.App()
echo = app.remote("echo", queue=os.environ["QUEUE"])

# With --preload, this connects in gunicorn's master, and every fork inherits the connection.
app.remote("echo", queue=os.environ["QUEUE"] + ".master").enqueue(value=0)


def application(environ, start_response):
    ref = echo.enqueue(value=int(environ["PATH_INFO"].removeprefix("/")))
    start_response("200 OK", [("Content-Type", "text/plain")])
    return [f"{os.getpid()} {ref.id}".encode()]
