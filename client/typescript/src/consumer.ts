import { setTimeout as sleep } from 'node:timers/promises'
import type { Channel } from 'amqplib'
import { delayAfter } from './backoff.js'
import { type Connection, isMissingQueue, type QueueFacts, refusalOf } from './connection.js'
import { Deliveries } from './deliveries.js'
import { messageOf, Refused, TriageMQError } from './errors.js'
import { Latch } from './latch.js'
import type { Link } from './link.js'
import type { Logger } from './logger.js'
import { type Command, type Notice, SuccessRing, type ThreadData } from './messages.js'
import { checkQueue, type QueuePlan, saveSchedules } from './plan.js'

const TICK = 500
const RETRY_PAUSE = 100
const SCHEDULE_BACKOFF = { min: 500, max: 30_000 }
const ACK = { action: 'ack' } as const

/** One channel, whose consumers share its prefetch. */
interface Intake {
  connection: Connection
  channel: Channel
  deliveries: Deliveries
  /** The consumer tag of each queue that is being consumed. */
  tags: Map<string, string>
}

/** Keeps a worker consuming from its queues. It runs in the connection's thread. */
export class Consumer {
  readonly #changed = new Latch()
  readonly #successes: SuccessRing
  /** The queues that have been checked against the app's settings. */
  readonly #checked = new Set<string>()
  /** The jobs that this thread has failed, and whose handlers are still running. */
  readonly #overdue = new Set<number>()
  #intake: Intake | undefined
  #lastTicket = 0
  #draining = false

  constructor(
    readonly data: ThreadData,
    readonly link: Link,
    readonly logger: Logger,
    readonly post: (notice: Notice) => void,
  ) {
    this.#successes = new SuccessRing(data.successes)
  }

  async run(): Promise<never> {
    setInterval(() => this.#tick(), TICK)
    for (;;) {
      try {
        if (!(await this.#takeStep())) await this.#changed.wait()
      } catch (error) {
        await this.#recover(refusalOf(error as Error))
      }
    }
  }

  handle(command: Command): void {
    this.#ackSuccesses()
    const deliveries = this.#intake?.deliveries
    if (command.type === 'limit') {
      deliveries?.setLimit(command.ticket, command.limit)
    } else if (command.type === 'progress') {
      deliveries?.setProgress(command.ticket, command.text)
    } else if (command.type === 'checkpoint') {
      const { ticket, checkpoint, request } = command
      if (deliveries?.saveCheckpoint(ticket, checkpoint, request)) return
      this.post({ type: 'saved', request, error: 'The worker no longer holds the job.' })
    } else if (command.type === 'settle') {
      this.#onHandlerEnd(command.ticket)
      deliveries?.settle(command.ticket, command.settlement)
    } else if (command.type === 'drain') {
      this.#draining = true
      this.#changed.wake()
    } else if (command.type === 'close') {
      void this.#close()
    }
  }

  /** Makes one change toward the wanted consumers. It returns false if none is needed. */
  #takeStep(): Promise<true> | false {
    const intake = this.#intake
    // A worker whose handlers may be frozen must not take further jobs.
    if (this.#draining || this.#overdue.size > 0) {
      return intake !== undefined && intake.tags.size > 0 && this.#cancelConsumers(intake)
    }
    if (!intake) return this.#open()
    const missing = this.data.queues.filter(({ name }) => !intake.tags.has(name))
    return missing.length > 0 && this.#consume(intake, missing)
  }

  async #open(): Promise<true> {
    const connection = await this.link.get()
    for (const name of ['report', 'checkpoints']) connection.require(`triagemq.${name}`)
    const channel = await connection.model.createChannel()
    let failure: Error | undefined
    channel.on('error', (error) => (failure = refusalOf(error)))
    await channel.prefetch(this.data.prefetch, this.data.queues.length > 1)
    if (connection.ended) throw connection.ended
    const deliveries = new Deliveries(channel, this.#lastTicket, this.post)
    channel.on('close', () => {
      if (!this.#intake) return // The worker is closing.
      this.#intake = undefined
      this.#lastTicket = deliveries.lastTicket
      deliveries.abandon()
      this.post({ type: 'consuming', consuming: false })
      // The connection learns why it has ended only after its channels have closed.
      queueMicrotask(() => {
        const error = messageOf(failure ?? connection.ended)
        this.logger.warn('lost the connection', { node: connection.address, error })
      })
      this.#changed.wake()
    })
    this.#intake = { connection, channel, deliveries, tags: new Map() }
    return true
  }

  async #consume({ connection, channel, deliveries, tags }: Intake, plans: QueuePlan[]) {
    // No job starts until all queues have passed their checks.
    await this.#prepare(connection, plans)
    for (const { name } of plans) {
      if (this.#draining) return true
      const consumerTag = `${name.slice(0, 60)}-${crypto.randomUUID()}`
      tags.set(name, consumerTag) // The broker's cancellation can directly follow its reply.
      const onCancel = () => {
        tags.delete(name)
        this.logger.warn('the broker has canceled the consumer', { queue: name })
        this.post({ type: 'consuming', consuming: false })
        this.#changed.wake()
      }
      await channel.consume(
        name,
        (message) => (message ? deliveries.add(name, message, connection.jobHeaders) : onCancel()),
        { consumerTag },
      )
    }
    this.logger.info('consuming', { node: connection.address, queues: [...tags.keys()] })
    this.post({ type: 'consuming', consuming: true })
    return true as const
  }

  async #prepare(connection: Connection, plans: QueuePlan[]): Promise<void> {
    const unchecked = []
    for (const plan of plans) {
      const facts = await connection.inspect(plan.name, plan.settings)
      if (this.#checked.has(plan.name)) continue
      await checkQueue(connection, plan, facts, this.logger)
      unchecked.push({ plan, facts })
    }
    for (const { name: queue, handlers } of plans) {
      for (const { name, isEvent } of handlers) if (isEvent) await connection.subscribe(queue, name)
    }
    for (const { plan, facts } of unchecked) {
      this.#checked.add(plan.name)
      await this.#saveSchedules(plan, facts, 1)
    }
  }

  /** Later tries run in the background, because a node that is short of memory needs workers. */
  async #saveSchedules(plan: QueuePlan, facts: QueueFacts, attempt: number): Promise<void> {
    if (this.#draining) return
    try {
      await saveSchedules(await this.link.get(), plan, facts, this.logger)
    } catch (error) {
      if (error instanceof TriageMQError && !isMissingQueue(error)) return this.#recover(error)
      const fields = { queue: plan.name, error: messageOf(error) }
      this.logger.warn('cannot save the schedules, and will try again', fields)
      const again = () => this.#saveSchedules(plan, facts, attempt + 1)
      setTimeout(again, delayAfter(SCHEDULE_BACKOFF, attempt))
    }
  }

  async #cancelConsumers({ channel, tags }: Intake): Promise<true> {
    this.post({ type: 'consuming', consuming: false })
    const all = [...tags.values()]
    tags.clear()
    for (const tag of all) await channel.cancel(tag)
    return true
  }

  async #recover(error: Error): Promise<void> {
    if (this.#draining) return
    // A queue that was deleted a moment ago is created again by the next step.
    if (error instanceof TriageMQError && !isMissingQueue(error)) {
      this.#draining = true
      const { message, code } = error
      this.post({ type: 'failed', refused: error instanceof Refused, message, code })
      return
    }
    this.logger.warn('cannot reach the broker, and will try again', { error: messageOf(error) })
    await sleep(RETRY_PAUSE)
  }

  #tick(): void {
    this.#ackSuccesses()
    for (const ticket of this.#intake?.deliveries.tick() ?? []) {
      this.#overdue.add(ticket)
      this.logger.warn('failed a job that did not stop at its timeout', {})
      this.#changed.wake()
    }
  }

  #ackSuccesses(): void {
    for (let ticket = this.#successes.take(); ticket; ticket = this.#successes.take()) {
      this.#onHandlerEnd(ticket)
      this.#intake?.deliveries.settle(ticket, ACK)
    }
  }

  #onHandlerEnd(ticket: number): void {
    if (this.#overdue.delete(ticket)) this.#changed.wake()
  }

  /** Closes the channel first, so that the jobs that it still has do not use up an attempt. */
  async #close(): Promise<void> {
    const channel = this.#intake?.channel
    this.#draining = true
    this.#intake = undefined
    await this.link.close(channel)
    this.post({ type: 'closed' })
  }
}
