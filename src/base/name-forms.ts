/**
 * The allowed forms of names, for the node's own options and for what peers send. Names reach
 * shells, HTTP headers, spreadsheets and web pages. They contain no character with a meaning there,
 * so they never need quoting.
 */

/** Names of members, datacenters, racks and clusters. */
export const labelForm = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/
export const databaseNameForm = /^[A-Za-z_][A-Za-z0-9_-]{0,62}$/
/** Kinds of engines. */
export const engineForm = /^[a-z][a-z0-9-]{0,31}$/
export const softwareVersionForm = /^[0-9A-Za-z][0-9A-Za-z.+_-]{0,63}$/
/** A member's shown name, with the end of its PeerId when two members have the same name. */
const shownNameForm = /^[A-Za-z0-9][A-Za-z0-9._~-]{0,79}$/

export function isLabel(value: unknown): value is string {
  return typeof value === 'string' && labelForm.test(value)
}

export function isDatabaseName(value: unknown): value is string {
  return typeof value === 'string' && databaseNameForm.test(value)
}

/** The name of a listed server: a host, an IPv6 address or a socket folder, and a port. */
const serverAddressForm = /^[\w/[][\w.:/%\]-]{0,254}:\d{1,5}$/

/**
 * Replaces invalid characters in a name that a peer sent, because the rest of its answer is usable.
 */
export function cleanShownName(text: string): string {
  return shownNameForm.test(text) || serverAddressForm.test(text)
    ? text
    : text
        .slice(0, 80)
        .replace(/[^A-Za-z0-9._~-]/g, '_')
        .replace(/^[.~-]/, '_')
}

/** The database that holds the mesh tables. Every node has its own and does not announce it. */
export const MESH_DATABASE = 'reedbase'
