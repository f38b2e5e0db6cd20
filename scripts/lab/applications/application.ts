/** The interface between the lab and an application. */
import type { TestServer } from '../../../test/support/processes/postgres.ts'

/** The password of all roles. The servers listen on loopback only. */
export const PASSWORD = crypto.randomUUID()

export const urlOf = (name: string, port: number): string =>
  `postgres://${name}:${PASSWORD}@127.0.0.1:${port}/${name}`

export interface Application {
  /** Also the name of the application's database, and of the role that owns it. */
  readonly name: string
  /** Matches reads of the application's tables, and so none of a node's own statements. */
  readonly readPattern: RegExp
  /** Only then may the nodes read `pg_shadow`, as the guide advises. */
  readonly connectsOften?: boolean
  /** Installs the programs that are missing. */
  install(): Promise<void>
  /** Fills the empty database, directly at the primary. */
  prepare(primary: TestServer): Promise<void>
  /** Starts an instance that uses this port as its PostgreSQL server. */
  start(databasePort: number): Promise<Instance>
}

/** Each method rejects if the application reports an error, or gives a wrong answer. */
export interface Instance {
  /** Creates a record, and resolves with its ID. */
  create(title: string): Promise<number>
  /** Resolves with null if the instance does not find the record. */
  titleOf(id: number): Promise<string | null>
  /** Only reads, for a second or two. */
  browse(): Promise<void>
}
