/** `npm run bench -- design`: measures the targets of the mesh's design on real nodes. */
import { readFlags, refuse } from '../../flags.ts'
import { judge, report, showFigure } from '../verdict.ts'
import { elections, thirtyHosts, tenHosts } from './labs.ts'
import { decision, forwarding, measurements, messages } from './nodes.ts'
import type { Part } from './part.ts'

const PARTS: Readonly<Record<string, Part>> = {
  measurements,
  decision,
  forwarding,
  messages,
  ten: tenHosts,
  thirty: thirtyHosts,
  elections,
}

const { values: flags } = readFlags(
  `npm run bench -- design [flags]

Takes about twenty minutes. The parts ten, thirty and elections need root and: apt-get install -y iproute2 nftables serf etcd-server

  --only A,B   of ${Object.keys(PARTS).join(', ')}
  --no-peers   without Serf and etcd
  --check      exit with 1 if a figure is worse than its target and than the published one`,
  {
    options: {
      only: { type: 'string' },
      'no-peers': { type: 'boolean' },
      check: { type: 'boolean' },
    },
  },
)

const parts = (flags.only?.split(',') ?? Object.keys(PARTS)).map(
  (name) =>
    (Object.hasOwn(PARTS, name) ? PARTS[name] : undefined) ?? refuse(`there is no part ${name}`),
)
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(130))
for (const part of parts)
  for (const figure of await part({ hasPeers: flags['no-peers'] !== true })) {
    const { name, value, target, better = 'lower', published = target, peer } = figure
    const { text, isLoss } = judge(name, value, { better, target, baseline: published })
    const beside = peer === undefined ? '' : `; ${peer.name}: ${showFigure(peer.value)}`
    report({ text: text + beside, isLoss }, flags)
  }
