// Defines a job for the worker command.
import process from 'node:process'
import { App, defineJob } from 'triagemq'

export const add = defineJob('add', { queue: process.env.QUEUE })
export const app = new App().handle(add, ({ a, b }) => a + b)
export default app
