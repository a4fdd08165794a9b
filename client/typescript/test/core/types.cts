// This file is only type-checked.
import { App, defineJob } from 'triagemq'

// @ts-expect-error The argument has the wrong type.
new App().enqueue(defineJob<{ order: number }>('invoice'), { order: '1' })
