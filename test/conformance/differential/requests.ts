/** Requests of generated clients, as bytes and as text for a report. */
import { client } from '../../support/postgres-messages.ts'
import type { Chance } from './chance.ts'

export interface Statement {
  /** SQL, or a description of `messages`. */
  readonly text: string
  /** Set for what only the extended protocol can say, such as a named Parse. */
  readonly messages?: readonly Buffer[]
}

/** One Query message, or messages of the extended protocol up to a Sync. */
export interface Request<S extends Statement = Statement> {
  readonly protocol: 'simple' | 'extended'
  readonly statements: readonly S[]
  /** Whether a Flush follows each statement of the extended protocol. */
  readonly flushes?: boolean
}

export const simple = (text: string): Request => ({ protocol: 'simple', statements: [{ text }] })

export function messagesOf({ protocol, statements, flushes }: Request): Buffer[] {
  if (protocol === 'simple') return [client.query(statements.map(({ text }) => text).join('; '))]
  const messages = statements.flatMap(({ text, messages }) => [
    ...(messages ?? [client.parse(text), client.bind(), client.describePortal(), client.execute()]),
    ...(flushes === true ? [client.flush()] : []),
  ])
  return [...messages, client.sync()]
}

export function describeRequest({ protocol, statements, flushes }: Request): string {
  const texts = statements.map(({ text }) => text.replaceAll('\n', '\\n'))
  if (protocol === 'simple') return texts.join('; ')
  return `extended ${texts.map((text) => `[${text}]${flushes === true ? ' Flush' : ''}`).join(' ')} Sync`
}

/** Comments that mislead a reader who takes a statement's first word, or splits at semicolons. */
const COMMENTS = [
  '/* tag */ ',
  '-- note\n',
  '/* SELECT 1; */ ',
  '/* a /* nested; */ COMMIT */ ',
  "-- it's; BEGIN\n ",
]

export function withComment<S extends Statement>(chance: Chance, statement: S): S {
  if (statement.messages !== undefined || chance.oneIn(2)) return statement
  return { ...statement, text: chance.pick(COMMENTS) + statement.text }
}
