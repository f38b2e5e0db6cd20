/**
 * Follows the addresses of one name in a list. The name counts as one server until two of its
 * addresses prove to be different servers. From then on each address is listed in its place.
 */
export interface NameAddressesDeps {
  /** Returns no address if the name cannot be resolved. */
  readonly lookUp: () => Promise<readonly string[]>
  /** Returns what tells the server from others; null if it does not answer. */
  readonly identify: (address: string) => Promise<string | null>
}

/** The databases of a server share an answer for this long. */
const SHARED_MS = 2_000

export class NameAddresses {
  #identities: ReadonlyMap<string, string | null> = new Map()
  #listed: readonly string[] | null = null
  #updating: Promise<void> | null = null
  #updatedMs = -Infinity

  /** Returns one address for each server; null while the name stands for itself. */
  async find(nowMs: number, deps: NameAddressesDeps): Promise<readonly string[] | null> {
    if (this.#updating === null && nowMs - this.#updatedMs >= SHARED_MS) {
      this.#updatedMs = nowMs
      this.#updating = this.#update(deps).finally(() => (this.#updating = null))
    }
    await this.#updating
    return this.#listed
  }

  async #update({ lookUp, identify }: NameAddressesDeps): Promise<void> {
    const found = await lookUp()
    // A failure of DNS must not remove servers that work.
    if (found.length < (this.#listed === null ? 2 : 1)) return
    // Of two addresses of one server, the one in use stays.
    const all = [
      ...new Set([...(this.#listed ?? []).filter((one) => found.includes(one)), ...found]),
    ]
    const identities = new Map(all.map((one) => [one, this.#identities.get(one) ?? null]))
    const ask = (addresses: readonly string[]): Promise<unknown> =>
      Promise.all(addresses.map(async (one) => identities.set(one, await identify(one))))
    const unknown = all.filter((one) => identities.get(one) === null)
    await ask(unknown)
    // A restart changes the identity, so only answers of the same moment can be compared.
    if (unknown.some((one) => identities.get(one) !== null))
      await ask(all.filter((one) => !unknown.includes(one)))
    this.#identities = identities
    const answers = [...identities.values()]
    if (this.#listed === null && new Set(answers.filter((one) => one !== null)).size < 2) return
    this.#listed = all.filter(
      (_, at) => answers[at] === null || answers.indexOf(answers[at] ?? null) === at,
    )
  }
}
