// This is the program of a worker's private thread. build.js bundles it into a text.
import { workerData } from 'node:worker_threads'
import { Cluster } from './cluster.js'
import { Consumer } from './consumer.js'
import { Link } from './link.js'
import type { LogFields, Logger, LogLevel } from './logger.js'
import type { Command, Notice, ThreadData } from './messages.js'
import { Superseded } from './superseded.js'

const data: ThreadData = workerData
const post = (notice: Notice) => data.port.postMessage(notice)

const logAt = (level: LogLevel) => (message: string, fields: LogFields) =>
  post({ type: 'log', level, message, fields })
const logger: Logger = { info: logAt('info'), warn: logAt('warn'), error: logAt('error') }

const superseded = new Superseded(data.superseded)
superseded.listeners.add((id) => post({ type: 'superseded', id }))

/** The one call of the application's token function that has not been answered. */
let tokenRequest: { id: number; resolve(token: string): void; reject(e: Error): void } | undefined

function requestToken(): Promise<string> {
  return new Promise((resolve, reject) => {
    tokenRequest?.reject(new Error('The token function has not returned.'))
    tokenRequest = { id: (tokenRequest?.id ?? 0) + 1, resolve, reject }
    post({ type: 'token', request: tokenRequest.id })
  })
}

const options = { ...data.connection, ...(data.hasTokenFunction && { token: requestToken }) }
const link = new Link(new Cluster(options, superseded, logger))
const consumer = new Consumer(data, link, logger, post)

data.port.on('message', (command: Command) => {
  if (command.type === 'superseded') superseded.add(command.id)
  else if (command.type !== 'token') consumer.handle(command)
  else if (command.request !== tokenRequest?.id) return
  else if (command.token) tokenRequest.resolve(command.token)
  else tokenRequest.reject(new Error(command.error))
})
void consumer.run()
