/** Lets a loop sleep until something has changed. */
export class Latch {
  #promise: Promise<void> | undefined
  #resolve = () => {}

  /** Resolves at the next call of wake. */
  wait(): Promise<void> {
    this.#promise ??= new Promise((resolve) => (this.#resolve = resolve))
    return this.#promise
  }

  wake(): void {
    this.#promise = undefined
    this.#resolve()
  }
}
