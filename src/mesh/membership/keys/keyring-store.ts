/** The keyring in use and its file. A change is stored first, then used. */
import { type Keyring, loadKeyring, retiredAfter, saveKeyring } from './keyring-file.ts'
import type { Mesh } from '../../transport/libp2p/mesh.ts'
import {
  keysMax,
  removedMax,
  type Ring,
  type RingKey,
  type RingSummary,
  summarize,
} from './core/ring.ts'
import { MeshError } from '../../../base/errors.ts'
import type { Datagrams } from '../../transport/datagrams.ts'
import type { Log } from '../../../base/log.ts'
import { keyFingerprint } from '../../transport/cluster.ts'

export const RING_BOUNDS = { keysMax, removedMax }
export const EMPTY_RING: RingSummary = { fingerprints: [], removed: [], useVersion: 0 }
const waitingChangesMax = 64

export interface KeyringStoreDeps {
  readonly folderPath: string
  readonly keyring: Keyring
  readonly mesh: Pick<Mesh, 'setClusterKeys'>
  readonly datagrams: Pick<Datagrams, 'setClusterKeys'>
  readonly log: Log
}

export class KeyringStore {
  changes = 0
  readonly #deps: KeyringStoreDeps
  #ring: Ring | null
  #retired: readonly string[]
  #changing: Promise<void> = Promise.resolve()
  #waiting = 0

  constructor(deps: KeyringStoreDeps) {
    this.#deps = deps
    const { keys, removed, useVersion, retired = [] } = deps.keyring
    this.#retired = retired
    this.#ring = keys.length === 0 ? null : { keys: keys.map(describeKey), removed, useVersion }
  }

  /** Null when this node has no cluster key. */
  get ring(): Ring | null {
    return this.#ring
  }

  /**
   * Sorts the keys that are not in use into the old and the new ones of a rotation. A node that has
   * joined during a rotation, or ran an earlier version then, has not seen the old key retire. It
   * counts more changes of the key in use than old keys, and then cannot call any key new.
   */
  get spareKeys(): { readonly retired: readonly string[]; readonly unused: readonly string[] } {
    const { keys = [], removed = [], useVersion = 0 } = this.#ring ?? {}
    const retired = this.#retired
    const others = keys.slice(1).map(({ fingerprint }) => fingerprint)
    const hasMissedOne = useVersion > removed.length + retired.length
    return { retired, unused: hasMissedOne ? [] : others.filter((one) => !retired.includes(one)) }
  }

  /** @throws MeshError ERR_KEY_UNKNOWN when this node has no cluster key */
  require(): Ring {
    if (this.#ring !== null) return this.#ring
    throw new MeshError('ERR_KEY_UNKNOWN', 'this node has no cluster key to rotate', {
      nextStep:
        'Make a key with rdb keys:generate, copy the keyring to every node, and restart them.',
    })
  }

  /** The fingerprint that begins with `text`. @throws MeshError ERR_KEY_UNKNOWN */
  find(text: string): string {
    const matching = this.require().keys.filter(({ fingerprint }) => fingerprint.startsWith(text))
    const [found] = matching
    if (found !== undefined && matching.length === 1 && text.length >= 4) return found.fingerprint
    throw new MeshError(
      'ERR_KEY_UNKNOWN',
      `${matching.length > 1 ? 'several keys in the keyring begin' : 'no key in the keyring begins'} with ${text}`,
      { details: { fingerprint: text } },
    )
  }

  /** Whether `text` begins the fingerprint of a removed key, and of no key that is still held. */
  hasRemoved(text: string): boolean {
    const { keys, removed } = this.require()
    const isMeant = (fingerprint: string): boolean => fingerprint.startsWith(text)
    return removed.some(isMeant) && !keys.some(({ fingerprint }) => isMeant(fingerprint))
  }

  /** Keys in the file, including those that nobody has installed yet. */
  async keysInFile(): Promise<RingKey[]> {
    return (await loadKeyring(this.#deps.folderPath)).keys.map(describeKey)
  }

  /** Runs changes one at a time. @throws MeshError ERR_OVERLOADED, ERR_DATA_DIR_UNUSABLE */
  async change(next: (ring: Ring) => Ring): Promise<void> {
    await this.replace(() => next(this.require()))
  }

  /** Like `change`, also on a node without a key. @throws MeshError of `change` or `next` */
  async replace(next: (ring: Ring | null) => Ring | null): Promise<void> {
    if (this.#waiting >= waitingChangesMax)
      throw new MeshError('ERR_OVERLOADED', 'too many changes of the keyring wait for the disk')
    this.#waiting++
    const turn = this.#changing
      .then(async () => {
        const ring = next(this.#ring)
        if (ring !== null) await this.#apply(ring)
      })
      .finally(() => {
        this.#waiting--
      })
    this.#changing = turn.catch(() => undefined)
    await turn
  }

  async #apply(ring: Ring): Promise<void> {
    const { mesh, datagrams, log } = this.#deps
    const summary = summarize(ring)
    if (this.#ring !== null && JSON.stringify(summary) === JSON.stringify(summarize(this.#ring)))
      return
    const keys = ring.keys.map(({ key }) => key)
    const before = { keys: this.#ring?.keys.map(({ key }) => key) ?? [], retired: this.#retired }
    const { retired = [] } = retiredAfter(before, keys)
    await this.#save(ring, retired)
    this.#ring = ring
    this.#retired = retired
    mesh.setClusterKeys(keys)
    datagrams.setClusterKeys(keys)
    this.changes++
    const { fingerprints, removed } = summary
    log.info(
      { fingerprints, removed },
      `keyring changed: ${fingerprints.join(', ')}; the first key is in use`,
    )
  }

  /** Keys that were added to the file by hand stay there until they are installed. */
  async #save({ keys, removed, useVersion }: Ring, retired: readonly string[]): Promise<void> {
    const added = (await this.keysInFile()).filter(
      ({ fingerprint }) =>
        !removed.includes(fingerprint) && !keys.some((key) => key.fingerprint === fingerprint),
    )
    await saveKeyring(this.#deps.folderPath, {
      keys: [...keys, ...added].slice(0, keysMax).map(({ key }) => key),
      removed,
      useVersion,
      retired,
    })
  }
}

function describeKey(key: Uint8Array): RingKey {
  return { key, fingerprint: keyFingerprint(key) }
}
