/**
 * Stores the group that this node belongs to, and its copy of the agreed log if it votes, in memory
 * and on disk. Changes are made one after the other.
 */
import { randomBytes } from 'node:crypto'
import { ConsensusLog, readRestoredLog, removeRestoredLog } from '../raft/log-file.ts'
import { type KnownGroup, readGroup, writeGroup } from './group-file.ts'
import { foundGroup, joinGroup, recoverGroup } from '../raft/core/founding.ts'
import type { SavedState } from '../raft/core/types.ts'
import { MeshError } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { encodeState, decodeCommand, decodeState } from '../wire/commands.ts'
import type { Voter, VoterDeps } from '../voters/voter.ts'
import { CoordinationState } from '../core/state.ts'

/** Maximum replaced groups that are remembered, so that their nodes find the current one. */
const REPLACED_MAX = 16
const EMPTY_STATE = encodeState({ claims: [], values: [], removedClaimIds: [], changes: [] })

export interface BelongingDeps {
  readonly selfPeerId: string
  readonly dataDir: string
  readonly log: Log
  readonly createVoter: (own: Pick<VoterDeps, 'id' | 'saved' | 'disk'>) => Voter
  readonly onGroup: GroupHandler
  readonly onVoters?: (peerIds: readonly string[]) => void
}

/** Called when the node belongs to another group. The event is null after a restart. */
export type GroupHandler = (
  event: 'group-founded' | 'group-joined' | 'group-recovered' | null,
  group: KnownGroup,
) => void

export class Belonging {
  readonly #deps: BelongingDeps
  #group: KnownGroup | null = null
  #voter: Voter | null = null
  #log: ConsensusLog | null = null
  #changing: Promise<unknown> = Promise.resolve()
  #isStopped = false

  constructor(deps: BelongingDeps) {
    this.#deps = deps
  }

  get group(): KnownGroup | null {
    return this.#group
  }

  /** The voter of this node; null if the node does not vote. */
  get voter(): Voter | null {
    return this.#voter
  }

  /**
   * Loads the group of the last run of this node.
   * @throws MeshError ERR_DATA_DIR_UNUSABLE
   */
  async resume(): Promise<void> {
    const { dataDir, log } = this.#deps
    const known = await readGroup(dataDir)
    if (known === null) return
    const opened = known.voterId === null ? null : await ConsensusLog.open(dataDir)
    if (opened?.kind === 'whole') {
      this.#use(null, known)
      this.#vote(known.voterId ?? '', opened.log, opened.state)
      return
    }
    if (opened !== null) {
      log.warn(
        opened.kind === 'damaged' ? { reason: opened.reason, keptAt: opened.keptAt } : {},
        'the agreed log of this node is damaged or lost; the group will add this node as a new voter',
      )
      await writeGroup(dataDir, { ...known, voterId: null })
    }
    this.#use(null, { ...known, voterId: null })
  }

  /**
   * Founds a group with this node as its only voter.
   * @throws MeshError ERR_OPTION_INVALID in a mesh that has a group; ERR_DATA_DIR_UNUSABLE
   */
  async found(): Promise<void> {
    await this.#inTurn(async () => {
      if (this.#group !== null)
        throw new MeshError(
          'ERR_OPTION_INVALID',
          `this node belongs to the coordination group ${this.#group.id.slice(0, 8)} already`,
          { nextStep: 'rdb coordination:status shows its voters.' },
        )
      await this.#createOwn('group-founded', [], (voter) => foundGroup(voter, EMPTY_STATE))
    })
  }

  /**
   * Continues with this node as the only voter, after most of the others were lost for good.
   * Changes that only the lost voters had agreed on are lost as well.
   * @param isLeaderUp whether a member that this node knows as the leader is up
   * @throws MeshError ERR_OPTION_INVALID if the group has a leader, or this node has neither a
   * voter nor the log of a backup; ERR_DATA_DIR_UNUSABLE
   */
  async recover(isLeaderUp = false): Promise<void> {
    await this.#inTurn(async () => {
      const former = this.#group
      if (former === null) throw noCopy()
      // A removed voter only has the changes from before its removal. A restored node may have
      // become the only voter after its backup, and then nobody has more.
      if (this.#voter !== null && !former.voters.includes(this.#deps.selfPeerId)) throw noCopy()
      if (this.#voter === null ? isLeaderUp : this.#voter.consensus.leader !== null)
        throw new MeshError('ERR_OPTION_INVALID', 'the coordination group has a leader', {
          nextStep: 'There is nothing to recover: see rdb coordination:status.',
        })
      const saved = await this.#takeSaved()
      if (saved === null) throw noCopy()
      const data = agreedState(saved)
      const replaced = [...former.replaced, former.id].slice(-REPLACED_MAX)
      await this.#createOwn('group-recovered', replaced, (voter) =>
        recoverGroup(saved, voter, data),
      )
    })
  }

  /**
   * Creates an empty copy of the log, which the leader then fills. Returns the id of this voter, or
   * null if the node belongs to another group.
   * @throws MeshError ERR_DATA_DIR_UNUSABLE
   */
  async enlist(groupId: string, leaderPeerId: string): Promise<string | null> {
    return await this.#inTurn(async () => {
      const group = this.#group ?? { id: groupId, voters: [leaderPeerId], replaced: [] }
      if (group.id !== groupId || this.#isStopped) return null
      if (this.#voter === null)
        await this.#create('group-joined', { ...group, voterId: newId(8) }, joinGroup(EMPTY_STATE))
      return this.#voter?.id ?? null
    })
  }

  /**
   * Joins a group, unless this node belongs to one that the group does not replace. Returns whether
   * it joined.
   *
   * @param givenUp id of a group that this node may leave, because all its voters did
   * @throws MeshError ERR_DATA_DIR_UNUSABLE
   */
  async take(group: Omit<KnownGroup, 'voterId'>, givenUp: string | null = null): Promise<boolean> {
    return await this.#inTurn(async () => {
      const former = this.#group?.id ?? null
      const isFree = former === null || former === givenUp || group.replaced.includes(former)
      if (!isFree || this.#isStopped) return false
      await this.#endVoter()
      await removeRestoredLog(this.#deps.dataDir)
      const taken = { ...group, voterId: null }
      await writeGroup(this.#deps.dataDir, taken)
      this.#use('group-joined', taken)
      return true
    })
  }

  /**
   * Removes the voter of this node and its log, after the group has removed it.
   * @throws MeshError ERR_DATA_DIR_UNUSABLE
   */
  async endVote(): Promise<void> {
    await this.#inTurn(async () => {
      const [group, log] = [this.#group, this.#log]
      if (group === null || log === null || this.#isStopped) return
      this.#voter?.stop()
      this.#voter = null
      this.#log = null
      this.#group = { ...group, voterId: null }
      await writeGroup(this.#deps.dataDir, this.#group)
      await log.remove()
    })
  }

  /** Stops voting after the disk has failed, until `repair` succeeds. The log stays. */
  suspend(): void {
    this.#voter?.stop()
    this.#voter = null
  }

  /**
   * Retries the failed disk, and lets this node vote again, unless the group has replaced it.
   * @throws MeshError ERR_DATA_DIR_UNUSABLE while the disk fails
   */
  async repair(): Promise<void> {
    await this.#inTurn(async () => {
      const { dataDir, selfPeerId } = this.#deps
      const group = this.#group
      if (group === null || this.#voter !== null || this.#isStopped) return
      await this.#endVoter()
      const opened = group.voterId === null ? null : await ConsensusLog.open(dataDir)
      if (opened?.kind === 'whole' && group.voters.includes(selfPeerId)) {
        await opened.log.close()
        // Rewrite the whole log: after a failed sync, pages may be readable but not on disk.
        const log = await ConsensusLog.create(dataDir, opened.state)
        this.#vote(group.voterId ?? '', log, opened.state)
        return
      }
      if (opened?.kind === 'whole') await opened.log.remove()
      // The voters may have changed since the repair began.
      this.#group = { ...(this.#group ?? group), voterId: null }
      await writeGroup(dataDir, this.#group)
    })
  }

  /** Stores the voters to which requests go, also after a restart. Returns whether they changed. */
  setVoters(voters: readonly string[]): boolean {
    const { dataDir, log } = this.#deps
    const group = this.#group
    if (group === null || voters.length === 0 || group.voters.join() === voters.join()) return false
    this.#group = { ...group, voters }
    this.#deps.onVoters?.(voters)
    this.#inTurn(async () => {
      if (this.#group !== null) await writeGroup(dataDir, this.#group)
    }).catch((error: unknown) =>
      log.warn({ err: error }, 'the voters of the coordination group could not be saved to disk'),
    )
    return true
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#voter?.stop()
    await this.#changing
    await this.#log?.close()
  }

  /** Stops the voter and returns its log. Without a voter, returns the log of a backup. */
  async #takeSaved(): Promise<SavedState | null> {
    const { dataDir } = this.#deps
    if (this.#voter === null) return await readRestoredLog(dataDir)
    await this.#endVoter()
    const opened = await ConsensusLog.open(dataDir)
    if (opened.kind !== 'whole') return null
    await opened.log.close()
    return opened.state
  }

  async #inTurn<T>(change: () => Promise<T>): Promise<T> {
    const turn = this.#changing.then(change)
    this.#changing = turn.catch(() => undefined)
    return await turn
  }

  async #createOwn(
    event: Parameters<GroupHandler>[0],
    replaced: readonly string[],
    stateOf: (voter: { readonly id: string; readonly peerId: string }) => SavedState,
  ): Promise<void> {
    const { selfPeerId } = this.#deps
    const voterId = newId(8)
    await this.#create(
      event,
      { id: newId(16), voters: [selfPeerId], replaced, voterId },
      stateOf({ id: voterId, peerId: selfPeerId }),
    )
  }

  async #create(
    event: Parameters<GroupHandler>[0],
    group: KnownGroup,
    state: SavedState,
  ): Promise<void> {
    const { dataDir } = this.#deps
    await this.#endVoter()
    const log = await ConsensusLog.create(dataDir, state)
    await writeGroup(dataDir, group)
    this.#use(event, group)
    this.#vote(group.voterId ?? '', log, state)
    await removeRestoredLog(dataDir)
  }

  #use(event: Parameters<GroupHandler>[0], group: KnownGroup): void {
    const isNew = this.#group?.id !== group.id
    this.#group = group
    this.#deps.onVoters?.(group.voters)
    if (isNew) this.#deps.onGroup(event, group)
  }

  #vote(id: string, log: ConsensusLog, saved: SavedState): void {
    this.#log = log
    this.#voter = this.#deps.createVoter({ id, saved, disk: log })
  }

  /** Stops the voter, but keeps its log on disk. */
  async #endVoter(): Promise<void> {
    this.#voter?.stop()
    this.#voter = null
    const log = this.#log
    this.#log = null
    await log?.close()
  }
}

function noCopy(): MeshError {
  return new MeshError('ERR_OPTION_INVALID', 'this node has no copy of the agreed log', {
    nextStep:
      'Run the command on one of the voters that rdb coordination:status shows as up, or on a restored node. If none has a copy, stop all nodes, delete the folder coordination in their data folders, and run rdb coordination:init and rdb coordination:raise-tokens.',
  })
}

function newId(bytes: number): string {
  return randomBytes(bytes).toString('hex')
}

/**
 * Returns the state after all entries on the disk, including those that no quorum can confirm any
 * more.
 * @throws Error when a later version wrote them
 */
function agreedState({ snapshot, entries }: SavedState): Uint8Array {
  const start = decodeState(snapshot.data)
  if (!start.ok) throw new Error(`the agreed state cannot be read: ${start.reason}`)
  const state = new CoordinationState(start.value)
  for (const entry of entries) {
    if (entry.kind !== 'command') continue
    const command = decodeCommand(entry.data)
    if (!command.ok) throw new Error(`the agreed log cannot be read: ${command.reason}`)
    state.apply(entry.index, command.value)
  }
  return encodeState(state.snapshot())
}
