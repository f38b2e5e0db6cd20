/**
 * The name of a prepared transaction tells recovery all that it needs:
 * `reedbase:1:MESH:KEY:VERSION:IDENTITY:SITE:BRANCH`. It has at most 189 of PostgreSQL's 199
 * bytes.
 */
import type { Register } from './registers.ts'

export interface PreparedName {
  /** Distinguishes meshes that share a server. */
  readonly mesh: string
  readonly register: Register
  /** Distinguishes the branches of a transaction on one server. */
  readonly branch: number
}

/** Maximum databases of one transaction. */
export const DATABASES_MAX = 16

const form =
  /^reedbase:1:([\da-f]{12}):(\w{1,54}\.[\da-f]{12}):([1-9]\d{0,15}):([\da-f]{12}):([\w-]{0,63}):(\d{1,2})$/

export function writeName({ mesh, register, branch }: PreparedName): string {
  const { key, version, identity, decider: site } = register
  return ['reedbase', 1, mesh, key, version, identity, site, branch].join(':')
}

/** Returns null for a name that no node has made. */
export function readName(name: string): PreparedName | null {
  const [, mesh, key = '', version, identity = '', site = '', branch] = form.exec(name) ?? []
  if (mesh === undefined) return null
  return {
    mesh,
    register: { decider: site, identity, key, version: Number(version) },
    branch: Number(branch),
  }
}
