import { app } from './jobs.js'
import { web } from './web.js'

const server = web.listen(process.env.PORT ?? 8080, '127.0.0.1', (error) => {
  if (error) throw error
  console.log(`Listening on port ${server.address().port}.`)
})

process.once('SIGTERM', () => server.close(() => app.close()))
