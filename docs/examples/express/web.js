import express from 'express'
import { Refused, TriageMQError } from 'triagemq'
import { app, sendInvoice } from './jobs.js'

export const web = express()

web.param('order', (_request, response, next, order) => {
  if (/^\d{1,9}$/.test(order)) next()
  else response.status(400).json({ error: 'The order must be a number.' })
})

web.post('/orders/:order/invoice', async (request, response) => {
  const order = Number(request.params.order)
  // With this key, a client can repeat the request after any error. The key is also the job's ID.
  const job = await app.enqueue(sendInvoice, { order }, { idempotencyKey: `invoice-${order}` })
  response.status(202).json({ id: job.id })
})

web.get('/orders/:order/invoice', async (request, response) => {
  const job = app.ref(sendInvoice, `invoice-${Number(request.params.order)}`)
  const { state, progress } = await job.status()
  response.json({ state, progress, result: state === 'succeeded' ? await job.result() : undefined })
})

web.use((error, _request, response, next) => {
  if (!(error instanceof TriageMQError)) return next(error)
  if (error instanceof Refused && ['job_not_found', 'queue_not_found'].includes(error.code)) {
    return response.status(404).json({ error: 'There is no such invoice.' })
  }
  console.error(error)
  response.status(503).json({ error: 'Please try again.' })
})
