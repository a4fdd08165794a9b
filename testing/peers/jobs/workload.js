// This module is the part that all Node.js contenders share. ../jobs_trial.go describes the
// settings and the commands, and ../jobs_ledger.go describes the ledger.
import { readFileSync, writeFileSync } from 'node:fs'

export const settings = JSON.parse(process.env.JOB_BENCHMARK)

const BULK_SIZE = 1000
const TURN_SIZE = 50

// The ledger is filled at the start, so that its pages do not look like a growing worker.
const ledger = new Float64Array(settings.jobs).fill(0)
let jobsRun = 0

/** The whole handler of a job. */
export function record(args) {
  const isFirstRun = ledger[args.n] === 0
  ledger[args.n] = isFirstRun ? (performance.timeOrigin + performance.now()) / 1000 : -1
  if (isFirstRun) jobsRun++
  if (jobsRun === settings.jobs) writeFileSync(settings.ledger, ledger, { flag: 'r+' })
}

/**
 * Enqueues all jobs, and prints the times of the single enqueues. If there is an enqueueBare, it
 * takes turns with enqueueOne. Both return the job's ID.
 */
export async function fill({ versions, enqueueMany, enqueueOne, enqueueBare }) {
  const argumentsOf = (n) => ({ n, ...settings.arguments })
  const firstSingle = settings.jobs - settings.singles
  for (let first = 0; first < firstSingle; first += BULK_SIZE) {
    const length = Math.min(BULK_SIZE, firstSingle - first)
    await enqueueMany(Array.from({ length }, (_, i) => argumentsOf(first + i)))
  }
  const filled = { versions, enqueue_millis: [], bare_millis: [] }
  for (let single = 0; single < settings.singles; single++) {
    const isBare = enqueueBare && Math.floor(single / TURN_SIZE) % 2 === 1
    const enqueue = isBare ? enqueueBare : enqueueOne
    const args = argumentsOf(firstSingle + single)
    const began = performance.now()
    filled.last_id = await enqueue(args)
    filled[isBare ? 'bare_millis' : 'enqueue_millis'].push(performance.now() - began)
  }
  console.log(JSON.stringify(filled))
}

export function versionOf(name) {
  const manifest = new URL(`node_modules/${name}/package.json`, import.meta.url)
  return JSON.parse(readFileSync(manifest, 'utf8')).version
}

export const isWorker = process.argv[2] === 'work'
