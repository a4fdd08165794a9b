import { byteLength, decodeObject, encodeJson, isPlainObject } from './json.js'
import { check, shortText } from './options.js'

const MAX_CHECKPOINT_BYTES = 4096

/** The completed steps and the cursors of a job, as its checkpoint records them. */
export class Steps {
  readonly done = new Set<string>()
  readonly cursors = new Map<string, unknown>()
  readonly #used = new Set<string>()

  /** Reads a checkpoint. If it has another format, all steps will run. */
  constructor(checkpoint: unknown) {
    const saved = typeof checkpoint === 'string' ? decodeObject(checkpoint) : undefined
    const done = saved?.done ?? []
    const cursors = saved?.cursors ?? {}
    if (!Array.isArray(done) || !isPlainObject(cursors)) return
    if (done.some((name) => typeof name !== 'string')) return
    for (const name of done) this.done.add(name)
    for (const [name, cursor] of Object.entries(cursors)) this.cursors.set(name, cursor)
  }

  /** Notes that the attempt has reached a step. */
  reach(name: string): void {
    check(name, shortText, 'The name of a step')
    if (this.#used.has(name)) throw new TypeError(`The step ${name} is used twice.`)
    this.#used.add(name)
  }

  /** Records a copy of a cursor, so that the handler may go on changing its own. */
  setCursor(name: string, cursor: unknown): void {
    this.cursors.set(name, JSON.parse(encodeJson(cursor, 'The cursor')))
  }

  complete(name: string): void {
    this.done.add(name)
    this.cursors.delete(name)
  }

  encode(): string {
    const cursors = this.cursors.size > 0 ? Object.fromEntries(this.cursors) : undefined
    const text = JSON.stringify({ done: [...this.done], cursors })
    if (byteLength(text) > MAX_CHECKPOINT_BYTES) {
      throw new RangeError(`The steps and cursors take more than ${MAX_CHECKPOINT_BYTES} bytes.`)
    }
    return text
  }
}
