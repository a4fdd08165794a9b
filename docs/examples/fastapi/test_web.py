from fastapi.testclient import TestClient
from jobs import app, build_export
from web import api

from triagemq.testing import Recorder, connect, run_worker

client = TestClient(api)


def test_a_request_enqueues_an_export():
    """This test needs no server. The others use a real node."""
    with Recorder(app) as recorder:
        export_id = client.post("/exports?pages=2").json()["id"]
        assert [job.args for job in recorder.enqueued] == [{"pages": 2}]
        recorder.drain()
        assert client.get(f"/exports/{export_id}").json()["file"] == f"export-{export_id}.pdf"


def test_a_repeated_request_gets_the_same_export(triagemq_url):
    with run_worker(app, triagemq_url):
        for _ in range(2):
            response = client.post("/exports?pages=1", headers={"Idempotency-Key": "march"})
            assert response.json() == {"id": "march"}
        assert build_export.ref("march").result(timeout=30) == "export-march.pdf"


def test_a_waiting_export_can_be_canceled(triagemq_url):
    with connect(app, triagemq_url):
        path = f"/exports/{client.post('/exports?pages=1').json()['id']}"
        assert client.delete(path).status_code == 204
        assert client.get(path).json()["state"] == "canceled"
        assert client.delete(path).status_code == 404
