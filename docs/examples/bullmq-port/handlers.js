import { app, exportPages, importRow, mail, quote, summary } from './jobs.js'
import * as work from './work.js'

app.handle(mail, ({ to }) => work.sendMail(to))
app.handle(importRow, ({ row }) => work.importRow(row))
app.handle(quote, ({ n }) => work.quote(n))
app.handle(summary, (_, { batch }) => work.summarize(batch.succeeded, batch.failed))
app.handle(exportPages, async ({ pages }, job) => {
  for (let page = 1; page <= pages; page++) {
    job.progress(`page ${page}`) // This throws if the job has been canceled.
    await work.exportPage(job.id, page)
  }
})

export { app }
