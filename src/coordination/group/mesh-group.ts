/**
 * The coordination group of the mesh: a few members vote, and all others send requests to the
 * leader. A node without a group joins the first one that it hears of, and never changes to another
 * one by itself.
 */
import { randomBytes } from 'node:crypto'
import type { Pace } from '../raft/core/pace.ts'
import { background } from '../../base/background.ts'
import type { Message } from '../raft/core/types.ts'
import type { StateChange } from '../core/commands.ts'
import type { Requester } from '../core/coordinator.ts'
import type { CoordinationAnswer, CoordinationRequest } from '../core/requests.ts'
import type { Random } from '../../base/core/random.ts'
import { MeshError } from '../../base/errors.ts'
import type { Clock } from '../../base/time/clock.ts'
import { type CoordinationListener, DECISIONS_PREFIX } from '../coordination.ts'
import type { Log } from '../../base/log.ts'
import type { ConsensusFrame, DiskFailure } from '../wire/frames.ts'
import type { Listeners } from '../../base/listeners.ts'
import { Announcements, type Notice } from './announcements.ts'
import { Belonging, type GroupHandler } from './belonging.ts'
import { DiskFailures } from '../voters/disk-failures.ts'
import { Dismissal } from '../voters/dismissal.ts'
import { LostLogs } from '../voters/lost-logs.ts'
import { ForeignGroups } from './foreign-groups.ts'
import { GroupClient } from './group-client.ts'
import { GroupLinks, type GroupLinksDeps, NO_GROUP } from './group-links.ts'
import { ENTRIES_KEPT, type Leader, Voter, type VoterDeps } from '../voters/voter.ts'
import { type ManagedMember, VoterManager } from '../voters/voter-manager.ts'

export interface MeshGroupDeps extends Pick<
  GroupLinksDeps,
  'streams' | 'addressesOf' | 'probePort'
> {
  readonly selfPeerId: string
  readonly dataDir: string
  readonly clock: Clock
  readonly random: Random
  readonly log: Log
  readonly pace: Pace
  readonly listeners: Listeners<CoordinationListener>
  /** Returns all members, including this node. */
  readonly members: () => readonly ManagedMember[]
  readonly onGroup: GroupHandler
  readonly onVoters?: (peerIds: readonly string[]) => void
}

type LeaderSeen = Pick<Leader, 'peerId' | 'term'>

export class MeshGroup {
  readonly client: GroupClient
  readonly belonging: Belonging
  readonly #deps: MeshGroupDeps
  readonly #links: GroupLinks
  readonly #manager: VoterManager
  readonly #announcements: Announcements
  readonly #dismissal: Dismissal
  readonly #foreign: ForeignGroups
  readonly #disks: DiskFailures
  readonly #lostLogs: LostLogs
  readonly #run = randomBytes(8).toString('hex')
  /** Voter ids that other nodes have reported, by PeerId. */
  readonly #voterIds = new Map<string, string | null>()
  #leader: LeaderSeen | null = null
  /**
   * A group whose voters contact this node while it belongs to none, as after the loss of its disk.
   */
  #heardGroup: string | null = null
  #lastNotice: Notice | null = null
  #valuesVersion = 0

  constructor(deps: MeshGroupDeps) {
    this.#deps = deps
    this.client = new GroupClient({
      clock: deps.clock,
      listeners: deps.listeners,
      leader: () => this.leader,
      voters: () => this.belonging.group?.voters ?? [],
      send: (peerId, number, request) => this.#request(peerId, number, request),
    })
    this.belonging = new Belonging({
      ...deps,
      createVoter: (own) => this.#createVoter(own),
      onGroup: (event, group) => {
        this.#leader = null
        deps.onGroup(event, group)
      },
    })
    this.#links = new GroupLinks({
      ...deps,
      run: this.#run,
      group: () => this.belonging.group?.id ?? null,
      voterId: () => this.belonging.group?.voterId ?? null,
      onFrame: (peerId, group, frame) => this.#receive(peerId, group, frame),
      onProcessEnded: (peerId, run) => this.voter?.handleProcessEnded(peerId, run),
      onBroken: (peerId) => {
        this.client.handleBroken(peerId)
        this.#announcements.repeatFor(peerId)
      },
    })
    this.#disks = new DiskFailures({
      ...deps,
      repair: async () => await this.belonging.repair(),
      report: (reason) => this.#reportDisk(reason),
    })
    this.#lostLogs = new LostLogs({
      ...deps,
      isOwnLost: () => {
        const { group } = this.belonging
        return group?.voterId === null && group.voters.includes(deps.selfPeerId)
      },
      report: () => {
        for (const { peerId, awayMs } of deps.members())
          if (awayMs === 0 && peerId !== deps.selfPeerId)
            this.#links.send(peerId, { kind: 'hello', run: this.#run, voter: null })
      },
    })
    this.#manager = new VoterManager({
      ...deps,
      members: () => this.#disks.markIn(deps.members()),
      configuration: () => (this.isLeading ? (this.voter?.consensus.configuration ?? null) : null),
      voterIdOf: (peerId) =>
        peerId === deps.selfPeerId ? this.voter?.id : this.#voterIds.get(peerId),
      enlist: (peerId) => this.#links.send(peerId, { kind: 'enlist' }),
      change: (configuration) => this.voter?.changeConfiguration(configuration) ?? false,
      onStep: () =>
        this.#disks.takeChange() ? this.#announcements.announce() : this.#announcements.send(),
    })
    this.#announcements = new Announcements({
      ...deps,
      notice: () => this.#notice(),
      send: (peerId, notice) => this.#links.send(peerId, notice),
    })
    this.#dismissal = new Dismissal({
      ...deps,
      hearsLeader: () => (this.voter === null ? null : this.voter.consensus.leader !== null),
      onDismissed: () => background(this.#endVote()),
    })
    this.#foreign = new ForeignGroups({
      ...deps,
      belonging: this.belonging,
      onJoined: (notice) => this.#handleNotice(notice),
    })
  }

  get voter(): Voter | null {
    return this.belonging.voter
  }

  get isLeading(): boolean {
    return this.voter?.consensus.role === 'leader'
  }

  /** Whether the nodes of most voters are up. */
  get isQuorumUp(): boolean {
    const voters = this.belonging.group?.voters ?? []
    const up = this.#deps.members().filter((one) => one.awayMs === 0 && voters.includes(one.peerId))
    return up.length > voters.length / 2
  }

  /** PeerId of the leader; null while none is known. */
  get leader(): string | null {
    return this.#leader?.peerId ?? null
  }

  get term(): number {
    return this.#leader?.term ?? this.voter?.consensus.term ?? 0
  }

  /** Voters that cannot write their log, as far as this node knows. */
  get diskFailures(): readonly DiskFailure[] {
    return this.#disks.list
  }

  /** PeerIds of nodes without a log. Empty while there is a leader, which enlists them again. */
  get lostLogs(): readonly string[] {
    return this.leader === null ? this.#lostLogs.list : []
  }

  counters() {
    const { malformed } = this.#links.counters
    const refused = this.voter?.droppedMessages ?? 0
    const recoveries = this.belonging.group?.replaced.length ?? 0
    return { framesMalformed: malformed, messagesRefused: refused, recoveries }
  }

  /**
   * Founds a group with this node as its only voter.
   * @throws MeshError ERR_OPTION_INVALID in a mesh that has a group; ERR_DATA_DIR_UNUSABLE
   */
  async found(): Promise<void> {
    if (this.belonging.group === null && this.#heardGroup !== null)
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `this mesh has the coordination group ${this.#heardGroup.slice(0, 8)} already, which has no leader`,
        { nextStep: 'Start its voters, or see rdb coordination:recover --help.' },
      )
    await this.belonging.found()
  }

  /** @throws MeshError as `Belonging.recover` */
  async recover(): Promise<void> {
    const leader = this.#deps.members().find(({ peerId }) => peerId === this.leader)
    await this.belonging.recover(leader?.awayMs === 0)
  }

  /**
   * Loads the group of the last run of this node.
   * @throws MeshError ERR_DATA_DIR_UNUSABLE
   */
  async start(): Promise<void> {
    await this.belonging.resume()
    await this.#links.start()
    this.#lostLogs.start()
  }

  async stop(): Promise<void> {
    this.#manager.stop()
    this.#dismissal.stop()
    this.#disks.stop()
    this.#lostLogs.stop()
    this.#foreign.stop()
    await this.belonging.stop()
    this.#links.stop()
  }

  /** Sends the notice to a member that joined, which may not know the group. */
  handleJoined(peerId: string): void {
    this.#announcements.repeatFor(peerId)
    this.#announcements.send()
  }

  /** Resolves to true when the node may stop, and to false if only another node can decide that. */
  async retire(peerId: string, boundMs: number): Promise<boolean> {
    return await this.#manager.retire(peerId, boundMs)
  }

  /** See `VoterManager.remove`. */
  async removeVoter(peerId: string, boundMs: number): Promise<boolean> {
    return await this.#manager.remove(peerId, boundMs)
  }

  /** Starts to hand the leadership to another voter. Returns false if no other voter can lead. */
  handOver(): boolean {
    return this.isLeading && this.voter?.handOver() === true
  }

  #createVoter(own: Pick<VoterDeps, 'id' | 'saved' | 'disk'>): Voter {
    const { log } = this.#deps
    return new Voter({
      ...this.#deps,
      ...own,
      run: this.#run,
      entriesKept: ENTRIES_KEPT,
      send: (message) => this.#send(message),
      answer: (to, answer) => this.#answer(to, answer),
      onChange: (change) => this.#handleChange(change),
      onLeader: (leader) => this.#handleLeader(leader),
      onConfiguration: ({ voters }) => {
        if (this.belonging.setVoters(voters.map(({ peerId }) => peerId)))
          this.#announcements.announce()
        this.#connectVoters()
      },
      onDiskFailed: (error) => {
        this.belonging.suspend()
        this.#disks.handleOwn(error)
      },
      onUnreadable: (reason) =>
        log.error(
          { reason },
          'this node has stopped voting: a later version has written to the agreed log. Upgrade this node',
        ),
    })
  }

  /** An election needs streams among all voters, and would wait while they open. */
  #connectVoters(): void {
    if (this.voter === null) return
    for (const { peerId } of this.voter.consensus.configuration.voters)
      if (peerId !== this.#deps.selfPeerId) this.#links.connect(peerId)
  }

  #send(message: Message): void {
    const { voters = [], learners = [] } = this.voter?.consensus.configuration ?? {}
    const to = [...voters, ...learners].find(({ id }) => id === message.to)
    const peerId = to?.peerId ?? this.#peerOf(message.to)
    if (peerId !== undefined) this.#links.send(peerId, { kind: 'message', message })
  }

  /** Finds the node of a voter. A learner answers its leader before it has the configuration. */
  #peerOf(voterId: string): string | undefined {
    for (const [peerId, id] of this.#voterIds) if (id === voterId) return peerId
    return undefined
  }

  #reportDisk(reason: string | null): void {
    for (const peerId of this.belonging.group?.voters ?? [])
      if (peerId !== this.#deps.selfPeerId)
        this.#links.send(peerId, { kind: 'disk-failure', reason })
  }

  #request(peerId: string, number: number, request: CoordinationRequest): boolean {
    const { selfPeerId } = this.#deps
    if (peerId !== selfPeerId) return this.#links.send(peerId, { kind: 'request', number, request })
    this.#handleRequest({ peerId, number }, request)
    return true
  }

  #handleRequest(from: Requester, request: CoordinationRequest): void {
    if (this.voter !== null) return this.voter.handleRequest(from, request)
    this.#answer(from, { kind: 'not-leader', leaderPeerId: this.leader })
  }

  #answer({ peerId, number }: Requester, answer: CoordinationAnswer): void {
    if (peerId === this.#deps.selfPeerId) this.client.handleAnswer(number, answer)
    else this.#links.send(peerId, { kind: 'answer', number, answer })
  }

  #receive(peerId: string, groupId: string, frame: ConsensusFrame): void {
    const own = this.belonging.group?.id ?? null
    if (own === null && groupId !== NO_GROUP) this.#heardGroup = groupId
    if (frame.kind === 'enlist') background(this.#enlist(groupId, peerId))
    else if (frame.kind === 'hello') {
      if (own === null || own === groupId) this.#voterIds.set(peerId, frame.voter)
      if (own === groupId && frame.voter === null) this.#handleNoLog(peerId)
      this.#connectVoters()
    } else if (own === groupId) this.#handleFrame(peerId, frame)
    else if (frame.kind === 'notice') this.#foreign.consider(groupId, frame)
  }

  #handleNoLog(peerId: string): void {
    this.#lostLogs.handleReport(peerId)
    // A node that does not vote has no other way to learn that its leader was restored.
    if (this.voter === null && peerId === this.leader) this.#handleLeader(null)
  }

  #handleFrame(peerId: string, frame: Exclude<ConsensusFrame, { kind: 'enlist' | 'hello' }>): void {
    switch (frame.kind) {
      case 'message':
        // The node may have another voter than when the stream began.
        this.#voterIds.set(peerId, frame.message.from)
        this.voter?.handleMessage(frame.message)
        return
      case 'request':
        this.#handleRequest({ peerId, number: frame.number }, frame.request)
        return
      case 'answer':
        this.client.handleAnswer(frame.number, frame.answer)
        return
      case 'notice':
        this.#handleNotice(frame)
        return
      case 'enlisted':
        this.#voterIds.set(peerId, frame.voter)
        this.#manager.handleEnlisted({ id: frame.voter, peerId })
        return
      case 'disk-failure':
        this.#disks.handleReport(peerId, frame.reason)
    }
  }

  async #enlist(groupId: string, leaderPeerId: string): Promise<void> {
    try {
      const voter = await this.belonging.enlist(groupId, leaderPeerId)
      if (voter !== null) this.#links.send(leaderPeerId, { kind: 'enlisted', voter })
    } catch (error) {
      this.#disks.handleOwn(error as Error)
    }
  }

  async #endVote(): Promise<void> {
    const { log } = this.#deps
    try {
      await this.belonging.endVote()
      log.info({}, 'this node does not vote any more')
      if (this.#lastNotice !== null) this.#handleNotice(this.#lastNotice)
    } catch (error) {
      log.warn({ err: error }, 'the agreed log of a former voter could not be removed')
    }
  }

  #handleNotice(notice: Notice): void {
    const { term, leaderPeerId, voterPeerIds, claimsChanged, valuesVersion } = notice
    const { listeners, selfPeerId } = this.#deps
    this.#lastNotice = notice
    this.#dismissal.handleVoters(voterPeerIds)
    if (leaderPeerId !== selfPeerId) this.#disks.handleNotice(notice.diskFailures)
    const votes = this.voter !== null && voterPeerIds.includes(selfPeerId)
    // A voter learns its leader from consensus. It takes the list of voters like any other node,
    // because an earlier notice may have left it out.
    if (term >= (votes ? this.term : (this.#leader?.term ?? 0))) {
      if (!votes && leaderPeerId !== this.leader) this.#handleLeader({ peerId: leaderPeerId, term })
      this.belonging.setVoters(voterPeerIds)
    }
    if (claimsChanged) listeners.notify((one) => one.handleClaimsChanged?.())
    if (valuesVersion > this.#valuesVersion) this.#handleValues(valuesVersion)
  }

  #handleLeader(leader: LeaderSeen | null): void {
    this.#leader = leader
    if (leader !== null) this.client.handleLeaderChanged(leader.peerId)
    this.#connectVoters()
    if (this.isLeading) {
      this.#disks.handleElected()
      this.#announcements.announce()
      this.#manager.start()
    } else this.#manager.stop()
    this.#deps.listeners.notify((one) => one.handleLeaderChanged?.(this.leader))
  }

  #handleChange(change: StateChange): void {
    if (change.kind === 'value-changed') {
      if (!change.key.startsWith(DECISIONS_PREFIX)) this.#handleValues(change.version)
      return
    }
    if (change.kind === 'claim-waits') return
    const { peerId } = change.claim.holder
    if (peerId === this.#deps.selfPeerId)
      this.#deps.listeners.notify((one) => one.handleClaimsChanged?.())
    else this.#announcements.notifyOfClaims(peerId)
  }

  #handleValues(version: number): void {
    this.#valuesVersion = version
    this.#deps.listeners.notify((one) => one.handleValuesChanged?.())
    this.#announcements.announce()
  }

  /** Returns the leader's notice; null while this node does not lead. */
  #notice(): Notice | null {
    const { group } = this.belonging
    if (!this.isLeading || this.#leader === null || group === null) return null
    return {
      kind: 'notice',
      leaderPeerId: this.#leader.peerId,
      term: this.#leader.term,
      voterPeerIds: group.voters,
      replacedGroups: group.replaced,
      claimsChanged: false,
      valuesVersion: this.#valuesVersion,
      diskFailures: this.#disks.list,
    }
  }
}
