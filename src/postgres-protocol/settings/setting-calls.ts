/** Reads the calls of `set_config()` and `current_setting()` in a query. */
import { fold } from '../../sql/names.ts'
import { AFTER } from './mesh-settings.ts'
import type { SettingTokens } from './setting-tokens.ts'

export interface SettingCall {
  readonly column: string
  readonly name: string
  /** The value to set; null to reset it, and undefined if the call only reads. */
  readonly value?: string | null | undefined
  readonly isLocal: boolean
  /** Whether an unknown name returns null instead of an error. */
  readonly mayMiss: boolean
}

/** A SELECT of nothing but such calls. */
export interface SettingSelect {
  readonly kind: 'select'
  readonly calls: readonly SettingCall[]
  /** Whether each argument is a bare constant, without a parameter, a cast or COALESCE. */
  readonly isLiteral: boolean
}

/** A query that sets `reedbase.after` and cannot be read. It must not pass in silence. */
export interface UnreadAfter {
  readonly kind: 'unread-after'
  /**
   * Whether a PostgreSQL server may run it all the same: the call has an
   * unusual spelling and outlasts the transaction, so the server reports the value afterwards.
   */
  readonly isLeftToServer: boolean
}

/** Returns the text of a parameter, by its index from 0; undefined if that is not known. */
export type ParameterText = (index: number) => string | null | undefined

/** The text of an argument. It is null for NULL, and undefined if it cannot be read. */
type Argument = string | null | undefined

/** A cast to one of these leaves a name, a value or a flag as it is. */
const TYPES = ['text', 'varchar', 'bool', 'boolean']
const TRUE: ReadonlySet<string> = new Set('t tr tru true y ye yes on 1'.split(' '))
const DEPTH_MAX = 16

export class SettingCalls {
  readonly #tokens: SettingTokens
  readonly #parameter: ParameterText
  #isLiteral = true

  constructor(tokens: SettingTokens, parameter: ParameterText) {
    this.#tokens = tokens
    this.#parameter = parameter
  }

  /** Returns null unless the SELECT consists only of calls that read or change settings. */
  readSelect(): SettingSelect | null {
    const tokens = this.#tokens
    const calls: SettingCall[] = []
    do {
      const call = this.#readCall()
      if (call === null) return null
      calls.push(call)
    } while (tokens.takeMark(','))
    // Some drivers set a parameter only if it exists, by selecting its row of pg_settings.
    if (tokens.takeWord('from')) {
      this.#skipCatalog()
      if (!tokens.takeWords('pg_settings', 'where', 'name') || !tokens.takeMark('=')) return null
      if (this.#readArgument() !== calls[0]?.name) return null
    }
    return tokens.isAtEnd ? { kind: 'select', calls, isLiteral: this.#isLiteral } : null
  }

  /** Looks in the whole query for calls that set `reedbase.after`. Returns null without any. */
  findAfter(): UnreadAfter | null {
    const tokens = this.#tokens
    let found: UnreadAfter | null = null
    tokens.at = 0
    this.#skipCatalog()
    const beginsWithCall = tokens.isWord(0, 'set_config')
    while (!tokens.isAtEnd && found?.isLeftToServer !== false) {
      const isQuoted = tokens.peek()?.kind === 'name'
      if (!tokens.takeName('set_config')) tokens.take()
      else if (tokens.takeMark('(')) {
        const { at } = tokens
        while (tokens.takeWord('cast') || tokens.takeMark('('));
        const name = tokens.peek()
        if (fold(this.#readOperand(0) ?? '') !== AFTER) continue
        const isUsual = name?.kind === 'parameter' ? beginsWithCall : name?.isBare === true
        tokens.at = at
        const isLeftToServer = (isQuoted || !isUsual) && this.#takeLasting()
        found = { kind: 'unread-after', isLeftToServer }
      }
    }
    return found
  }

  /** Takes the arguments of `set_config`, and says whether the third is known to be false. */
  #takeLasting(): boolean {
    const tokens = this.#tokens
    for (let [depth, commas] = [0, 0]; commas < 2 && depth >= 0 && !tokens.isAtEnd;)
      if (tokens.takeMark('(')) depth++
      else if (tokens.takeMark(')')) depth--
      else if (depth === 0 && tokens.takeMark(',')) commas++
      else tokens.take()
    const isLocal = this.#readArgument()
    return isLocal !== undefined && !isTrue(isLocal) && tokens.takeMark(')')
  }

  #readCall(): SettingCall | null {
    const tokens = this.#tokens
    this.#skipCatalog()
    const isSet = tokens.takeName('set_config')
    if (!isSet && !tokens.takeName('current_setting')) return null
    const values = tokens.takeMark('(') ? this.#readList(0) : null
    if (values === null || values.length > 3 || (isSet && values.length < 3)) return null
    const [name, second] = [values[0] ?? '', values[1]]
    let column = isSet ? 'set_config' : 'current_setting'
    if (tokens.takeWord('as')) column = tokens.take()?.text ?? column
    return isSet
      ? { column, name, value: second, isLocal: isTrue(values[2]), mayMiss: false }
      : { column, name, isLocal: false, mayMiss: isTrue(second) }
  }

  /** Reads arguments and the closing parenthesis. Returns null if one cannot be read. */
  #readList(depth: number): Array<string | null> | null {
    const values: Array<string | null> = []
    do {
      const value = this.#readArgument(depth)
      if (value === undefined) return null
      values.push(value)
    } while (this.#tokens.takeMark(','))
    return this.#tokens.takeMark(')') ? values : null
  }

  #readArgument(depth = 0): Argument {
    const tokens = this.#tokens
    const { at } = tokens
    const isParameter = tokens.peek()?.kind === 'parameter'
    const value = depth > DEPTH_MAX ? undefined : this.#readOperand(depth)
    // Drivers cast a parameter to whichever type they have bound it with.
    while (tokens.takeMark('::'))
      if (!this.#takeType() && !(isParameter && tokens.take()?.kind === 'word')) return undefined
    if (isParameter || tokens.at > at + 1) this.#isLiteral = false
    return value
  }

  #readOperand(depth: number): Argument {
    const tokens = this.#tokens
    if (tokens.takeWord('cast')) {
      const value = tokens.takeMark('(') ? this.#readArgument(depth + 1) : undefined
      return tokens.takeWord('as') && this.#takeType() && tokens.takeMark(')') ? value : undefined
    }
    if (tokens.takeWord('coalesce')) {
      const values = tokens.takeMark('(') ? this.#readList(depth + 1) : null
      return values === null ? undefined : (values.find((value) => value !== null) ?? null)
    }
    if (tokens.takeMark('(')) {
      const value = this.#readArgument(depth + 1)
      return tokens.takeMark(')') ? value : undefined
    }
    if (tokens.takeWord('null')) return null
    // A type may stand before its constant: text 'on'.
    this.#takeType()
    const token = tokens.take()
    if (token?.kind === 'parameter') return this.#parameter(Number(token.text.slice(1)) - 1)
    return token?.kind === 'text' || token?.kind === 'word' ? token.text : undefined
  }

  #takeType(): boolean {
    const tokens = this.#tokens
    this.#skipCatalog()
    return tokens.takeWords('character', 'varying') || TYPES.some((type) => tokens.takeName(type))
  }

  #skipCatalog(): void {
    if (this.#tokens.takeName('pg_catalog')) this.#tokens.takeMark('.')
  }
}

function isTrue(value: Argument): boolean {
  return TRUE.has(fold(value?.trim() ?? ''))
}
