/**
 * Messages between a node and its engine processes, over the IPC channel of Node.js. Queries and
 * their results travel over a socket, in the query protocol.
 */
import { isErrorCode, MeshError } from '../../base/errors.ts'
import type { TableDigest, TableReport } from '../file-tables.ts'
import type { Access } from '../engine.ts'
import type { DuckDbOptions, WrittenSince } from '../duckdb/duckdb-options.ts'
import type { OwnStatement } from '../duckdb/memory-content.ts'

export interface DatabaseToOpen extends Omit<DuckDbOptions, 'log'> {
  /** The name by which later commands and queries call the database, if it is not its own. */
  readonly key?: string
}

export interface Classified {
  readonly access: Access
  readonly tables: readonly string[]
}

/** Commands by name: what each takes, and what it answers. */
export interface EngineCommands {
  open: { readonly takes: DatabaseToOpen; readonly gives: null }
  create: {
    readonly takes: { readonly database: string; readonly path: string }
    readonly gives: null
  }
  close: { readonly takes: { readonly database: string }; readonly gives: null }
  /** Without a database only DuckDB's own functions are known. */
  classify: {
    readonly takes: { readonly database: string | null; readonly sql: string }
    readonly gives: Classified
  }
  tablesRead: {
    readonly takes: { readonly database: string; readonly sql: string }
    readonly gives: readonly string[] | null
  }
  define: {
    readonly takes: { readonly database: string; readonly statements: readonly OwnStatement[] }
    readonly gives: null
  }
  checkpoint: EngineCommands['create']
  compact: { readonly takes: { readonly path: string }; readonly gives: string | null }
  advance: { readonly takes: { readonly database: string }; readonly gives: null }
  release: {
    readonly takes: {
      readonly database: string
      readonly folder: string
      readonly cancels: boolean
    }
    readonly gives: null
  }
  recordCheckpoints: {
    readonly takes: { readonly database: string; readonly path: string | null }
    readonly gives: null
  }
  schemaAlone: {
    readonly takes: { readonly database: string; readonly isOn: boolean }
    readonly gives: null
  }
  /** Gives null if the database is closed by now. */
  written: {
    readonly takes: { readonly database: string; readonly holdMs: number }
    readonly gives: WrittenSince | null
  }
  /** Checkpoints an open database, and gives whether it could. */
  flush: { readonly takes: { readonly database: string }; readonly gives: boolean }
  version: { readonly takes: { readonly database: string }; readonly gives: string | null }
  tables: {
    readonly takes: { readonly database: string }
    readonly gives: readonly TableReport[]
  }
  digests: {
    readonly takes: { readonly database: string }
    readonly gives: readonly TableDigest[] | null
  }
  /** Shows whether the engine's thread pool has a free thread: one of them answers the ping. */
  ping: { readonly takes: null; readonly gives: null }
}

export type EngineCommand = keyof EngineCommands

export interface ToEngine<Name extends EngineCommand = EngineCommand> {
  readonly id: number
  readonly command: Name
  readonly value: EngineCommands[Name]['takes']
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error'

export type FromEngine =
  | { readonly kind: 'ready' }
  | { readonly kind: 'answer'; readonly id: number; readonly value: unknown }
  | { readonly kind: 'failure'; readonly id: number; readonly error: ErrorMessage }
  /** Another instance serves the database's file, or none can, for the given reason. */
  | { readonly kind: 'reopened'; readonly database: string; readonly refusal: ErrorMessage | null }
  | {
      readonly kind: 'log'
      readonly level: LogLevel
      readonly fields: object
      readonly message: string
    }

export interface ErrorMessage extends Pick<MeshError, 'message' | 'nextStep' | 'details'> {
  readonly code: string
}

export function errorMessage({ code, message, nextStep, details }: MeshError): ErrorMessage {
  return { code, message, nextStep, details }
}

export function errorOfMessage({ code, message, nextStep, details }: ErrorMessage): MeshError {
  return new MeshError(isErrorCode(code) ? code : 'ERR_INTERNAL', message, { nextStep, details })
}
