// A server that enqueues a job for each request, and answers with its PID and the job's ID.
import { createServer } from 'node:http'
import process from 'node:process'
import { App, defineJob } from 'triagemq'

const echo = defineJob('echo', { queue: process.env.QUEUE })
const app = new App()

createServer(async (request, response) => {
  try {
    const ref = await app.enqueue(echo, { value: Number(request.url.slice(1)) })
    response.end(`${process.pid} ${ref.id}`)
  } catch (error) {
    response.writeHead(500).end(error.stack)
  }
}).listen(Number(process.argv[2]), '127.0.0.1')
