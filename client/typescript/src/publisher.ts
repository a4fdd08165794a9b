import type { ConfirmChannel, Message } from 'amqplib'
import { type Connection, EVENT_EXCHANGE, refusalOf, replyOf } from './connection.js'
import type { PreparedJob } from './definition.js'
import { messageOf, NotSent, Refused, TriageMQError, Unknown } from './errors.js'
import { Latch } from './latch.js'
import type { Link } from './link.js'
import type { QueueSettings } from './queue.js'
import { afterAwake } from './timer.js'

/** How far a sequence number may be ahead of the oldest unconfirmed one. */
const WINDOW = 2048
const WINDOW_CHARACTERS = 32 << 20
const NO_ROUTE = 312

/** The capability that the header of each option needs. */
const CAPABILITIES = new Map([
  ['x-run-in', 'triagemq.run_later'],
  ['x-run-at', 'triagemq.run_later'],
  ['x-job-idempotency-key', 'triagemq.job_keys'],
  ['x-job-unique-key', 'triagemq.job_keys'],
  ['x-debounce-id', 'triagemq.job_keys'],
  ['x-batch', 'triagemq.batches'],
  ['x-after-batch', 'triagemq.batches'],
])

interface Publication {
  job: PreparedJob
  /** Ends the caller's wait. It is undefined afterward. */
  finish: ((error?: Error) => void) | undefined
  /** The number is 0 before the first send, and then never changes. */
  sequence: number
  /** It was sent on a connection that ended before the confirm. */
  mayBeStored: boolean
  /** Its queue has been declared for it once. */
  declared: boolean
  returned: Message | undefined
}

/**
 * Stores each job exactly once. It numbers the jobs, and resends the unconfirmed ones in order with
 * the same numbers, so that the broker drops those that it already has.
 *
 * A publication is in either `waiting` or `sent`. One whose caller has timed out is never sent
 * again, but stays in `sent` until the broker answers, because it still occupies the window.
 */
export class Publisher {
  readonly #link: Link
  readonly #settingsOf: (queue: string) => QueueSettings
  readonly #id = crypto.randomUUID()
  readonly #changed = new Latch()
  #waiting = new Set<Publication>()
  readonly #sent = new Map<number, Publication>()
  /** These members of `sent` have come back because their queue is missing. */
  readonly #unroutable = new Set<Publication>()
  #sentCharacters = 0
  #lastSequence = 0
  #current: { connection: Connection; channel: ConfirmChannel } | undefined
  #running = false
  #lastError: unknown

  constructor(link: Link, settingsOf: (queue: string) => QueueSettings) {
    this.#link = link
    this.#settingsOf = settingsOf
  }

  publish(job: PreparedJob, timeout: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const cancelTimer = afterAwake(timeout, () => this.#timeOut(publication))
      const finish = (error?: Error) => {
        publication.finish = undefined
        cancelTimer()
        if (error) reject(error)
        else resolve()
      }
      const state = { sequence: 0, mayBeStored: false, declared: false, returned: undefined }
      const publication: Publication = { job, finish, ...state }
      this.#waiting.add(publication)
      if (this.#running) this.#changed.wake()
      else void this.#run()
    })
  }

  async #run(): Promise<void> {
    this.#running = true
    while (this.#waiting.size + this.#sent.size > 0) {
      try {
        if (!this.#current) await this.#open()
        else if (this.#unroutable.size > 0 && this.#unroutable.size === this.#sent.size) {
          await this.#declareQueues(this.#current.connection)
        } else {
          this.#sendWaiting(this.#current.connection, this.#current.channel)
          await this.#changed.wait()
        }
      } catch (error) {
        this.#lastError = error
        if (error instanceof TriageMQError) for (const one of this.#waiting) this.#fail(one, error)
      }
    }
    this.#running = false
  }

  async #open(): Promise<void> {
    const connection = await this.#link.get()
    const channel = await connection.model.createConfirmChannel()
    if (connection.ended) throw connection.ended
    const onUnblocked = () => this.#changed.wake()
    let failure: Error | undefined
    connection.model.on('unblocked', onUnblocked)
    channel.on('error', (error) => (failure = refusalOf(error)))
    channel.on('return', (message) => this.#onReturn(message))
    // This must run before amqplib's listener, which reports the unconfirmed messages as failed.
    channel.prependListener('close', () => {
      connection.model.off('unblocked', onUnblocked)
      this.#onClose(failure)
    })
    this.#current = { connection, channel }
    this.#lastError = undefined
  }

  #sendWaiting(connection: Connection, channel: ConfirmChannel): void {
    // Later jobs wait for those whose queue is missing, so that the order is kept.
    if (connection.blocked !== undefined || this.#unroutable.size > 0) return
    let oldest: number | undefined = this.#sent.keys().next().value
    for (const publication of this.#waiting) {
      const sequence = publication.sequence || this.#lastSequence + 1
      oldest ??= sequence
      if (sequence - oldest >= WINDOW || this.#sentCharacters >= WINDOW_CHARACTERS) return
      publication.sequence = sequence
      this.#lastSequence = Math.max(this.#lastSequence, sequence)
      try {
        checkCapabilities(publication.job, connection)
        this.#send(publication, channel)
      } catch (error) {
        const message = `Cannot send ${publication.job.name}: ${messageOf(error)}`
        const code = error instanceof NotSent ? error.code : 'invalid'
        this.#fail(publication, new NotSent(message, { code }))
      }
    }
  }

  #send(publication: Publication, channel: ConfirmChannel): void {
    const { job, sequence } = publication
    const isEvent = job.queue === undefined
    const options = {
      mandatory: !isEvent,
      persistent: true,
      contentType: 'application/json',
      type: job.name,
      messageId: job.id,
      priority: job.priority || undefined,
      expiration: job.expiry,
      headers: { ...job.headers, 'x-producer-id': this.#id, 'x-producer-seq': sequence },
    }
    const exchange = isEvent ? EVENT_EXCHANGE : ''
    channel.publish(exchange, job.queue ?? job.name, Buffer.from(job.body), options, (error) => {
      if (this.#current?.channel === channel) this.#onConfirm(publication, !error)
    })
    publication.returned = undefined
    this.#waiting.delete(publication)
    this.#sent.set(sequence, publication)
    this.#sentCharacters += job.body.length
  }

  #onReturn(message: Message): void {
    const publication = this.#sent.get(Number(message.properties.headers?.['x-producer-seq']))
    if (publication) publication.returned = message
  }

  #onConfirm(publication: Publication, acked: boolean): void {
    const { returned, job } = publication
    const replyCode = (returned?.fields as { replyCode?: number } | undefined)?.replyCode
    if (acked && !returned) {
      this.#remove(publication)
      publication.finish?.()
    } else if (replyCode === NO_ROUTE && !publication.declared) {
      this.#unroutable.add(publication)
    } else {
      const reason = returned ? replyOf(returned) : 'it gave no reason'
      const message = `The broker has refused ${job.name}: ${reason}`
      this.#fail(publication, new Refused(message, { code: 'nacked' }))
    }
    this.#changed.wake()
  }

  #onClose(failure: Error | undefined): void {
    this.#current = undefined
    const unanswered = [...this.#sent.values()].filter((one) => !this.#unroutable.has(one))
    // A channel error is about the oldest message, and the broker has discarded the later ones.
    if (failure instanceof Refused && unanswered[0]) this.#fail(unanswered[0], failure)
    else for (const publication of unanswered) publication.mayBeStored = true
    this.#requeueSent()
    this.#changed.wake()
  }

  async #declareQueues(connection: Connection): Promise<void> {
    const publications = [...this.#unroutable]
    try {
      for (const queue of new Set(publications.map(({ job }) => job.queue as string))) {
        const affected = publications.filter(({ job }) => job.queue === queue)
        try {
          await connection.declare(queue, this.#settingsOf(queue))
          for (const publication of affected) publication.declared = true
        } catch (error) {
          if (!(error instanceof Refused)) throw error
          const message = `Queue ${queue} does not exist and cannot be created: ${error.message}`
          const refusal = new Refused(message, { code: error.code })
          for (const publication of affected) this.#fail(publication, refusal)
        }
      }
    } finally {
      this.#requeueSent()
    }
  }

  #requeueSent(): void {
    const wanted = [...this.#sent.values()].filter((publication) => publication.finish)
    this.#waiting = new Set([...wanted, ...this.#waiting])
    this.#sent.clear()
    this.#unroutable.clear()
    this.#sentCharacters = 0
  }

  #timeOut(publication: Publication): void {
    const alarm = this.#current?.connection.blocked
    let detail = this.#lastError ? ` The last error was: ${messageOf(this.#lastError)}` : ''
    if (alarm !== undefined) detail = ` An alarm blocks publishers: ${alarm}`
    const isUnanswered = !this.#waiting.delete(publication) && !this.#unroutable.has(publication)
    const isUnknown = isUnanswered || publication.mayBeStored
    const { name, id } = publication.job
    const outcome = isUnknown ? 'was confirmed, so it may be stored' : 'was sent'
    const message = `The timeout came before ${name} ${id} ${outcome}.${detail}`
    publication.finish?.(new (isUnknown ? Unknown : NotSent)(message, { code: 'timeout' }))
    this.#changed.wake()
  }

  #fail(publication: Publication, error: TriageMQError): void {
    this.#remove(publication)
    if (publication.mayBeStored) {
      const message = `The job may have been stored before a failover. ${error.message}`
      publication.finish?.(new Unknown(message, { cause: error, code: error.code }))
    } else {
      publication.finish?.(error)
    }
  }

  #remove(publication: Publication): void {
    this.#waiting.delete(publication)
    this.#unroutable.delete(publication)
    if (this.#sent.delete(publication.sequence)) this.#sentCharacters -= publication.job.body.length
  }
}

/** Throws NotSent if an option of the job would have no effect on this connection. */
function checkCapabilities(job: PreparedJob, connection: Connection): void {
  for (const header in job.headers) {
    const capability = CAPABILITIES.get(header)
    if (!capability) continue
    connection.require(capability)
    if (connection.jobHeaders) continue
    const message = `The virtual host has turned off the job headers, and would ignore ${header}.`
    throw new NotSent(message, { code: 'capability' })
  }
}
