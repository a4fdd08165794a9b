import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startNode } from 'triagemq/testing'
import { app } from './handlers.js'
import { signUp } from './jobs.js'

test('a flaky mail is retried', async (t) => {
  const node = await startNode({ app })
  t.after(() => node.stop())
  await node.startWorker()
  const job = await signUp('t1', 'flaky@example.org')
  assert.deepEqual(await job.result(), { sent: 'flaky@example.org' })
})
