// This program shows how amqplib reports a result or an error. It runs two jobs, and exits.
import amqp from 'amqplib'

async function confirmRefund (address) {
  if (!address.includes('@')) throw new Error(`invalid address: ${address}`)
  return `sent to ${address}`
}

async function handle (channel, message) {
  const tag = String(message.fields.deliveryTag)
  const report = (text) => channel.publish('triagemq.report', tag, Buffer.from(String(text)))
  try {
    report(await confirmRefund(message.content.toString()))
    channel.ack(message)
  } catch (error) {
    report(error)
    channel.reject(message, false)
  }
}

const connection = await amqp.connect(process.env.AMQP_URL.split(',')[0])
const channel = await connection.createChannel()
await channel.assertQueue('refunds', { durable: true })
await channel.prefetch(1)

let jobsLeft = 2
await channel.consume('refunds', async (message) => {
  await handle(channel, message)
  jobsLeft--
  if (jobsLeft === 0) {
    await channel.close()
    await connection.close()
  }
})
