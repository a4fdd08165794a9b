// The test checks this file once as an ES module and once as CommonJS.
import { App, defineJob } from 'triagemq'

export * as fetch from 'triagemq/fetch'
export * as health from 'triagemq/health'
export * as otel from 'triagemq/otel'
export * as testing from 'triagemq/testing'

const add = defineJob<{ a: number; b: number }, number>('add')
const app = new App()

export async function sum(): Promise<number> {
  // @ts-expect-error An argument is missing.
  await app.enqueue(add, { a: 20 })
  const ref = await app.enqueue(add, { a: 20, b: 22 })
  return await ref.result()
}
