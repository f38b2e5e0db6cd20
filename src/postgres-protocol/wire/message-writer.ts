/** Writes messages of PostgreSQL's protocol 3.0, several for one write to the socket. */
import { MessageBuffer } from './message-buffer.ts'

/** A value as text, as bytes for a parameter in binary, or null. */
export type BoundValue = string | Buffer | null

export class MessageWriter extends MessageBuffer {
  /** Writes a simple query, which may have several statements and gets its own ReadyForQuery. */
  query(sql: string): this {
    const start = this.begin('Q')
    this.text(sql)
    return this.end(start)
  }

  /** `types`: an OID for each parameter, 0 to let the server infer it. */
  parse(name: string, sql: string, types: readonly number[]): this {
    const start = this.begin('P')
    this.#statement(name)
    this.text(sql)
    const known = types.some((type) => type !== 0) ? types : []
    this.out.int16(known.length)
    for (const type of known) this.out.int32(type)
    return this.end(start)
  }

  describeStatement(name: string): this {
    const start = this.begin('D')
    this.out.byte('S'.charCodeAt(0))
    this.#statement(name)
    return this.end(start)
  }

  describePortal(name: string): this {
    const start = this.begin('D')
    this.out.byte('P'.charCodeAt(0))
    this.text(name)
    return this.end(start)
  }

  /** Binds a portal, with all result columns in one format. */
  bind(
    name: string,
    values: readonly BoundValue[],
    portal = '',
    results: 'text' | 'binary' = 'text',
  ): this {
    const start = this.begin('B')
    this.text(portal)
    this.#statement(name)
    const hasBinary = values.some((value) => typeof value === 'object' && value !== null)
    this.out.int16(hasBinary ? values.length : 0)
    if (hasBinary)
      for (const value of values)
        this.out.int16(typeof value === 'object' && value !== null ? 1 : 0)
    this.out.int16(values.length)
    for (const value of values) this.value(value)
    this.out.int16(results === 'text' ? 0 : 1)
    if (results === 'binary') this.out.int16(1)
    return this.end(start)
  }

  /** Runs a portal for `rowsMax` rows, or with 0 to its end. */
  execute(portal = '', rowsMax = 0): this {
    const start = this.begin('E')
    this.text(portal)
    this.out.int32(rowsMax)
    return this.end(start)
  }

  closeStatement(name: string): this {
    const start = this.begin('C')
    this.out.byte('S'.charCodeAt(0))
    this.#statement(name)
    return this.end(start)
  }

  closePortal(name: string): this {
    const start = this.begin('C')
    this.out.byte('P'.charCodeAt(0))
    this.text(name)
    return this.end(start)
  }

  /** Writes a command. If it fails, the server skips everything up to the next Sync. */
  command(sql: string): this {
    return this.parse('', sql, []).bind('', []).execute()
  }

  /** Appends messages that were written earlier. */
  append(messages: Buffer): this {
    this.out.append(messages)
    return this
  }

  flush(): this {
    return this.end(this.begin('H'))
  }

  sync(): this {
    return this.end(this.begin('S'))
  }

  /** Writes the name of a statement as `statementAt` reads it. */
  #statement(name: string): void {
    for (let at = 0; at < name.length; at++) this.out.byte(name.charCodeAt(at))
    this.out.byte(0)
  }
}
