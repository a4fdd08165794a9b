// A worker has two threads. The application's thread runs the handlers (worker.ts). A private
// thread owns the connection (consumer.ts), so that a handler that blocks its event loop stops
// neither heartbeats nor progress reports. This file defines what they send to each other.
import type { MessagePort } from 'node:worker_threads'
import type { Backoff } from './backoff.js'
import type { LogFields, LogLevel } from './logger.js'
import type { QueuePlan } from './plan.js'
import type { ConnectionOptions } from './settings.js'

export interface ThreadData {
  port: MessagePort
  successes: SharedArrayBuffer
  /** The token is absent if it is a function, which only the application's thread can call. */
  connection: ConnectionOptions
  hasTokenFunction: boolean
  superseded: string[]
  queues: QueuePlan[]
  prefetch: number
}

/** The ticket identifies a delivery, and is unique across all connections of a worker. */
export type Assignment = [
  ticket: number,
  queue: string,
  name: string,
  id: string,
  body: string,
  attempt: number,
  headers: Record<string, unknown> | undefined,
]

/** The report about an attempt, and what happens to its job. */
export interface Settlement {
  action: 'ack' | 'requeue' | 'reject'
  report?: string
  headers?: Record<string, number | boolean>
}

/** The terms on which the connection's thread fails an attempt that ignores its timeout. */
export interface Limit {
  timeout: number
  grace: number
  lastAttempt: boolean
  backoff: Exclude<Backoff, (...args: never) => unknown> | undefined
}

/** A message to the connection's thread. Before each one, that thread reads the successes. */
export type Command =
  | { type: 'wake' }
  | { type: 'limit'; ticket: number; limit: Limit }
  | { type: 'progress'; ticket: number; text: string }
  | { type: 'checkpoint'; ticket: number; checkpoint: string; request: number }
  | { type: 'settle'; ticket: number; settlement: Settlement }
  | { type: 'token'; request: number; token?: string; error?: string }
  | { type: 'superseded'; id: string }
  | { type: 'drain' }
  | { type: 'close' }

/** A message to the application's thread. */
export type Notice =
  | { type: 'jobs'; jobs: Assignment[] }
  | { type: 'revoked'; ticket: number; canceled: boolean; reason: string }
  | { type: 'saved'; request: number; error?: string }
  | { type: 'consuming'; consuming: boolean }
  | { type: 'token'; request: number }
  | { type: 'superseded'; id: string }
  | { type: 'log'; level: LogLevel; message: string; fields: LogFields }
  | { type: 'failed'; refused: boolean; message: string; code: string | undefined }
  | { type: 'closed' }

const RING_SIZE = 4096

/**
 * Carries the tickets of the jobs that have succeeded without a result, in shared memory. That is
 * cheaper than a message for each. And unlike a batch that is still being collected, a ticket
 * arrives even if the next handler blocks the event loop. One thread adds, and the other takes.
 */
export class SuccessRing {
  /** The position of the next ticket to add, and that of the next one to take. */
  readonly #positions: Int32Array
  readonly #tickets: Float64Array

  constructor(readonly memory = new SharedArrayBuffer(8 + 8 * RING_SIZE)) {
    this.#positions = new Int32Array(memory, 0, 2)
    this.#tickets = new Float64Array(memory, 8)
  }

  /** Returns false if the ring is full. */
  add(ticket: number): boolean {
    const position = Atomics.load(this.#positions, 0)
    const next = (position + 1) % RING_SIZE
    if (next === Atomics.load(this.#positions, 1)) return false
    this.#tickets[position] = ticket
    Atomics.store(this.#positions, 0, next)
    return true
  }

  take(): number | undefined {
    const position = Atomics.load(this.#positions, 1)
    if (position === Atomics.load(this.#positions, 0)) return undefined
    const ticket = this.#tickets[position]
    Atomics.store(this.#positions, 1, (position + 1) % RING_SIZE)
    return ticket
  }
}
