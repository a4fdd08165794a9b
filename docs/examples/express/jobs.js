import { App, defineJob } from 'triagemq'

export const app = new App({ enqueueTimeout: 10_000 })

export const sendInvoice = defineJob('invoice.send', { queue: 'shop-invoices', attempts: 10 })

app.handle(sendInvoice, async ({ order }, job) => {
  job.progress('rendering')
  console.log(`Sending the invoice for order ${order}.`)
  return { file: `invoice-${order}.pdf` }
})
