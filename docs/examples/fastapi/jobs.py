import asyncio

import triagemq

app = triagemq.App()  # The variable TRIAGEMQ_AMQP has the cluster's URL.


@app.job("export.build", queue="exports", attempts=5, timeout=600)
async def build_export(job: triagemq.Job, *, pages: int) -> str:
    for page in range(1, pages + 1):
        job.progress(f"page {page} of {pages}")
        await asyncio.sleep(0.05)  # This stands for the real work.
    return f"export-{job.id}.pdf"
