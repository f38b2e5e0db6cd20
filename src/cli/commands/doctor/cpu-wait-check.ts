/** Checks whether the running node has lacked the CPU in the last minutes. */
import { MeshError } from '../../../base/errors.ts'
import type { Deployment } from '../../../base/process/deployment.ts'
import type { CpuWaitView } from '../../../mesh/load/host/cpu-wait-watch.ts'
import type { LocalNode } from '../../local-node.ts'
import { type Finding, warn } from './finding.ts'

/** An idle node on a busy host waits for a few seconds in five minutes, which delays no read. */
const NOTABLE_MS = 15_000

interface Advice {
  /** Removes a CPU quota. */
  readonly quota: string
  /** Grants the right to raise the priority; null where that is not possible. */
  readonly right: string | null
  /** Gives the node more of the host than other control groups get. */
  readonly share: string
}

const ADVICE: Readonly<Record<Deployment, Advice>> = {
  kubernetes: {
    quota: "Remove the CPU limit of the node's container (resources.limits.cpu).",
    right: null,
    share: "Raise the CPU request of the node's container (resources.requests.cpu).",
  },
  container: {
    quota: 'Run its container without --cpus.',
    right: 'Run its container with --ulimit nice=30.',
    share: 'Give its container more of the host, for example with --cpu-shares 10240.',
  },
  systemd: {
    quota: 'Remove CPUQuota= from its unit and its slice.',
    right: 'Add LimitNICE=-10 to its unit, and restart it with systemctl.',
    share:
      'Raise CPUWeight= in its unit, for example to 400, with Slice=system.slice. Its engines get that weight too.',
  },
  login: {
    quota: 'Remove the CPU quota of its control group.',
    right:
      'Allow its user "nice -10" in /etc/security/limits.conf, log in again, and stop and start the node.',
    share: 'Run it as a systemd service, or move other work off this host.',
  },
}

export async function cpuWaitFindings(node: LocalNode): Promise<Finding[]> {
  try {
    return judgeCpuWait(await node.ask('cpu-wait'))
  } catch (error) {
    // Other checks report a node that does not answer.
    if (!(error instanceof MeshError) || node.signal.aborted) throw error
    return []
  }
}

export function judgeCpuWait(view: CpuWaitView): Finding[] {
  if (view.waitedMs < NOTABLE_MS) return []
  const [waitedS, ranS] = [view.waitedMs, view.ranMs].map((ms) => Math.round(ms / 1000))
  const text = `in the last ${view.windowMs / 60_000} minutes, the node has waited ${waitedS} s for a CPU while it ran for ${ranS} s, which delays the reads that it forwards`
  return [warn('limits', text, remedyOf(view))]
}

function remedyOf({ deployment, priority, hasQuota }: CpuWaitView): string {
  const { quota, right, share } = ADVICE[deployment]
  // A group that has used up its quota stops, whatever its priority and weight are.
  const steps = hasQuota ? [quota] : []
  if (priority === 'unchanged')
    steps.push('Run the node with rdb start, without --normal-priority and without a nice value.')
  if (priority === 'forbidden' && right !== null) steps.push(right)
  // The nice value does not count against other control groups.
  if (deployment !== 'login' || steps.length === 0) steps.push(share)
  return steps.join(' ')
}
