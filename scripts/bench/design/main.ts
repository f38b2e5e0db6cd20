/** `npm run bench -- design`: measures the targets of the mesh's design on real nodes. */
import { readFlags, refuse } from '../../flags.ts'
import { median } from '../../lab/figures.ts'
import { CHECKOUT } from '../../lab/lab-node.ts'
import { FLAGS } from '../beside-release.ts'
import { otherBuild } from '../other-build.ts'
import { judge, report, showFigure, type Verdict } from '../verdict.ts'
import { elections, failures, thirtyHosts, tenHosts } from './labs.ts'
import { decision, forwarding, measurements, messages } from './nodes.ts'
import type { Figure, Part } from './part.ts'

type Rounds = Array<readonly Figure[]>

const ROUNDS_AFTER_LOSS = 3
const PARTS: Readonly<Record<string, Part>> = {
  measurements,
  decision,
  forwarding,
  messages,
  ten: tenHosts,
  thirty: thirtyHosts,
  failures,
  elections,
}

const { values: flags } = readFlags(
  `npm run bench -- design [flags]

Takes about twenty minutes. The parts ten, thirty, failures and elections need root and: apt-get install -y iproute2 nftables serf etcd-server

  --only A,B       of ${Object.keys(PARTS).join(', ')}
  --no-peers       without Serf and etcd
  --against BUILD  a built checkout, or a release (default ${FLAGS.against.default})
  --check          exit with 1 if a figure is worse than its target and than in the release`,
  {
    options: {
      only: { type: 'string' },
      'no-peers': { type: 'boolean' },
      against: FLAGS.against,
      check: FLAGS.check,
    },
  },
)

function isWorse(value: number, bound: number, { better }: Figure): boolean {
  return better === 'higher' ? value < bound : value > bound
}

/** The baseline of a figure is its target, or the release's median where that is worse. */
function judgeAll(current: Rounds, release: Rounds): Verdict[] {
  return (current[0] ?? []).map((figure, index) => {
    const { name, target, better = 'lower', peer } = figure
    const medianIn = (rounds: Rounds): number =>
      median(rounds.map((round) => round[index]?.value ?? NaN))
    const released = medianIn(release)
    const baseline =
      Number.isFinite(released) && isWorse(released, target, figure) ? released : target
    const { text, isLoss } = judge(name, medianIn(current), { better, target, baseline })
    const beside = peer === undefined ? '' : `; ${peer.name}: ${showFigure(peer.value)}`
    return { text: text + beside, isLoss }
  })
}

/** Times depend on the machine, so a part that seems to lose takes turns with the release. */
async function measure(part: Part): Promise<Verdict[]> {
  const current = [await part({ checkout: CHECKOUT, hasPeers: flags['no-peers'] !== true })]
  const release: Rounds = []
  const hasLoss = (): boolean => judgeAll(current, release).some(({ isLoss }) => isLoss)
  if (flags.check && hasLoss()) {
    const checkout = await otherBuild(flags.against)
    release.push(await part({ checkout, hasPeers: false }))
    const rounds = hasLoss() ? ROUNDS_AFTER_LOSS : 1
    while (release.length < rounds) {
      current.push(await part({ checkout: CHECKOUT, hasPeers: false }))
      release.push(await part({ checkout, hasPeers: false }))
    }
  }
  return judgeAll(current, release)
}

const parts = (flags.only?.split(',') ?? Object.keys(PARTS)).map(
  (name) =>
    (Object.hasOwn(PARTS, name) ? PARTS[name] : undefined) ?? refuse(`there is no part ${name}`),
)
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => process.exit(130))
for (const part of parts) for (const verdict of await measure(part)) report(verdict, flags)
