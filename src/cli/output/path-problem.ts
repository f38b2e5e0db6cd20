import { isLoopback } from '../../mesh/transport/host-addresses.ts'
import type { PathView } from '../../mesh/membership/views.ts'

/**
 * Describes the problem of the path from the local node to a running member, and its remedy.
 * Returns null if no problem is known.
 * @param here name of the local node
 */
export function pathProblem(
  { name, finding, udp, tcp }: PathView,
  here: string,
): { readonly text: string; readonly remedy: string } | null {
  const port = udp.slice(udp.lastIndexOf(':') + 1)
  if (finding === 'unknown' || finding === 'direct') return null
  if (isOnLoopback(udp))
    return {
      text: `${name} does not answer at ${udp}, which only its own host can reach`,
      remedy: `If it shares the host of ${here}, check its load. Otherwise let it listen beyond loopback. On ${name}: rdb restart --listen 0.0.0.0:${port} --node ${name}`,
    }
  switch (finding) {
    case 'stream-only':
      return {
        text: `${name} answers over TCP, but not over UDP`,
        remedy: `Open port ${port}/udp between ${here} and ${name} (${udp}) in both directions.`,
      }
    case 'inbound-only':
      return {
        text: `${name} sends datagrams, but does not answer those of ${here}`,
        remedy: `Open port ${port}/udp on ${name} for ${here}.`,
      }
    case 'indirect-only':
      return {
        text: `Other members reach ${name}, but ${here} does not`,
        remedy: `Check routes and firewalls between ${here} and ${udp}. Behind NAT, ${name} needs --advertise.`,
      }
    case 'none':
      return {
        text: `Nothing arrives from ${name}, over UDP (${udp}) or TCP (${tcp ?? 'no address'})`,
        remedy: `Check that it is running and that ${here} has a route to it. Behind NAT, it needs --advertise.`,
      }
  }
}

/** @param address `host:port`, with an IPv6 host in brackets */
export function isOnLoopback(address: string): boolean {
  return isLoopback(address.replaceAll(/[[\]]|:\d+$/g, ''))
}
