/** Signals about certificates that clients will soon refuse. */
import { X509Certificate } from 'node:crypto'
import type { Signal } from './core/alert-book.ts'
import type { NodeInspection } from '../inspection.ts'

/** A certificate as a server of this node presents it, which may be older than its file. */
export interface ServedCertificate {
  readonly path: string
  readonly pem: string | Buffer
}

const warnMsMax = 14 * 86_400_000
/** Short-lived certificates warn only within this share of their lifetime before they expire. */
const warnLifetimeRatio = 0.15

export function certificateSignals(
  certificates: readonly ServedCertificate[],
  { clock, name }: Pick<NodeInspection, 'clock' | 'name'>,
): Signal[] {
  return certificates.map(({ path, pem }) => {
    const { validFrom, validTo } = new X509Certificate(pem)
    const lifetimeMs = Date.parse(validTo) - Date.parse(validFrom)
    const leftMs = Date.parse(validTo) - clock.wallMs()
    return {
      rule: 'certificate',
      subject: path,
      node: name,
      value: leftMs < Math.min(warnMsMax, lifetimeMs * warnLifetimeRatio) ? 1 : 0,
      detail: `${leftMs < 0 ? 'it has been invalid since' : 'it is valid until'} ${new Date(Date.parse(validTo)).toISOString()}`,
    }
  })
}
