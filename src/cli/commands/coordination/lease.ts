/** `rdb lease:run` and `rdb lease:list`. */
import { setTimeout as delay } from 'node:timers/promises'
import type { Command } from 'commander'
import { LEASE_TTL_MS } from '../../../coordination/leases/core/limits.ts'
import { MeshError } from '../../../base/errors.ts'
import { writeDuration } from '../../../base/options/core/quantity.ts'
import type { LeaseUpdate } from '../../../coordination/leases/held-for-command.ts'
import { nodeCommand, type NodeFlags, viewCommand, type ViewFlags } from '../../command.ts'
import { type CliContext, Exit } from '../../context.ts'
import { durationFlag } from '../../flag-values.ts'
import { type GuardedCommand, startGuarded } from './guarded-command.ts'
import { LocalNode } from '../../local-node.ts'
import { formatDuration } from '../../../base/core/duration-text.ts'
import { drawTable } from '../../output/table.ts'

/** Fractions of the TTL that remain when the command gets SIGTERM and SIGKILL. */
const TERM_SHARE = 0.3
const KILL_SHARE = 0.1
/** Fraction of the TTL that remains when the guard kills the command of a suspended process. */
const GUARD_SHARE = 0.05
/** Exit code of a command that SIGKILL has ended. */
const KILLED = 137
/** Maximum wait for a node that does not answer the release. */
const RELEASE_MS_MAX = 2_000

interface RunFlags extends NodeFlags {
  readonly ttl: string
  readonly wait?: string
  readonly keep: string
}

export function configureLeaseRun(command: Command, context: CliContext): void {
  command
    .argument('<name>', 'name of the lease')
    .argument('<command...>', 'the command with its arguments')
    .option('--ttl <duration>', 'time after which another node takes over from a dead one', '30s')
    .option('--wait <duration>', 'maximum wait for the lease; 0s to run only if it is free')
    .option(
      '--keep <duration>',
      'hold the lease for this long, even if the command ends earlier',
      '0s',
    )
  nodeCommand(command, context, {
    notes: `Runs the command while the local node holds the lease, so that it runs on one node at a time. Its environment has REEDBASE_LEASE and REEDBASE_LEASE_TOKEN, a number that only rises: a resource that refuses lower ones is safe even from a suspended machine that wakes up. If the lease cannot be renewed, for instance because the node restarts, the command gets SIGTERM, then SIGKILL before the lease ends.\nIf cron starts a job on every node and it should run only once, use --wait 0s --keep 10m.\nExits with the code of the command, or with 3 if it did not get the lease or lost it. It waits for other holders, but only a few seconds for a quorum.`,
    examples: [
      'rdb lease:run nightly-report -- ./report.sh --all',
      'rdb lease:run backup --wait 0s --keep 10m -- pg_dump users -f users.sql',
    ],
    run: async (node, flags: RunFlags, name: string, words: readonly string[]) => {
      const { min: minMs, max: maxMs } = LEASE_TTL_MS
      const ttlMs = durationFlag('--ttl', flags.ttl, { minMs, maxMs })
      const keepMs = durationFlag('--keep', flags.keep, { minMs: 0 })
      const waitMs =
        flags.wait === undefined ? null : durationFlag('--wait', flags.wait, { minMs: 0 })
      const purpose = words.join(' ')
      const updates = node.follow('lease-hold', { name, ttlMs, waitMs, purpose })
      const run = new LeasedRun(node, context, { name, ttlMs, keepMs, words })
      throw new Exit(await run.follow(updates))
    },
  })
}

interface LeasedCommand {
  readonly name: string
  readonly ttlMs: number
  readonly keepMs: number
  readonly words: readonly string[]
}

/** A command that runs while the node holds the lease. */
class LeasedRun {
  readonly #node: LocalNode
  readonly #context: CliContext
  readonly #leased: LeasedCommand
  readonly #acquired = Promise.withResolvers<number>()
  #command: GuardedCommand | null = null
  #killTimers: readonly NodeJS.Timeout[] = []
  /** Time at which the lease ends without another renewal, on the clock of `monotonicMs`. */
  #endsAtMs = 0
  #isLost = false
  /** This process was suspended for so long that the guard has killed the command. */
  #wasGuardDue = false

  constructor(node: LocalNode, context: CliContext, leased: LeasedCommand) {
    this.#node = node
    this.#context = context
    this.#leased = leased
  }

  /** Runs the command once the lease is held, and returns its exit code. */
  async follow(updates: AsyncIterable<LeaseUpdate>): Promise<number> {
    const { name } = this.#leased
    const { signal } = this.#node
    // If the node ends, the command continues until the lease is about to end.
    this.#watch(updates).catch((error: unknown) => this.#acquired.reject(error as Error))
    const token = await this.#acquired.promise
    const interrupt = (): void => this.#command?.kill('SIGTERM')
    signal.addEventListener('abort', interrupt)
    try {
      const code = await this.#run(token)
      if (this.#isLost)
        throw new MeshError(
          'ERR_LEASE_LOST',
          `the lease ${name} could not be renewed in time, so the command was ended`,
          {
            nextStep: this.#wasGuardDue
              ? 'This command was suspended. Run it again, and resume it sooner.'
              : 'Check the node with rdb coordination:status, then run the command again.',
          },
        )
      return code
    } finally {
      signal.removeEventListener('abort', interrupt)
      for (const timer of this.#killTimers) clearTimeout(timer)
      if (!this.#isLost) await this.#release(token)
    }
  }

  /** Releases the lease. If the node does not answer, the lease ends by itself. */
  async #release(token: number): Promise<void> {
    const { name } = this.#leased
    const node = new LocalNode(
      this.#context,
      this.#node.dataDir,
      AbortSignal.timeout(RELEASE_MS_MAX),
    )
    await node.ask('lease-release', { name, token }).catch(() => undefined)
  }

  async #watch(updates: AsyncIterable<LeaseUpdate>): Promise<void> {
    for await (const item of updates)
      if (item.kind === 'held') {
        this.#arm(item)
        this.#acquired.resolve(item.token)
      } else
        await this.#context.stderr.write(
          `Waiting for ${this.#leased.name}: ${item.holder} holds it${item.purpose === '' ? '' : ` for ${item.purpose}`}.\n`,
        )
    throw new MeshError('ERR_NO_NODE', 'the node stopped before it got the lease')
  }

  async #run(token: number): Promise<number> {
    const { name, keepMs, words } = this.#leased
    const startedMs = this.#context.nowMs()
    const env = { ...this.#context.env, REEDBASE_LEASE: name, REEDBASE_LEASE_TOKEN: String(token) }
    this.#command = await startGuarded(words, env, () => this.#guardedMs())
    const code = await this.#command.exited
    this.#command = null
    if (code === KILLED && (this.#wasGuardDue || this.#guardedMs() < 0)) this.#isLost = true
    const leftMs = startedMs + keepMs - this.#context.nowMs()
    if (leftMs > 0) await delay(leftMs, undefined, { signal: this.#node.signal })
    return code
  }

  /** Schedules the end of the command before the lease ends. Each renewal postpones it. */
  #arm({ remainingMs, endsAtMs }: Extract<LeaseUpdate, { kind: 'held' }>): void {
    if (this.#isLost) return
    this.#wasGuardDue ||= this.#command !== null && this.#guardedMs() < 0
    const nowMs = monotonicMs()
    const leftMs = Math.min(remainingMs, endsAtMs - nowMs)
    const { ttlMs } = this.#leased
    this.#endsAtMs = nowMs + leftMs
    for (const timer of this.#killTimers) clearTimeout(timer)
    this.#killTimers = [
      setTimeout(() => this.#endUnlessRenewed('SIGTERM'), Math.max(0, leftMs - ttlMs * TERM_SHARE)),
      setTimeout(() => this.#endUnlessRenewed('SIGKILL'), Math.max(0, leftMs - ttlMs * KILL_SHARE)),
    ]
    this.#command?.killAfter(this.#guardedMs())
  }

  /** Time until the guard kills the command; negative if it has. */
  #guardedMs(): number {
    return this.#endsAtMs - monotonicMs() - this.#leased.ttlMs * GUARD_SHARE
  }

  /**
   * Ends the command unless a renewal is waiting to be read. After a suspension, overdue timers
   * fire before the connection is read.
   */
  #endUnlessRenewed(signal: 'SIGTERM' | 'SIGKILL'): void {
    const endsAtMs = this.#endsAtMs
    setImmediate(() => {
      if (this.#endsAtMs === endsAtMs) this.#end(signal)
    })
  }

  #end(signal: 'SIGTERM' | 'SIGKILL'): void {
    if (this.#command === null) return
    this.#isLost = true
    this.#command.kill(signal)
  }
}

/** The clock that the node and its commands share. */
function monotonicMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000
}

export function configureLeaseList(command: Command, context: CliContext): void {
  viewCommand(command, context, {
    canWatch: true,
    examples: ['rdb lease:list', 'rdb lease:list --json'],
    look: (node, _flags: ViewFlags) => node.ask('leases'),
    text: (leases) =>
      leases.length === 0
        ? 'No lease is held.\n'
        : drawTable(
            [
              { title: 'Lease' },
              { title: 'Holder' },
              { title: 'Since' },
              { title: 'Token', align: 'right', priority: 1 },
              { title: 'Lasts', align: 'right', priority: 1 },
              { title: 'Waiting', priority: 2 },
              { title: 'For', priority: 1 },
            ],
            leases.map(({ name, holder, sinceWallMs, token, ttlMs, waiting }) => [
              name,
              holder.name,
              `${formatDuration(Math.max(0, context.wallMs() - sinceWallMs))} ago`,
              String(token),
              writeDuration(ttlMs),
              waiting.map((other) => other.name).join(', '),
              holder.purpose,
            ]),
            context.stdout,
          ),
  })
}
