import { isUtf8 } from 'node:buffer'
import type { Channel, Message } from 'amqplib'
import { DEFAULT_BACKOFF, delayAfter } from './backoff.js'
import { replyOf } from './connection.js'
import type { Assignment, Limit, Notice, Settlement } from './messages.js'

const REPORT_EXCHANGE = 'triagemq.report'
const REPORT_INTERVAL = 2500
/** The broker keeps 16 KiB of a report. A slightly longer text lets it mark the report as cut. */
const REPORT_CHARACTERS_MAX = 17 << 10

interface Held {
  message: Message
  attempt: number
  reportAt: number
  /** The progress text that has not been sent yet. */
  progress: string
  /** The broker's reason for returning the last progress report. */
  refusal: string | undefined
  limit: (Limit & { overdueAt: number }) | undefined
}

/** The unsettled jobs of one channel, in the connection's thread. */
export class Deliveries {
  readonly #channel: Channel
  readonly #post: (notice: Notice) => void
  /** A job's ticket is this number plus its delivery tag. */
  readonly #base: number
  readonly #held = new Map<number, Held>()
  /** The ticket of each checkpoint that is being saved, by its request. */
  readonly #checkpoints = new Map<number, number>()
  #batch: Assignment[] = []
  lastTicket: number

  constructor(channel: Channel, lastTicket: number, post: (notice: Notice) => void) {
    this.#channel = channel
    this.#base = lastTicket
    this.lastTicket = lastTicket
    this.#post = post
    channel.on('return', (message) => this.#onReturn(message))
  }

  add(queue: string, message: Message, jobHeaders: boolean): void {
    const { type = '', messageId = '', headers } = message.properties
    const redeliveries = Number(headers?.['x-delivery-count']) || 0
    const attempt = jobHeaders ? Number(headers?.['x-job-attempt']) || 1 : redeliveries + 1
    const ticket = this.#base + message.fields.deliveryTag
    const body = isUtf8(message.content) ? message.content.toString() : ''
    const reportAt = performance.now() + REPORT_INTERVAL
    // An ack needs only the fields, so the body is not kept.
    const tag = { fields: message.fields } as Message
    const unset = { progress: '', refusal: undefined, limit: undefined }
    this.#held.set(ticket, { message: tag, attempt, reportAt, ...unset })
    this.lastTicket = ticket
    if (this.#batch.length === 0) queueMicrotask(() => this.#flush())
    this.#batch.push([ticket, queue, type, messageId, body, attempt, portable(headers)])
  }

  settle(ticket: number, { action, report, headers }: Settlement): void {
    const held = this.#held.get(ticket)
    if (!held) return
    this.#held.delete(ticket)
    if (report !== undefined) {
      const text = Buffer.from(report.slice(0, REPORT_CHARACTERS_MAX))
      this.#channel.publish(REPORT_EXCHANGE, String(ticket - this.#base), text, { headers })
    }
    if (action === 'ack') this.#channel.ack(held.message)
    else this.#channel.nack(held.message, false, action === 'requeue')
  }

  setLimit(ticket: number, limit: Limit): void {
    const held = this.#held.get(ticket)
    if (held) held.limit = { ...limit, overdueAt: performance.now() + limit.timeout + limit.grace }
  }

  setProgress(ticket: number, text: string): void {
    const held = this.#held.get(ticket)
    if (held) held.progress = text
  }

  /** Saves a checkpoint. It returns false if the job is not held. */
  saveCheckpoint(ticket: number, checkpoint: string, request: number): boolean {
    const held = this.#held.get(ticket)
    if (!held) return false
    held.refusal = undefined
    this.#reportProgress(ticket, held, checkpoint)
    // The broker returns a report without a delivery tag once it has stored the earlier ones.
    this.#checkpoints.set(request, ticket)
    this.#channel.publish(REPORT_EXCHANGE, `saved-${request}`, Buffer.alloc(0), { mandatory: true })
    return true
  }

  /** Sends the progress reports that are due. It fails the overdue jobs, and returns them. */
  tick(): number[] {
    const now = performance.now()
    const overdue: number[] = []
    for (const [ticket, held] of this.#held) {
      if (held.limit && now >= held.limit.overdueAt) {
        this.settle(ticket, overdueSettlement(held.limit, held.attempt))
        overdue.push(ticket)
      } else if (held.progress || now >= held.reportAt) {
        this.#reportProgress(ticket, held)
      }
    }
    return overdue
  }

  /** Tells the application's thread that the channel has closed, and its jobs are gone. */
  abandon(): void {
    const reason = 'The connection to the broker was lost, so the job will run again.'
    for (const ticket of this.#held.keys()) {
      this.#notify({ type: 'revoked', ticket, canceled: false, reason })
    }
    for (const request of this.#checkpoints.keys()) {
      this.#notify({ type: 'saved', request, error: reason })
    }
  }

  #notify(notice: Notice): void {
    this.#flush() // A notice must not overtake the job that it is about.
    this.#post(notice)
  }

  #flush(): void {
    if (this.#batch.length > 0) this.#post({ type: 'jobs', jobs: this.#batch })
    this.#batch = []
  }

  #reportProgress(ticket: number, held: Held, checkpoint?: string): void {
    const headers = { 'x-job-running': true, 'x-job-checkpoint': checkpoint }
    const tag = String(ticket - this.#base)
    const text = Buffer.from(held.progress)
    this.#channel.publish(REPORT_EXCHANGE, tag, text, { headers, mandatory: true })
    held.progress = ''
    held.reportAt = performance.now() + REPORT_INTERVAL
  }

  #onReturn(message: Message): void {
    const key = message.fields.routingKey
    if (key.startsWith('saved-')) {
      const request = Number(key.slice('saved-'.length))
      const held = this.#held.get(this.#checkpoints.get(request) ?? 0)
      this.#checkpoints.delete(request)
      this.#notify({ type: 'saved', request, error: held ? held.refusal : 'The job has ended.' })
      return
    }
    const ticket = this.#base + Number(key)
    const held = this.#held.get(ticket)
    if (!held) return
    const reason = replyOf(message)
    held.refusal = reason
    const canceled = reason.endsWith('the job has been canceled')
    if (canceled || reason.includes('no unacked delivery')) {
      this.#notify({ type: 'revoked', ticket, canceled, reason })
    }
  }
}

function overdueSettlement({ timeout, lastAttempt, backoff }: Limit, attempt: number): Settlement {
  const report = `TimedOut: The attempt did not stop at its timeout of ${timeout} ms.`
  if (lastAttempt) return { action: 'reject', report }
  const delay = Math.ceil(delayAfter(backoff ?? DEFAULT_BACKOFF, attempt))
  const headers = { 'x-retry-after': delay, 'x-job-retry-exact': backoff !== undefined }
  return { action: 'requeue', report, headers }
}

/** Converts byte arrays to texts, because sending one would copy the whole buffer that it is in. */
function portable(headers: Record<string, unknown> | undefined) {
  let isEmpty = true
  for (const name in headers) {
    const value = headers[name]
    if (Buffer.isBuffer(value)) headers[name] = isUtf8(value) ? `${value}` : new Uint8Array(value)
    isEmpty = false
  }
  return isEmpty ? undefined : headers
}
