/**
 * Declares the methods of the control protocol. A feature lists its methods in its `control.ts`,
 * and the node joins these lists into one table. The client takes the types of requests and results
 * from the type of that table.
 */
import { MeshError } from '../errors.ts'
import type { ControlHandler } from './control-server.ts'
import type { FieldReader, Fields } from './fields.ts'

export interface ControlMethod<Deps, Request = unknown, Answer = unknown> {
  /** Checks the fields of a request, and drops unknown ones. */
  readonly read: (fields: Fields) => Request
  /** Reads the fields, then calls the handler. */
  readonly run: (deps: Deps, fields: Fields, signal: AbortSignal) => Answer
}

/** Methods by their name on the wire. */
export type ControlTable<Deps = never> = Readonly<Record<string, ControlMethod<Deps>>>

type Schema = Readonly<Record<string, FieldReader<unknown>>>
type ValuesOf<S extends Schema> = { readonly [Field in keyof S]: ReturnType<S[Field]> }

/**
 * @param schema A reader for each field of the request. They run in the given order.
 * @param handler Returns one result, a promise of it, or an async iterable for a stream. Its signal
 * aborts when the caller disconnects.
 */
export function method<Deps, S extends Schema, Answer>(
  schema: S,
  handler: (deps: Deps, request: ValuesOf<S>, signal: AbortSignal) => Answer,
): ControlMethod<Deps, ValuesOf<S>, Answer> {
  const read = (fields: Fields): ValuesOf<S> =>
    Object.fromEntries(
      Object.entries(schema).map(([name, reader]) => [name, reader(fields[name], fields)]),
    ) as ValuesOf<S>
  return { read, run: (deps, fields, signal) => handler(deps, read(fields), signal) }
}

/** @throws MeshError ERR_PROTOCOL for an unknown method */
export function findMethod<Deps>(table: ControlTable<Deps>, name: unknown): ControlMethod<Deps> {
  const found = typeof name === 'string' && Object.hasOwn(table, name) ? table[name] : undefined
  if (found !== undefined) return found
  throw new MeshError(
    'ERR_PROTOCOL',
    `the control method ${JSON.stringify(name)?.slice(0, 64) ?? 'undefined'} is unknown`,
  )
}

/** Answers each request with the method of the table that it names. */
export function controlHandler<Deps>(
  table: ControlTable<NoInfer<Deps>>,
  deps: Deps,
): ControlHandler {
  return (request, signal) => findMethod(table, request['method']).run(deps, request, signal)
}

/** A caller may omit the fields whose readers can return undefined. */
type Sent<Values> = {
  [Field in keyof Values as undefined extends Values[Field] ? never : Field]: Values[Field]
} & { [Field in keyof Values as undefined extends Values[Field] ? Field : never]?: Values[Field] }

/** The fields that a caller sends. */
export type RequestOf<Method extends ControlMethod<never>> = Sent<ReturnType<Method['read']>>

/** The arguments of a call after the name of the method: its fields, if it has any. */
export type ArgumentsOf<Method extends ControlMethod<never>> = [
  keyof ReturnType<Method['read']>,
] extends [never]
  ? []
  : [fields: RequestOf<Method>]

/** The result of a method, or an item of its stream. */
export type ResultOf<Method extends ControlMethod<never>> =
  ReturnType<Method['run']> extends AsyncIterable<infer Item>
    ? Item
    : Awaited<ReturnType<Method['run']>>

/** Names of the methods that answer with a stream. */
export type StreamName<Table extends ControlTable> = {
  [Name in keyof Table & string]: ReturnType<Table[Name]['run']> extends AsyncIterable<unknown>
    ? Name
    : never
}[keyof Table & string]

/** Names of the methods that have one result. */
export type CallName<Table extends ControlTable> = Exclude<keyof Table & string, StreamName<Table>>
