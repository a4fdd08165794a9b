// Enqueues a job, runs it in the same process, and prints its result.
const process = require('node:process')
const { App, defineJob } = require('triagemq')

async function main() {
  const add = defineJob('add', { queue: process.env.QUEUE })
  const app = new App().handle(add, ({ a, b }) => a + b)
  const stopped = app.run()
  const ref = await app.enqueue(add, { a: 20, b: 22 })
  console.log(await ref.result({ timeout: 90_000 }))
  process.kill(process.pid, 'SIGTERM')
  await stopped
  await app.close()
}

main()
