/**
 * Rotates the cluster keys over the whole mesh. Members that connect compare their keyrings
 * (core/ring.ts), so a member that missed a step catches up as long as it shares one key with the
 * ring.
 *
 * As in Serf, any member that proved a current key on its connection may change keys. Rotation is
 * therefore only a precaution. Replace a leaked key by hand: whoever has it would receive the next
 * one too.
 */
import {
  keysMax,
  mergeRing,
  removeKey,
  type RingKey,
  type RingSummary,
  summarize,
  useKey,
} from './core/ring.ts'
import type { Mesh } from '../../transport/libp2p/mesh.ts'
import { MeshError, errorMessage } from '../../../base/errors.ts'
import type { KeysMemberView, KeysView } from './views.ts'
import { encodeKeysAnswer, KEYS_REQUESTS, type KeysAnswer, type KeysQuestion } from './wire/keys.ts'
import type { AllowedMember } from '../access/peer-access.ts'
import { collectAnswers, type MemberAnswer, REQUEST_TIMEOUT_MS } from '../ask-members.ts'
import { PeerRequests } from '../peer-requests.ts'
import { joinRings } from '../joining/target.ts'
import { EMPTY_RING, KeyringStore, type KeyringStoreDeps, RING_BOUNDS } from './keyring-store.ts'
import { type ComparisonDeps, Comparisons } from '../comparisons.ts'

const emptyQuestion: KeysQuestion = { ring: null, keys: [], wanted: [] }

interface KeyringServiceDeps extends KeyringStoreDeps, ComparisonDeps {
  readonly mesh: ComparisonDeps['mesh'] &
    Pick<Mesh, 'request' | 'onRequest' | 'setClusterKeys' | 'hasCurrentKey' | 'renew'>
  /** Members other than this node that have not left. */
  readonly members: () => readonly AllowedMember[]
  /** Whether the peer may change the keys of this node. */
  readonly mayChange: (peerId: string) => boolean
}

type RingAnswers = ReadonlyArray<MemberAnswer<RingSummary>>

export class KeyringService {
  readonly #deps: KeyringServiceDeps
  readonly #store: KeyringStore
  readonly #comparisons: Comparisons
  readonly #requests: PeerRequests<KeysQuestion, KeysAnswer>
  readonly #counters = {
    comparisons: 0,
    comparisonFailures: 0,
    malformed: 0,
    /** Requests on connections whose key is no longer in the ring. */
    strangers: 0,
  }

  constructor(deps: KeyringServiceDeps) {
    this.#deps = deps
    this.#requests = new PeerRequests(deps.mesh, KEYS_REQUESTS, this.#counters)
    this.#store = new KeyringStore(deps)
    this.#comparisons = new Comparisons(deps, {
      name: 'keyrings',
      counters: this.#counters,
      exists: () => this.#store.ring !== null,
      reconcile: (peerId, signal) => this.#reconcile(peerId, signal),
    })
  }

  get counters() {
    return { ...this.#counters, changes: this.#store.changes }
  }

  /** Fingerprints of the key in use, of the other keys, and of removed ones. */
  get fingerprints(): readonly string[] {
    const { keys = [], removed = [] } = this.#store.ring ?? {}
    return [...keys.map(({ fingerprint }) => fingerprint), ...removed]
  }

  async start(): Promise<void> {
    await this.#requests.serve((from, question) => this.#answer(from, question))
    this.#comparisons.start()
  }

  stop(): void {
    this.#comparisons.stop()
  }

  /** This node's keyring; with `ofMesh` also that of every member that answers. */
  async list(ofMesh: boolean): Promise<KeysView> {
    return this.#view(ofMesh ? await this.#askAll() : [])
  }

  /**
   * Loads the keys that were added to the file, and gives every key to every member.
   * @throws MeshError ERR_KEYRING_DAMAGED, ERR_KEY_UNKNOWN, ERR_DATA_DIR_UNUSABLE
   */
  async install(): Promise<KeysView> {
    this.#store.require()
    const added = await this.#store.keysInFile()
    await this.#store.change((ring) => {
      const merged = mergeRing(ring, { ...summarize(ring), removed: [] }, added, RING_BOUNDS)
      if (merged.ok) return merged.ring
      throw new MeshError('ERR_KEYRING_DAMAGED', `a keyring holds at most ${keysMax} keys`, {
        nextStep: 'Take one out first, with rdb keys:remove.',
      })
    })
    return await this.#reconcileAll()
  }

  /**
   * Makes every member use this key for new connections and datagrams.
   * @throws MeshError ERR_KEY_UNKNOWN, ERR_DATA_DIR_UNUSABLE
   */
  async use(fingerprint: string): Promise<KeysView> {
    const known = this.#store.find(fingerprint)
    await this.#store.change((ring) => useKey(ring, known) ?? ring)
    return await this.#reconcileAll()
  }

  /**
   * Removes a key from every member, once no member that is up uses it. If this node has already
   * removed the key, it tells the members again.
   * @throws MeshError ERR_KEY_UNKNOWN, ERR_KEY_IN_USE, ERR_KEYS_INCOMPLETE, ERR_DATA_DIR_UNUSABLE
   */
  async remove(fingerprint: string, { force }: { readonly force: boolean }): Promise<KeysView> {
    if (this.#store.hasRemoved(fingerprint)) return await this.#reconcileAll()
    const known = this.#store.find(fingerprint)
    const inUseHere = this.#store.ring?.keys[0]?.fingerprint === known
    const { members } = this.#view(await this.#askAll())
    const namesOf = (isMeant: (member: KeysMemberView) => boolean): string =>
      members
        .filter(isMeant)
        .map(({ name }) => name)
        .join(', ')
    const users = namesOf(({ fingerprints }) => fingerprints?.[0] === known)
    if (inUseHere || users !== '')
      throw new MeshError(
        'ERR_KEY_IN_USE',
        `the key ${known} is in use at ${users === '' ? 'this node' : users}`,
        {
          details: { fingerprint: known, members: users },
        },
      )
    const silent = namesOf(({ fingerprints, isUp }) => fingerprints === null && isUp)
    if (silent !== '' && !force)
      throw new MeshError(
        'ERR_KEYS_INCOMPLETE',
        `the key was not removed: ${silent} did not say which key is in use there`,
        {
          nextStep:
            'Wait until rdb keys:list --mesh shows every member, or pass --force and copy the keyring to those that are refused later.',
          details: { members: silent },
        },
      )
    await this.#store.change((ring) => removeKey(ring, known, RING_BOUNDS) ?? ring)
    return await this.#reconcileAll()
  }

  /** The whole keyring, for a node that an invitation admits. */
  invitationKeys(): Uint8Array {
    const { ring } = this.#store
    return encodeKeysAnswer(
      ring === null
        ? { ring: EMPTY_RING, keys: [], refused: null }
        : { ring: summarize(ring), keys: ring.keys, refused: null },
    )
  }

  /**
   * Takes over the keyring of the mesh that this node is about to join.
   * @throws MeshError ERR_CLUSTER_KEY, ERR_KEYRING_DAMAGED, ERR_DATA_DIR_UNUSABLE
   */
  async join(keys: KeysAnswer, { isAlone }: { readonly isAlone: boolean }): Promise<void> {
    if (this.#store.ring === null && keys.keys.length > 0 && !isAlone)
      throw new MeshError(
        'ERR_CLUSTER_KEY',
        'this node and its members have no cluster key, and the mesh to join has one',
        { nextStep: 'Start each of them again with --join and an invitation of its own.' },
      )
    await this.#store.replace((ring) => joinRings(ring, keys))
  }

  async #answer(from: string, { ring: theirs, keys, wanted }: KeysQuestion): Promise<KeysAnswer> {
    if (this.#store.ring === null) {
      this.#counters.malformed++
      throw new MeshError('ERR_PROTOCOL', 'this node has no keyring')
    }
    if (!this.#deps.mesh.hasCurrentKey(from)) {
      this.#counters.strangers++
      return { ring: EMPTY_RING, keys: [], refused: 'stranger' }
    }
    const refused = theirs === null ? null : await this.#accept(from, theirs, keys)
    const ring = this.#store.require()
    const given = ring.keys.filter(({ fingerprint }) => wanted.includes(fingerprint))
    return { ring: summarize(ring), refused, keys: given }
  }

  async #accept(
    from: string,
    theirs: RingSummary,
    keys: readonly RingKey[],
  ): Promise<KeysAnswer['refused']> {
    let refused: KeysAnswer['refused'] = null
    try {
      await this.#store.change((ring) => {
        const merged = mergeRing(ring, theirs, keys, RING_BOUNDS)
        const isForbidden = merged.ok && merged.changed && !this.#deps.mayChange(from)
        if (merged.ok && !isForbidden) return merged.ring
        refused = merged.ok ? 'forbidden' : merged.refused
        return ring
      })
    } catch (error) {
      this.#deps.log.error({ peerId: from, err: error }, 'storing a keyring change failed')
      refused = error instanceof MeshError && error.code === 'ERR_OVERLOADED' ? 'busy' : 'failed'
    }
    return refused
  }

  /** Gives each side the keys that it lacks. Returns the other's ring after that. */
  async #reconcile(peerId: string, signal: AbortSignal): Promise<RingSummary> {
    const first = await this.#exchange(peerId, { keys: [], wanted: [] }, signal)
    const { keys, removed } = this.#store.require()
    const missingThere = keys.filter(({ fingerprint }) => !first.fingerprints.includes(fingerprint))
    const missingHere = first.fingerprints.filter(
      (fingerprint) =>
        !keys.some((key) => key.fingerprint === fingerprint) && !removed.includes(fingerprint),
    )
    return missingThere.length === 0 && missingHere.length === 0
      ? first
      : await this.#exchange(peerId, { keys: missingThere, wanted: missingHere }, signal)
  }

  async #exchange(
    peerId: string,
    question: Omit<KeysQuestion, 'ring'>,
    signal: AbortSignal,
  ): Promise<RingSummary> {
    const ring = summarize(this.#store.require())
    const answer = await this.#ask(peerId, { ...question, ring }, signal)
    if (this.#deps.mesh.hasCurrentKey(peerId)) await this.#accept(peerId, answer.ring, answer.keys)
    return answer.ring
  }

  /** Renews the connection first: right after a removal none may prove a current key. */
  async #ask(peerId: string, question: KeysQuestion, signal: AbortSignal): Promise<KeysAnswer> {
    const { mesh } = this.#deps
    await mesh.renew(peerId, signal)
    if (question.keys.length > 0 && !mesh.hasCurrentKey(peerId))
      throw new MeshError(
        'ERR_PEER_UNREACHABLE',
        `no connection to ${peerId} proves a current cluster key`,
        { details: { peerId } },
      )
    const answer = await this.#requests.ask(peerId, question, signal)
    const { refused } = answer
    if (refused !== null)
      throw new MeshError(
        'ERR_PROTOCOL',
        refused === 'forbidden'
          ? 'its option peers.keys does not allow this node to change its keys'
          : `${peerId} refused: ${refused}`,
        { details: { peerId, refused } },
      )
    return answer
  }

  async #reconcileAll(): Promise<KeysView> {
    return this.#view(await this.#collect((peerId, signal) => this.#reconcile(peerId, signal)))
  }

  async #askAll(): Promise<RingAnswers> {
    return await this.#collect(
      async (peerId, signal) => (await this.#ask(peerId, emptyQuestion, signal)).ring,
    )
  }

  /**
   * Asks every member. A rotation replaces connections, which can break a request that has just
   * begun. So a request that fails before its timeout is sent once more.
   */
  async #collect(
    ask: (peerId: string, signal: AbortSignal) => Promise<RingSummary>,
  ): Promise<RingAnswers> {
    const { members, clock } = this.#deps
    const askTwice: typeof ask = async (peerId, signal) => {
      const timeoutAtMs = clock.nowMs() + REQUEST_TIMEOUT_MS
      try {
        return await ask(peerId, signal)
      } catch (error) {
        const isBreak = error instanceof MeshError && error.code === 'ERR_PEER_UNREACHABLE'
        if (!isBreak || signal.aborted || clock.nowMs() >= timeoutAtMs) throw error
        return await ask(peerId, signal)
      }
    }
    return await collectAnswers(members(), askTwice, problemOf)
  }

  #view(answers: RingAnswers): KeysView {
    const own = this.#store.ring === null ? EMPTY_RING : summarize(this.#store.ring)
    return {
      fingerprints: own.fingerprints,
      removed: own.removed,
      ...this.#store.spareKeys,
      members: answers.map(({ member: { peerId, name, isUp }, answer: ring, problem }) => ({
        peerId,
        name,
        isUp,
        fingerprints: ring?.fingerprints ?? null,
        problem,
        agrees: ring !== null && haveSameKeys(ring, own),
      })),
    }
  }
}

/** Describes a failed request as `kind: cause`, so that a table can show the kind alone. */
function problemOf(error: unknown): string {
  const message = errorMessage(error)
  if (!(error instanceof MeshError) || error.code !== 'ERR_PROTOCOL') return `no answer: ${message}`
  const { refused } = error.details
  return typeof refused === 'string'
    ? `refused (${refused}): ${message}`
    : `no usable answer: ${message}`
}

function haveSameKeys(one: RingSummary, other: RingSummary): boolean {
  return (
    one.fingerprints[0] === other.fingerprints[0] &&
    one.fingerprints.length === other.fingerprints.length &&
    one.fingerprints.every((fingerprint) => other.fingerprints.includes(fingerprint))
  )
}
