import { describe, expect, it } from 'vitest'
import { parseNodeOptions } from '../../../../src/node/config/options.ts'
import { loadNodeOptions } from '../../../support/node-options.ts'

const rulesOf = (tree: object) => parseNodeOptions(tree, '/').alerts.rules

describe('rules of alerts', () => {
  it('are read from flags', () => {
    const { alerts } = loadNodeOptions({
      flags: {
        'alerts.rules': [
          'cpu=95,for=2m,severity=warning',
          'disk=off',
          'peerLatency=1s',
          'memory,for=10s',
        ],
        'alerts.webhook': 'https://example.net/hook',
      },
      env: {},
      cwd: '/',
    })
    expect(alerts).toEqual({
      webhook: 'https://example.net/hook',
      receivers: [{ format: 'json', url: 'https://example.net/hook' }],
      rules: {
        cpu: { above: 95, forMs: 120_000, severity: 'warning' },
        disk: { enabled: false },
        peerLatency: { above: 1_000 },
        memory: { forMs: 10_000 },
      },
    })
  })

  it('are read from a mapping', () => {
    expect(
      rulesOf({
        alerts: {
          rules: {
            cpu: { above: 95, for: '2m' },
            forwardRate: 80,
            disk: 'off',
            quorum: { severity: 'warning' },
            decisionTime: 0.5,
          },
        },
      }),
    ).toEqual({
      cpu: { above: 95, forMs: 120_000 },
      forwardRate: { above: 80 },
      disk: { enabled: false },
      quorum: { severity: 'warning' },
      decisionTime: { above: 0.5 },
    })
  })

  it.each([
    ['cpuu=90'],
    ['cpu=120'],
    ['cpu=90,for=never'],
    ['cpu=90,severity=fatal'],
    ['cpu=90,foo=1'],
    ['quorum=3'],
    ['cpu=off,for=2m'],
    ['cpu=90,for=48h'],
    [''],
  ])('%s is refused, with what is allowed', (text) => {
    expect(() => loadNodeOptions({ flags: { 'alerts.rules': [text] }, env: {}, cwd: '/' })).toThrow(
      /it takes rule=off or rule\[=threshold\]/,
    )
  })

  it.each<[object, string]>([
    [
      { cpu: { above: 'x' } },
      'for cpu is {"above":"x"}; it takes off, a percentage or a mapping of above, for and severity (warning, critical)',
    ],
    [
      { peerLatency: 'soon' },
      'for peerLatency is {"above":"soon"}; it takes off, a duration or a mapping of above, for and severity (warning, critical)',
    ],
    [
      { quorum: 3 },
      'for quorum is {"above":3}; it takes off or a mapping of for and severity (warning, critical)',
    ],
    [
      { cpuu: 'off' },
      'has no rule "cpuu"; it takes cpu, memory, forwardRate, peerLatency, decisionTime, measurementErrors, quorum, partition, disk, clock',
    ],
  ])('%j of a program is refused in words of a mapping', (rules, message) => {
    expect(() => rulesOf({ alerts: { rules } })).toThrow(`the option alerts.rules ${message}`)
  })

  it('has nothing set by default', () => {
    expect(rulesOf({})).toEqual({})
  })
})

describe('receivers of alerts', () => {
  const receiversOf = (...receivers: readonly string[]) =>
    parseNodeOptions({ alerts: { receivers } }, '/').alerts.receivers

  it('are read as format and URL', () => {
    expect(
      receiversOf(
        'slack=https://h.test/a=b',
        'pagerduty=https://key@events.pagerduty.com/v2/enqueue',
      ),
    ).toEqual([
      { format: 'slack', url: 'https://h.test/a=b' },
      { format: 'pagerduty', url: 'https://key@events.pagerduty.com/v2/enqueue' },
    ])
  })

  it.each([
    'https://h.test/',
    'teams=https://h.test/',
    'slack=h.test',
    'pagerduty=https://h.test/',
  ])('refuse %s', (text) => {
    expect(() => receiversOf(text)).toThrow(/one of the formats json, slack/)
  })
})
