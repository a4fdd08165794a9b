/** The IDs of the clusters that a promoted standby site has replaced. Nothing may use them. */
export class Superseded {
  readonly ids: Set<string>
  /** These are called with each new ID. */
  readonly listeners = new Set<(id: string) => void>()

  constructor(ids: Iterable<string> = []) {
    this.ids = new Set(ids)
  }

  add(id: string): void {
    if (this.ids.has(id)) return
    this.ids.add(id)
    for (const listener of this.listeners) listener(id)
  }
}
