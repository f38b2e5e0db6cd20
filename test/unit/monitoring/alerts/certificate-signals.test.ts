import { describe, expect, it } from 'vitest'
import { certificateSignals } from '../../../../src/monitoring/alerts/certificate-signals.ts'
import { VirtualClock } from '../../../support/clock.ts'
import { CERTIFICATE } from '../../../integration/servers/loopback-certificate.ts'

const dayMs = 86_400_000
const endMs = Date.parse('2126-10-28T18:28:32Z')

describe('certificateSignals', () => {
  it.each([
    [100, 0, 'it is valid until 2126-10-28T18:28:32.000Z'],
    [15, 0, 'it is valid until 2126-10-28T18:28:32.000Z'],
    [13, 1, 'it is valid until 2126-10-28T18:28:32.000Z'],
    [-1, 1, 'it has been invalid since 2126-10-28T18:28:32.000Z'],
  ])('judge a certificate with %i days left', (days, value, detail) => {
    const clock = new VirtualClock()
    clock.advance(endMs - days * dayMs - clock.wallMs())
    expect(
      certificateSignals([{ path: 'tls.pem', pem: CERTIFICATE }], { clock, name: 'a' }),
    ).toMatchObject([{ rule: 'certificate', subject: 'tls.pem', node: 'a', value, detail }])
  })
})
