from typing import Annotated

from fastapi import FastAPI, Header, Path, Query, Request
from fastapi.responses import JSONResponse
from jobs import build_export

import triagemq

api = FastAPI()

ID_PATTERN = r"^[A-Za-z0-9-]{1,100}$"
ExportID = Annotated[str, Path(pattern=ID_PATTERN)]


@api.post("/exports", status_code=202)
async def start_export(
    pages: Annotated[int, Query(ge=1, le=10_000)],
    idempotency_key: Annotated[str | None, Header(pattern=ID_PATTERN)] = None,
) -> dict[str, str]:
    # A caller that repeats its request with the same key gets the same job.
    ref = await build_export.using(idempotency_key=idempotency_key).aenqueue(pages=pages)
    return {"id": ref.id}


@api.get("/exports/{export_id}")
async def read_export(export_id: ExportID) -> dict[str, str]:
    ref = build_export.ref(export_id)
    status = await ref.astatus()
    if status.state == "succeeded":
        return {"state": status.state, "file": await ref.aresult()}
    return {"state": status.state, "progress": status.progress}


@api.delete("/exports/{export_id}", status_code=204)
async def cancel_export(export_id: ExportID) -> None:
    await build_export.ref(export_id).acancel()


@api.exception_handler(triagemq.JobNotFound)
async def not_found(request: Request, error: Exception) -> JSONResponse:
    return JSONResponse({"detail": "There is no such export."}, 404)


@api.exception_handler(triagemq.NotSent)
@api.exception_handler(triagemq.Unknown)
async def unavailable(request: Request, error: Exception) -> JSONResponse:
    return JSONResponse({"detail": "Repeat the request with the same Idempotency-Key."}, 503)
