from django.core import mail
from django.test import Client

from triagemq.django import get_app
from triagemq.testing import Recorder, run_worker


def test_a_new_user_gets_one_email():
    """This test needs no server."""
    mail.outbox.clear()
    with Recorder(get_app()) as recorder:
        assert Client().post("/sign-up", {"email": "ada@example.org"}).status_code == 201
        assert Client().post("/sign-up", {"email": "ada@example.org"}).status_code == 409
        assert [job.type for job in recorder.enqueued] == ["tasks.welcome"]
        recorder.drain()
    assert [message.to for message in mail.outbox] == [["ada@example.org"]]


def test_the_status_shows_success(triagemq_url):
    """This test starts a real node and a worker."""
    with run_worker(get_app(), triagemq_url):
        task_id = Client().post("/sign-up", {"email": "bob@example.org"}).json()["task"]
        assert get_app().ref("welcome", task_id).result(timeout=30) == "bob@example.org"
        assert Client().get(f"/tasks/{task_id}").json() == {"status": "SUCCESSFUL"}
        assert Client().get("/tasks/unknown").status_code == 404
