/** `rdb db:pause`, `rdb db:resume` and `rdb clients:end`. */
import { answerOf } from '../queries/transactions.ts'
import type { Command } from 'commander'
import type { ClientView } from '../../../monitoring/clients/views.ts'
import type { PauseOutcome, PendingNode } from '../../../servers/postgres/steering/control.ts'
import { viewCommand, type ViewFlags } from '../../command.ts'
import type { CliContext } from '../../context.ts'
import { durationFlag } from '../../flag-values.ts'
import { visible } from '../../output/display-width.ts'
import { formatTime } from '../../output/format.ts'
import { shellWord } from '../../output/shell-word.ts'

interface PauseFlags extends ViewFlags {
  readonly for: string
  readonly timeout: string
}

const PERMISSION = 'Other nodes obey if their peers.settings allows the local node.'

export function configurePause(command: Command, context: CliContext): void {
  command
    .argument('<database>', "a PostgreSQL database, or '*' for all of them")
    .option('--for <duration>', 'time after which the database resumes by itself', '15m')
    .option('--timeout <duration>', 'how long to wait for running transactions', '30s')
  viewCommand(command, context, {
    notes: `New transactions and logins wait at every node. The command returns once running transactions have ended and the pools are empty. Otherwise it names what holds them, and exits with code 1. The pause stays in force then, and also after Ctrl-C. Repeat the command to wait again, or to set a new end.\n${PERMISSION}`,
    examples: ['rdb db:pause shop', 'rdb db:pause shop --for 1h --timeout 2m'],
    look: (node, flags: PauseFlags, database: string) => {
      const forMs = durationFlag('--for', flags.for, { minMs: 1_000 })
      const timeoutMs = durationFlag('--timeout', flags.timeout)
      return answerOf(node.stream('database-pause', { database, forMs, timeoutMs }))
    },
    text: (outcome) =>
      outcomeText(
        outcome,
        outcome.pending.length === 0
          ? `Its pools are empty. After the maintenance, run rdb db:resume ${shellWord(outcome.database)}.`
          : `It may still be in use. Repeat the command, end clients with rdb clients:end, or give up with rdb db:resume ${shellWord(outcome.database)}.`,
      ),
    exitCode,
  })
}

export function configureResume(command: Command, context: CliContext): void {
  command.argument('<database>', "a paused database, or '*' for all of them")
  viewCommand(command, context, {
    notes: `Each node lets its clients go on once it reaches the primary, at the latest after 10 s. ${PERMISSION}`,
    examples: ['rdb db:resume shop'],
    look: (node, _flags: ViewFlags, database: string) =>
      answerOf(node.stream('database-resume', { database })),
    text: (outcome) =>
      outcomeText(
        outcome,
        outcome.pending.length === 0
          ? 'Its clients go on.'
          : 'Repeat the command at those that rdb status shows as paused.',
      ),
    exitCode,
  })
}

export function configureEndClient(command: Command, context: CliContext): void {
  command.argument('<id>', 'its id in the table clients of the database reedbase')
  viewCommand(command, context, {
    notes: `The client may be at any node. It gets the error 57P01, and its open transaction is rolled back. ${PERMISSION}`,
    examples: ['rdb clients:end 3f9c01d27be4'],
    look: (node, _flags: ViewFlags, id: string) => node.ask('client-end', { id }),
    text: (client) => `Ended ${clientText(client)} at ${client.node}.\n`,
  })
}

function exitCode({ pending }: PauseOutcome): number {
  return pending.length === 0 ? 0 : 1
}

function outcomeText({ database, untilWallMs, pending, down }: PauseOutcome, last: string): string {
  return [
    `${database === '*' ? 'Each PostgreSQL database' : database} is ${untilWallMs === null ? 'resumed' : `paused until ${formatTime(untilWallMs)}`}.`,
    ...pending.flatMap((one) => pendingLines(one).map((line) => `  ${one.node}: ${line}`)),
    ...down.map((node) => `  ${node}: it is down, and follows when it returns`),
    `${last}\n`,
  ].join('\n')
}

function pendingLines({ problem, clients, pools }: PendingNode): string[] {
  if (problem !== null) return [problem]
  return [
    ...clients.map(clientText),
    ...pools.map(({ role, server, active, pinned, idle, waiting }) =>
      visible(
        `pool of ${role} at ${server} (${active} active, ${pinned} pinned, ${idle} idle, ${waiting} waiting)`,
      ),
    ),
  ]
}

function clientText({ id, role, address, application, state, isPinned }: ClientView): string {
  const facts = [role ?? '', address, application, state, isPinned ? 'pinned' : '']
  return visible(`client ${id} (${facts.filter((fact) => fact !== '').join(', ')})`)
}
