/** Tracks the settings that a client knows, and those that its server connection has reported. */
export class ToldSettings {
  #told = new Map<string, string>()
  #reported = new Map<string, string>()

  /** Switches to the settings of the next connection. This class keeps the map up to date. */
  attach(reported: Map<string, string>): void {
    this.#reported = reported
  }

  /** Records settings that the client was sent although no connection has reported them. */
  assume(told: ReadonlyMap<string, string>): void {
    this.#told = new Map(told)
  }

  /** Handles ParameterStatus. `isHidden` means that it answers the relay, not the client. */
  handle(name: string, value: string, isHidden: boolean): void {
    this.#reported.set(name, value)
    if (!isHidden) this.#told.set(name, value)
  }

  /**
   * Returns the settings that must be reported to the client, since the server reports them only
   * per connection.
   */
  takeReports(): ReadonlyArray<readonly [name: string, value: string]> {
    const reported = this.#reported
    const changed = [...reported].filter(([name, value]) => this.#told.get(name) !== value)
    if (changed.length > 0) this.#told = new Map(reported)
    return changed
  }

  /** The client's `application_name`. */
  get application(): string {
    return this.#told.get('application_name') ?? ''
  }
}
