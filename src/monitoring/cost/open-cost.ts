/** Counts what this node's traffic and queries cost, and asks the members when somebody looks. */
import { join } from 'node:path'
import { background } from '../../base/background.ts'
import type { Stoppable } from '../../base/closers.ts'
import { errorMessage } from '../../base/errors.ts'
import { readJsonFile, writeJsonFile } from '../../base/files/json-file.ts'
import { type Fields, isListOf, parseFields } from '../../base/json-fields.ts'
import type { PlaneDeps } from '../../base/plane.ts'
import { collectAnswers, REQUEST_TIMEOUT_MS } from '../../mesh/membership/ask-members.ts'
import type { MembershipPlane } from '../../mesh/membership/open-membership.ts'
import type { MemberView } from '../../mesh/membership/views.ts'
import type { Observation } from '../open-observation.ts'
import { type CostRow, isAmount, isRow, merged, sumOf } from './core/rows.ts'
import { ENTRIES_MAX, type Entry, Ledger } from './ledger.ts'
import type { CostView } from './views.ts'

const PROTOCOL = '/reedbase/cost/1.0'
const BYTES_MAX = 8 << 20
/** Counts are collected while the datacenter of a peer that has gone is still known. */
const COLLECT_MS = 60_000
const COLLECTS_PER_SAVE = 10

export interface CostDeps extends PlaneDeps {
  readonly membership: MembershipPlane
  readonly memberViews: { list(): readonly MemberView[] }
  readonly observation: Pick<Observation, 'listeners'>
}

export interface CostPlane extends Stoppable {
  /** The rows that this node has counted. */
  own(): readonly CostRow[]
  readonly handleSaved: (database: string, money: number) => void
  /** Never rejects. */
  view(): Promise<CostView>
}

interface Counts<Row = CostRow> {
  readonly sinceWallMs: number
  readonly rows: readonly Row[]
}

export async function openCost(deps: CostDeps): Promise<CostPlane> {
  const { membership, clock, log } = deps
  const { mesh, members, self } = membership
  const path = join(deps.dataDir, 'cost.json')
  const form = {
    bytesMax: BYTES_MAX,
    read: (fields: Fields) => countsOf(fields, isEntry),
    nextStep: 'Delete it to count from zero.',
  }
  const saved = await readJsonFile(path, form).catch((error: unknown) => {
    log.warn({}, `Costs are counted from zero: ${errorMessage(error)}`)
    return null
  })
  const sinceWallMs = saved?.sinceWallMs ?? clock.wallMs()
  const ledger = new Ledger(
    {
      self: self.peerId,
      nodeOf: (peerId) =>
        (peerId === self.peerId ? members.self : members.member(peerId)?.signed)?.record,
      nodeIn: (datacenter) =>
        members.members().find(({ signed }) => signed.record.datacenter === datacenter)?.signed
          .record,
    },
    saved?.rows ?? [],
  )
  mesh.traffic.sink = ledger.handleTraffic
  deps.observation.listeners.add(ledger)
  const own = (): Counts => {
    mesh.traffic.collect()
    return { sinceWallMs, rows: ledger.rows() }
  }
  await mesh.onRequest(PROTOCOL, 0, (peerId) => {
    try {
      membership.permissions.check('queries', { remote: { kind: 'peer', peerId }, visited: [] })
    } catch (error) {
      return Buffer.from(JSON.stringify({ refusal: errorMessage(error) }))
    }
    return Buffer.from(JSON.stringify(own()))
  })

  let saving = Promise.resolve()
  const save = (): Promise<void> =>
    (saving = saving
      .then(() => writeJsonFile(path, { sinceWallMs, rows: ledger.entries() }))
      .catch((error: unknown) => log.warn({}, `Costs were not saved: ${errorMessage(error)}`)))
  let collects = 0
  const collect = (): void => {
    timer = clock.setTimer(COLLECT_MS, collect)
    mesh.traffic.collect()
    ledger.entries()
    if (++collects % COLLECTS_PER_SAVE === 0) background(save())
  }
  let timer = clock.setTimer(COLLECT_MS, collect)
  let round: Promise<CostView> | null = null
  return {
    own: () => own().rows,
    handleSaved: (database, money) => ledger.handleSaved(database, money),
    view: () => (round ??= askAll(deps, own()).finally(() => (round = null))),
    stop: async () => {
      timer.cancel()
      if (own().rows.length > 0) await save()
    },
  }
}

async function askAll({ membership, memberViews }: CostDeps, own: Counts): Promise<CostView> {
  const members = memberViews.list()
  const asked = await collectAnswers(
    members.map(({ record: { peerId }, name, local, state }) => ({
      peerId,
      name,
      isUp: local || (state !== 'failed' && state !== 'left'),
    })),
    async (peerId, signal) => {
      if (peerId === membership.self.peerId) return own
      const options = { timeoutMs: REQUEST_TIMEOUT_MS, responseBytesMax: BYTES_MAX, signal }
      const answer = await membership.mesh.request(peerId, PROTOCOL, Buffer.of(), options)
      const { refusal, ...fields } = parseFields(answer)
      const counts = countsOf(fields, isRow)
      if (counts !== null) return counts
      throw new Error(typeof refusal === 'string' ? refusal.slice(0, 500) : 'a malformed answer')
    },
    errorMessage,
  )
  const rows = merged(asked.flatMap(({ answer }) => answer?.rows ?? []))
  return {
    nodes: asked.flatMap(({ member: { name }, answer }) =>
      answer === null ? [] : { name, sinceWallMs: answer.sinceWallMs },
    ),
    silent: asked.flatMap(({ member: { name }, problem }) =>
      problem === null ? [] : { name, reason: problem },
    ),
    withoutPrices: members
      .filter(({ state, record }) => state !== 'left' && record.prices === undefined)
      .map(({ name }) => name),
    total: sumOf(rows),
    databases: [...Map.groupBy(rows, ({ database }) => database)].map(([database, some]) => ({
      database,
      ...sumOf(some),
    })),
    rows,
  }
}

function countsOf<Row>(fields: Fields, is: (row: unknown) => row is Row): Counts<Row> | null {
  const { sinceWallMs, rows } = fields
  const isValid = isAmount(sinceWallMs) && isListOf(rows, is, 20 * ENTRIES_MAX)
  return isValid ? { sinceWallMs, rows } : null
}

function isEntry(row: unknown): row is Entry {
  return isRow(row) && 'payer' in row && typeof row.payer === 'string'
}
