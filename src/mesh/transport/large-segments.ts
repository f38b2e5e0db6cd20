/**
 * Finds a path that carries small TCP segments and drops full ones: an MTU black hole. The check
 * has a connection of its own, because a lost segment stalls everything behind it. It speaks only
 * multistream-select, which nodes of every version answer before the handshake.
 */
import { createConnection } from 'node:net'
import type { HostPort } from '../../base/options/values.ts'

/** `unknown`: the host accepts the connection, but no node answers on it. */
export type SegmentOutcome = 'passed' | 'dropped' | 'unreachable' | 'unknown'

const silenceMsMax = 1_200

/** Encodes a message of multistream-select that is shorter than 127 bytes. */
function message(text: string): Buffer {
  return Buffer.from(`${String.fromCharCode(text.length + 1)}${text}\n`)
}

export const MULTISTREAM_HEADER = message('/multistream/1.0.0')
const proposal = '/reedbase/packet-check'
/** Proposes a protocol that no node has. A node refuses it, and waits for the next proposal. */
export const CHECK_GREETING = Buffer.concat([MULTISTREAM_HEADER, message(proposal)])
const refusal = message('na').toString()
/** So many long proposals fill a jumbo frame. */
const proposals = 80
/** The answers to so many requests for the list of protocols fill segments on the way back. */
const listings = 80
const answerBytesMax = 1 << 20

/** Reports a drop only if it happens twice, since the node may pause in the middle of a check. */
export async function checkLargeSegments(target: HostPort): Promise<SegmentOutcome> {
  const outcome = await checkOnce(target)
  return outcome === 'dropped' ? await checkOnce(target) : outcome
}

function checkOnce({ host, port }: HostPort): Promise<SegmentOutcome> {
  return new Promise((resolve) => {
    const signal = AbortSignal.timeout(3 * silenceMsMax)
    const socket = createConnection({ host, port, signal, timeout: silenceMsMax, noDelay: true })
    let ifSilent: SegmentOutcome = 'unreachable'
    let received = ''
    const end = (outcome: SegmentOutcome): void => {
      socket.destroy()
      resolve(outcome)
    }
    socket.once('connect', () => {
      ifSilent = 'unknown'
      socket.write(CHECK_GREETING)
    })
    socket.setEncoding('latin1').on('data', (text: string) => {
      received += text
      const refusals = received.split(refusal).length - 1
      if (refusals > proposals) end('passed')
      else if (received.length > answerBytesMax) end('unknown')
      else if (refusals > 0 && ifSilent === 'unknown') {
        ifSilent = 'dropped'
        socket.write(largeRequest())
      }
    })
    // A busy process runs its timers before it reads the answer that has long been there.
    socket.once('timeout', () => {
      const outcome = ifSilent
      setImmediate(() => end(outcome === ifSilent ? outcome : 'unknown'))
    })
    socket.once('end', () => end('unknown'))
    socket.on('error', () => end(ifSilent === 'unreachable' ? ifSilent : 'unknown'))
  })
}

function largeRequest(): Buffer {
  return Buffer.concat([
    ...Array<Buffer>(listings).fill(message('ls')),
    ...Array<Buffer>(proposals).fill(message(proposal.padEnd(120, '-'))),
  ])
}
