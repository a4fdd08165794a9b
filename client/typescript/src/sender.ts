import type { App } from './app.js'
import type { Sender } from './client.js'
import { NotSent } from './errors.js'

const unfinished = () => Promise.reject(new NotSent('The connection is not implemented yet.'))

export class AmqpSender implements Sender {
  constructor(readonly app: () => App) {}
  send = unfinished
  status = unfinished
  cancel = unfinished
  async close() {}
}
