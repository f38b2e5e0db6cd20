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
  switch (finding) {
    case 'unknown':
    case 'direct':
      return null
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
        remedy: `Check routes and firewalls between ${here} and ${udp}.`,
      }
    case 'none':
      return {
        text: `Nothing arrives from ${name}, over UDP (${udp}) or TCP (${tcp ?? 'no address'})`,
        remedy: `Check that it is running and that ${here} has a route to it.`,
      }
  }
}
