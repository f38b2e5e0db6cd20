/**
 * Finds the Unix user of a loopback connection in Linux's tables of TCP sockets. The kernel needs
 * milliseconds to list them, so the thread pool reads, and connections that arrive together share
 * one pass.
 */
import fs from 'node:fs'
import { isIPv4, type Socket } from 'node:net'
import { endianness } from 'node:os'
import { promisify } from 'node:util'
import { background } from '../background.ts'

const TABLES = ['/proc/self/net/tcp', '/proc/self/net/tcp6'] as const
/** The kernel lists a page at a time, and can skip a row if sockets close between two pages. */
const PASSES_MAX = 3
/**
 * One read returns at most a page. `readv` goes on reading while it fills each piece, so with
 * pieces below a page it takes some 900 rows in one turn of the thread pool.
 */
const PIECE_BYTES = 2_048
const PIECES = 64

const [open, readv, close] = [promisify(fs.open), promisify(fs.readv), promisify(fs.close)]

export type Ends = Pick<Socket, 'localAddress' | 'localPort' | 'remoteAddress' | 'remotePort'>

interface Question {
  /** The peer's row has one of these as its local and remote address. */
  readonly keys: readonly string[]
  readonly answer: PromiseWithResolvers<number | null>
  passes: number
}

interface Space {
  readonly buffer: Buffer
  readonly pieces: readonly Buffer[]
}

/** The limits on connections bound this list. */
let waiting: Question[] = []
let isReading = false
let spaceOfPasses: Space | undefined

/** Returns null if no running process holds the other end. Never rejects. */
export function ownerOfPeer(socket: Ends): Promise<number | null> {
  const answer = Promise.withResolvers<number | null>()
  waiting.push({ keys: keysOf(socket), answer, passes: 0 })
  if (!isReading) background(answerAll())
  return answer.promise
}

/** Whether the tables can be read, and have an open socket of this user. */
export async function tableShowsUser(uid: number): Promise<boolean> {
  for await (const rows of pages(newSpace()))
    if (rows.split('\n').some((row) => ownerIn(row) === uid)) return true
  return false
}

/** A question joins only a pass that begins after it, which therefore shows its connection. */
async function answerAll(): Promise<void> {
  isReading = true
  while (waiting.length > 0) {
    const unanswered = new Set(waiting)
    waiting = []
    const byKey = Map.groupBy(
      [...unanswered].flatMap((question) => question.keys.map((key) => ({ key, question }))),
      ({ key }) => key,
    )
    const wanted = new RegExp(`^ *\\d+: (${[...byKey.keys()].join('|')}) .*`, 'gm')
    for await (const rows of pages((spaceOfPasses ??= newSpace()))) {
      for (const [row, key = ''] of rows.matchAll(wanted)) {
        const owner = ownerIn(row)
        for (const { question } of byKey.get(key) ?? [])
          if (owner !== null && unanswered.delete(question)) question.answer.resolve(owner)
      }
      if (unanswered.size === 0) break
    }
    for (const question of unanswered)
      if (++question.passes < PASSES_MAX) waiting.push(question)
      else question.answer.resolve(null)
  }
  isReading = false
}

function newSpace(): Space {
  const buffer = Buffer.allocUnsafeSlow(PIECES * PIECE_BYTES)
  const piece = (at: number): Buffer => buffer.subarray(at * PIECE_BYTES, (at + 1) * PIECE_BYTES)
  return { buffer, pieces: Array.from({ length: PIECES }, (_, at) => piece(at)) }
}

/** Yields whole rows. A table that cannot be read, as on a host without IPv6, has none. */
async function* pages({ buffer, pieces }: Space): AsyncGenerator<string> {
  for (const path of TABLES) {
    const file = await open(path, 'r').catch(() => null)
    if (file === null) continue
    try {
      for (let rest = ''; ;) {
        const { bytesRead } = await readv(file, pieces).catch(() => ({ bytesRead: 0 }))
        if (bytesRead === 0) break
        const text = rest + buffer.toString('latin1', 0, bytesRead)
        const end = text.lastIndexOf('\n') + 1
        rest = text.slice(end)
        yield text.slice(0, end)
      }
    } finally {
      await close(file)
    }
  }
}

/** A socket that its process has closed has the inode 0, and may seem to belong to root. */
export function ownerIn(row: string): number | null {
  const [uid = '', , inode = '0'] = row.trim().split(/ +/).slice(7)
  return /^\d+$/.test(uid) && inode !== '0' ? Number(uid) : null
}

/** An IPv4 connection is in the IPv6 table if the peer has opened an IPv6 socket, as Java does. */
export function keysOf({ localAddress, localPort, remoteAddress, remotePort }: Ends): string[] {
  const [ours, theirs] = [spellingsOf(localAddress), spellingsOf(remoteAddress)]
  return theirs.flatMap((address, at) =>
    ours[at] === undefined ? [] : `${address}:${hex(remotePort)} ${ours[at]}:${hex(localPort)}`,
  )
}

/** Spells a loopback address as the IPv6 table does, and then as the IPv4 table does. */
function spellingsOf(address = ''): string[] {
  if (address === '::1') return [words([...new Array<number>(15).fill(0), 1])]
  const plain = address.replace(/^::ffff:/i, '')
  if (!isIPv4(plain)) return []
  const bytes = plain.split('.').map(Number)
  return [words([...new Array<number>(10).fill(0), 255, 255, ...bytes]), words(bytes)]
}

/** The tables print each four bytes of an address as a number of this machine. */
function words(bytes: readonly number[]): string {
  const buffer = Buffer.from(bytes)
  return (endianness() === 'LE' ? buffer.swap32() : buffer).toString('hex').toUpperCase()
}

function hex(port = 0): string {
  return port.toString(16).toUpperCase().padStart(4, '0')
}
