import { App, defineJob } from 'triagemq'

export const app = new App()

const options = { queue: 'app', attempts: 4, backoff: { min: 500, max: 60_000 } }
export const mail = defineJob('mail', options)
export const exportPages = defineJob('export', options)
export const importRow = defineJob('row', options)
export const summary = defineJob('summary', options)
export const quote = defineJob('quote', options)

export const signUp = (id, to) => app.enqueue(mail, { to }, { id })
export const remind = (id, to, runIn) => app.enqueue(mail, { to }, { id, runIn })
export const startExport = (id, pages) => app.enqueue(exportPages, { pages }, { id })
export function importRows(id, rows) {
  const members = rows.map((row) => importRow.prepare({ row }))
  return app.enqueueBatch(members, summary.prepare({}, { id }))
}
export const getQuote = async (n) => (await app.enqueue(quote, { n })).result({ timeout: 30_000 })

// A job is found by its queue and ID, and all these jobs share a queue.
export const cancel = (id) => app.ref(mail, id).cancel()
export const status = (id) => app.ref(mail, id).status()
export const close = () => app.close()
