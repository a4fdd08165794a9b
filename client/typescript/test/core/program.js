// This program is bundled. It runs one job, and must then exit without closing its app.
import { App, defineJob } from 'triagemq'

async function main() {
  const app = new App()
  const double = defineJob('double', { queue: process.argv[2] })
  const worker = app.handle(double, ({ n }) => 2 * n).worker()
  const finished = worker.run()
  console.log(await (await app.enqueue(double, { n: 21 })).result())
  await Promise.all([worker.stop(), finished])
}

void main()
