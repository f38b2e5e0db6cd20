/** Settings that a client knows of, beside those that its server connection has reported. */
export class ToldSettings {
  #told = new Map<string, string>()
  #reported = new Map<string, string>()

  /** `reported`: those of the next connection, which stay up to date here. */
  attach(reported: Map<string, string>): void {
    this.#reported = reported
  }

  /** The client has been told these, although no connection has reported them. */
  assume(told: ReadonlyMap<string, string>): void {
    this.#told = new Map(told)
  }

  /** `isHidden`: the server reports it for the relay, so that the client does not get it. */
  handle(name: string, value: string, isHidden: boolean): void {
    this.#reported.set(name, value)
    if (!isHidden) this.#told.set(name, value)
  }

  /**
   * Returns the settings that the client has to be told: the server reports them for each
   * connection by itself.
   */
  takeReports(): ReadonlyArray<readonly [name: string, value: string]> {
    const reported = this.#reported
    const changed = [...reported].filter(([name, value]) => this.#told.get(name) !== value)
    if (changed.length > 0) this.#told = new Map(reported)
    return changed
  }

  /** What the program calls itself. */
  get application(): string {
    return this.#told.get('application_name') ?? ''
  }
}
