/**
 * Reads and writes the values of options, alike in flags, environment variables and configuration
 * files. Durations and sizes carry their unit (`30s`, `512MB`). A reader returns null for any other
 * form; ranges are checked in forms.ts.
 */
import { isIP } from 'node:net'
import { readQuantity } from './core/quantity.ts'

const sizeUnitsBytes = {
  KB: 1_000,
  MB: 1_000_000,
  GB: 1_000_000_000,
  TB: 1_000_000_000_000,
  KiB: 2 ** 10,
  MiB: 2 ** 20,
  GiB: 2 ** 30,
  TiB: 2 ** 40,
} as const
const numberPattern = /^-?\d+(\.\d+)?$/

export interface HostPort {
  /** An IPv6 address stands without brackets. */
  readonly host: string
  readonly port: number
}

/** Reads `512MB`, `1GB` or `1.5GiB` as bytes. */
export function readSize(value: unknown): number | null {
  const bytes = readQuantity(value, sizeUnitsBytes)
  return bytes === null ? null : Math.round(bytes)
}

export function writeSize(bytes: number): string {
  const unit = (['TB', 'GB', 'MB'] as const).find(
    (larger) => bytes >= sizeUnitsBytes[larger] && bytes % sizeUnitsBytes[larger] === 0,
  )
  return unit === undefined ? `${bytes / 1000}KB` : `${bytes / sizeUnitsBytes[unit]}${unit}`
}

export function readNumber(value: unknown): number | null {
  if (typeof value === 'number') return Number.isFinite(value) ? value : null
  return typeof value === 'string' && numberPattern.test(value.trim()) ? Number(value) : null
}

/** Reads `80` or `80%`. */
export function readPercent(value: unknown): number | null {
  return readNumber(typeof value === 'string' && value.endsWith('%') ? value.slice(0, -1) : value)
}

export function readSwitch(value: unknown): boolean | null {
  if (value === true || value === 'true' || value === '1') return true
  return value === false || value === 'false' || value === '0' ? false : null
}

/** Reads `host:port`; an IPv6 address needs brackets. */
export function readHostPort(value: unknown): HostPort | null {
  if (typeof value !== 'string') return null
  const [, bracketed, plain, digits] =
    /^(?:\[([0-9A-Fa-f:.%\w]+)\]|([^:[\]/\s]+)):(\d{1,5})$/.exec(value) ?? []
  const port = Number(digits)
  const host = bracketed ?? plain
  if (host === undefined || !(port <= 65_535)) return null
  if (bracketed !== undefined ? isIP(bracketed) !== 6 : !isHost(host)) return null
  return { host, port }
}

export function writeHostPort({ host, port }: HostPort): string {
  return isIP(host) === 6 ? `[${host}]:${port}` : `${host}:${port}`
}

/** Reads an IP address and a port. */
export function readListen(value: unknown): HostPort | null {
  const address = readHostPort(value)
  return address !== null && isIP(address.host) !== 0 ? address : null
}

export function readHttpListen(value: unknown): 'auto' | 'off' | HostPort | null {
  // YAML 1.1 reads `off` as false.
  if (value === 'off' || value === false) return 'off'
  return value === 'auto' ? value : readListen(value)
}

/** Reads `host` or `host:port`. */
export function readHost(
  value: unknown,
): { readonly host: string; readonly port: number | null } | null {
  if (typeof value !== 'string') return null
  if (isHost(value)) return { host: value, port: null }
  const bare = /^\[(.*)\]$/.exec(value)?.[1]
  if (bare !== undefined) return isIP(bare) === 6 ? { host: bare, port: null } : null
  return readHostPort(value)
}

function isHost(value: string): boolean {
  if (isIP(value) !== 0) return true
  // Digits and dots alone are a mistyped address, not a name.
  return (
    value.length <= 253 &&
    !/^[\d.]+$/.test(value) &&
    /^[A-Za-z0-9_]([A-Za-z0-9_-]{0,62})(\.[A-Za-z0-9_]([A-Za-z0-9_-]{0,62}))*\.?$/.test(value)
  )
}

/** Hides passwords and invitations in a text for people, also where they are mistyped. */
export function maskPasswords(text: string): string {
  return text
    .replace(
      /((?:\/\/|postgres(?:ql)?:\/?)[^\s:@/"]*):([^\s"]*)/gi,
      (url, user: string, rest: string) =>
        rest.includes('@') ? `${user}:…${rest.slice(rest.lastIndexOf('@'))}` : url,
    )
    .replace(/(\b(?:ssl)?(?:pas+w(?:or)?d|pwd)=)[^\s&"]*/gi, '$1…')
    .replace(/invite-[\w-]{48,}/g, 'invite-…')
}
