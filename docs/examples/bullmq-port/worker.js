import { app } from './handlers.js'

await app.run({ concurrency: 8 })
