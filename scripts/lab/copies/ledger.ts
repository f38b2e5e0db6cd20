/**
 * The soak's record of one schema, or of the folder. It knows nothing of how copies are made: only
 * which content the source had at each version, and what the readers have seen.
 */

export interface Sight {
  readonly version: number
  readonly content: string
}

export class Ledger {
  readonly name: string
  readonly #report: (violation: string) => void
  readonly #recorded = new Map<number, string>()
  /** Sights of versions that the writer has not recorded yet. */
  #early: Array<Sight & { readonly node: string }> = []
  readonly #highest = new Map<string, number>()
  readonly #compared = new Set<string>()
  /** The last recorded version. */
  version = -1

  constructor(name: string, report: (violation: string) => void) {
    this.name = name
    this.#report = report
  }

  /** The number of pairs of a node and a version that were compared. */
  get compared(): number {
    return this.#compared.size
  }

  record({ version, content }: Sight): void {
    if (version < this.version)
      this.#report(`the source has lost version ${this.version} of ${this.name}`)
    if (this.#recorded.has(version)) this.#compare('the source', { version, content })
    else this.#recorded.set(version, content)
    this.version = version
    const early = this.#early
    this.#early = []
    for (const sight of early) this.#compare(sight.node, sight)
  }

  /** Runs a read of a node's own copy, and judges what it sees. */
  async judge(node: string, read: () => Promise<Sight>): Promise<Sight> {
    const before = this.#highest.get(node) ?? -1
    const sight = await read()
    if (sight.version < before)
      this.#report(`${this.name} went back from version ${before} to ${sight.version} at ${node}`)
    this.#highest.set(node, Math.max(sight.version, this.#highest.get(node) ?? -1))
    this.#compare(node, sight)
    return sight
  }

  /** Call it after the last record. */
  close(): void {
    for (const { node, version } of this.#early)
      this.#report(`${node} served version ${version} of ${this.name}, which the source never had`)
  }

  #compare(node: string, { version, content }: Sight): void {
    const recorded = this.#recorded.get(version)
    if (recorded === undefined) this.#early.push({ node, version, content })
    else if (recorded === content) this.#compared.add(`${node} ${version}`)
    else {
      const lines = new Set(recorded.split('\n'))
      const other = content.split('\n').filter((line) => !lines.has(line))
      this.#report(`version ${version} of ${this.name} differs at ${node}: ${other.join(', ')}`)
    }
  }
}
