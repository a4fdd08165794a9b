import { MessageChannel, receiveMessageOnPort, Worker as Thread } from 'node:worker_threads'
import threadSource from 'triagemq:thread'
import type { App } from './app.js'
import { Canceled, Interrupted, messageOf, Refused, TriageMQError } from './errors.js'
import { Latch } from './latch.js'
import type { Command, Notice, ThreadData } from './messages.js'
import { checkOptions, integer, millis, type Rules, shortText } from './options.js'
import { planQueues } from './plan.js'
import { Pool } from './pool.js'
import { endpointsOf } from './settings.js'
import { afterAwake } from './timer.js'
import { readToken } from './token.js'

export interface WorkerOptions {
  /** The most jobs that run at once, across all queues. The default is 10. */
  concurrency?: number
  /** The queues to take jobs from. The default is every queue that has a handler. */
  queues?: readonly string[]
  /**
   * How many milliseconds a handler gets to finish after a stop, or after its own timeout. The
   * default is 20 seconds.
   */
  shutdownTimeout?: number
}

export interface WorkerHealth {
  /** The state is `running` while the worker is connected and takes jobs from all its queues. */
  state: 'starting' | 'running' | 'reconnecting' | 'draining' | 'stopped'
  /** The number of handlers that are running. */
  running: number
}

const rules: Rules<WorkerOptions> = {
  concurrency: integer(1, 10_000),
  queues: {
    expected: 'a list of one or more queue names',
    accepts: (value) => Array.isArray(value) && value.length > 0 && value.every(shortText.accepts),
  },
  shutdownTimeout: millis(0),
}

/** Takes jobs from queues and runs their handlers. messages.ts describes its two threads. */
export class Worker {
  readonly #app: App
  readonly #queues: readonly string[] | undefined
  readonly #concurrency: number
  readonly #shutdownTimeout: number
  readonly #pool: Pool
  readonly #changed = new Latch()
  #channel: MessageChannel | undefined
  #state: WorkerHealth['state'] = 'starting'
  #finished: Promise<void> | undefined
  #failure: Error | undefined
  #threadEnded = false

  constructor(app: App, options: WorkerOptions) {
    checkOptions(options, rules, 'a worker')
    this.#app = app
    this.#queues = options.queues
    this.#concurrency = options.concurrency ?? 10
    this.#shutdownTimeout = options.shutdownTimeout ?? 20_000
    this.#pool = new Pool({
      registry: app,
      get logger() {
        return app.logger
      },
      concurrency: this.#concurrency,
      grace: Math.max(this.#shutdownTimeout, 1000),
      post: (command) => this.#post(command),
      poll: () => this.#poll(),
      fail: (error) => this.#fail(error),
    })
  }

  get health(): WorkerHealth {
    return { state: this.#state, running: this.#pool.running.size }
  }

  /** Runs jobs until the worker has stopped. It throws if the worker cannot go on. */
  async run(): Promise<void> {
    if (this.#finished) throw new TypeError('A worker can run only once.')
    this.#app.workers.add(this)
    this.#finished = this.#live().finally(() => {
      this.#state = 'stopped'
      this.#app.workers.delete(this)
    })
    return this.#finished
  }

  /** Lets the running jobs finish, and resolves when the worker has stopped. It never throws. */
  async stop(): Promise<void> {
    if (this.#state !== 'stopped') this.#state = 'draining'
    this.#pool.draining = true
    this.#changed.wake()
    await this.#finished?.catch(() => {})
  }

  async #live(): Promise<void> {
    const thread = this.#startThread()
    const onSuperseded = (id: string) => this.#post({ type: 'superseded', id })
    this.#app.superseded.listeners.add(onSuperseded)
    try {
      while (this.#state !== 'draining') await this.#changed.wait()
      await this.#drain()
      this.#post({ type: 'close' })
      while (!this.#threadEnded) await this.#changed.wait()
    } finally {
      this.#app.superseded.listeners.delete(onSuperseded)
      this.#channel?.port1.close()
      await thread.terminate()
    }
    if (this.#failure) throw this.#failure
  }

  #startThread(): Thread {
    const app = this.#app
    const queues = planQueues(app, this.#queues)
    endpointsOf(app.connection) // An invalid URL is reported here, and not as a crash.
    const { token, ...others } = app.connection
    const hasTokenFunction = typeof token === 'function'
    this.#channel = new MessageChannel()
    this.#channel.port1.on('message', (notice: Notice) => this.#receive(notice))
    const workerData: ThreadData = {
      port: this.#channel.port2,
      successes: this.#pool.successes.memory,
      connection: hasTokenFunction ? others : app.connection,
      hasTokenFunction,
      superseded: [...app.superseded.ids],
      queues,
      prefetch: this.#concurrency,
    }
    // The thread runs none of the application's code, so it needs none of its loaders.
    const isolation = { execArgv: [], env: { ...process.env, NODE_OPTIONS: '' } }
    const options = { eval: true, workerData, transferList: [workerData.port], ...isolation }
    return new Thread(threadSource, options).on('error', (cause) => {
      this.#threadEnded = true
      this.#pool.abandon()
      this.#fail(new TriageMQError(`The worker's connection has crashed: ${cause}`, { cause }))
    })
  }

  async #drain(): Promise<void> {
    const { logger } = this.#app
    this.#post({ type: 'drain' })
    logger.info('stopping', { running: this.#pool.running.size })
    const cancelTimer = afterAwake(Math.max(this.#shutdownTimeout, 1), () => {
      logger.warn('returning unfinished jobs to their queues', { jobs: this.#pool.running.size })
      this.#pool.abandon()
    })
    await this.#pool.drain()
    cancelTimer()
  }

  #receive(notice: Notice): void {
    if (notice.type === 'jobs') {
      this.#pool.add(notice.jobs)
    } else if (notice.type === 'revoked') {
      const { ticket, canceled, reason } = notice
      const error = canceled ? new Canceled('The job was canceled.') : new Interrupted(reason)
      this.#pool.revoke(ticket, error)
    } else if (notice.type === 'saved') {
      this.#pool.onSaved(notice.request, notice.error)
    } else if (notice.type === 'consuming') {
      if (notice.consuming && !this.#pool.draining) this.#state = 'running'
      else if (this.#state === 'running') this.#state = 'reconnecting'
    } else if (notice.type === 'token') {
      readToken(this.#app.connection).then(
        (token) => this.#post({ ...notice, token }),
        (error) => this.#post({ ...notice, error: messageOf(error) }),
      )
    } else if (notice.type === 'superseded') {
      this.#app.superseded.add(notice.id)
    } else if (notice.type === 'log') {
      this.#app.logger[notice.level](notice.message, notice.fields)
    } else if (notice.type === 'failed') {
      const type = notice.refused ? Refused : TriageMQError
      this.#fail(new type(notice.message, { code: notice.code }))
    } else {
      this.#threadEnded = true
      this.#changed.wake()
    }
  }

  #poll(): void {
    const port = this.#channel?.port1
    if (!port) return
    for (let next = receiveMessageOnPort(port); next; next = receiveMessageOnPort(port)) {
      this.#receive(next.message)
    }
  }

  #post(command: Command): void {
    this.#channel?.port1.postMessage(command)
  }

  #fail(error: Error): void {
    this.#failure ??= error
    void this.stop()
  }
}
