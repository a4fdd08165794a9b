// Enqueues the job of shop.mjs, and prints its result.
import { add, app } from './shop.mjs'

const ref = await app.enqueue(add, { a: 20, b: 22 })
console.log(await ref.result({ timeout: 90_000 }))
await app.close()
