import type { App } from './app.js'

export interface WorkerOptions {
  /** The most jobs that run at once, across all queues. The default is 10. */
  concurrency?: number
  /** The queues to take jobs from. The default is every queue that has a handler. */
  queues?: readonly string[]
  /** How many milliseconds the running jobs get to finish at a stop. The default is 20 seconds. */
  shutdownTimeout?: number
}

export interface WorkerHealth {
  /** The state is `running` while the worker is connected and takes jobs from all its queues. */
  state: 'starting' | 'running' | 'reconnecting' | 'draining' | 'stopped'
  /** The number of handlers that are running. */
  running: number
}

export class Worker {
  health: WorkerHealth = { state: 'starting', running: 0 }
  constructor(
    readonly app: App,
    readonly options: WorkerOptions,
  ) {}
  /** Runs jobs until the worker has stopped. It throws if the worker cannot go on. */
  async run(): Promise<void> {
    throw new Error('The worker is not implemented yet.')
  }
  /** Lets the running jobs finish, and resolves when the worker has stopped. It never throws. */
  async stop(): Promise<void> {}
}
