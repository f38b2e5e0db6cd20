/**
 * The keyring as connection encrypters: stock Noise XX whose prologue contains the cluster key, the
 * cluster label and the wire version. The protocol name holds a digest of the three. A node that
 * lacks one of them fails the handshake before anything else is exchanged. During a key rotation
 * both keys work, because multistream-select settles on a name that both sides have.
 *
 * Anyone who records a handshake can guess its prologue offline, so a key must be 32 random bytes
 * and never a password.
 */
import type { NoiseComponents } from '@chainsafe/libp2p-noise'
import type { ConnectionEncrypter } from '@libp2p/interface'
import { MeshError } from '../../../../base/errors.ts'
import {
  clusterDigest,
  clusterKeyBytes,
  defaultClusterLabel,
  keyFingerprint,
} from '../../cluster.ts'
import { guardedNoise } from '../../identity/guarded-noise.ts'
import type { IdentityGuard } from '../../identity/identity-guard.ts'
import {
  createInviting,
  createRefusing,
  type InvitationHost,
  type EncrypterFactory,
} from './invitations.ts'
import { ownUserOnly } from './own-user-only.ts'
import { createStrangerEncrypter, type Knock } from './stranger.ts'

export interface EncryptersDeps {
  /** Cluster keys, the one in use first. */
  readonly keys: readonly Uint8Array[]
  readonly label: string
  readonly onKnock: (knock: Knock) => void
  /** Absent in a client. */
  readonly guard?: IdentityGuard | null
  /** Whether a keyless handshake may be with anybody, and not only the same Unix user. */
  readonly isOpen: boolean
}

/** Invitations whose secrets let a node ask for the keys. */
export interface OpenInvitations {
  readonly secrets: readonly Uint8Array[]
  readonly host: InvitationHost
}

/** The protocol name of a key's encrypter: 8 digits stand for key, label and wire version. */
export function encrypterProtocol(key: Uint8Array, label: string = defaultClusterLabel): string {
  return `/noise/reedbase-${clusterDigest('reedbase noise name v1', label, key).toString('hex').slice(0, 8)}`
}

/** One encrypter per key. A dial offers them in the keyring's order; a listener accepts any. */
export class Encrypters {
  readonly #label: string
  readonly #stranger: ConnectionEncrypter
  readonly #guard: IdentityGuard | null
  readonly #isOpen: boolean
  #keys: readonly Uint8Array[]
  #invitations: OpenInvitations | null = null
  #components: NoiseComponents | null = null

  /** @throws MeshError ERR_KEYRING_DAMAGED for a key that is not 32 bytes or occurs twice */
  constructor({ keys, label, onKnock, guard = null, isOpen }: EncryptersDeps) {
    checkKeys(keys)
    this.#keys = keys
    this.#label = label
    this.#guard = guard
    this.#isOpen = isOpen
    const fingerprints = (): string[] => this.#keys.map((key) => keyFingerprint(key).slice(0, 8))
    this.#stranger = createStrangerEncrypter(
      () => ({ label, fingerprints: fingerprints() }),
      onKnock,
    )
  }

  /** Factories for libp2p, which calls each once. `setKeys` changes the map that libp2p fills. */
  factories(): EncrypterFactory[] {
    return this.#offered().map((create) => (components) => {
      this.#components = components
      return create(components)
    })
  }

  /** Protocol names of the current keys. */
  get protocols(): readonly string[] {
    return this.#keys.map((key) => encrypterProtocol(key, this.#label))
  }

  get keys(): readonly Uint8Array[] {
    return this.#keys
  }

  /**
   * Makes handshakes offer and accept these keys. Connections stay. A handshake that is choosing a
   * removed key fails and is dialled again.
   * @throws MeshError ERR_KEYRING_DAMAGED
   */
  setKeys(keys: readonly Uint8Array[]): void {
    checkKeys(keys)
    this.#keys = keys
    this.#refresh()
  }

  /** Makes handshakes accept these invitations, and refuse all others with a reason. */
  setInvitations(invitations: OpenInvitations): void {
    this.#invitations = invitations
    this.#refresh()
  }

  #refresh(): void {
    const components = this.#components
    if (components === null) return
    const live = components.upgrader.getConnectionEncrypters()
    live.clear()
    for (const create of this.#offered()) {
      const encrypter = create(components)
      live.set(encrypter.protocol, encrypter)
    }
  }

  /**
   * Returns the encrypters in the order in which a dial offers them. Two nodes share at least the
   * one for strangers, so they never settle on one for invitations, which only joining nodes ask
   * for.
   */
  #offered(): EncrypterFactory[] {
    const { secrets = [], host = null } = this.#invitations ?? {}
    return [
      ...(this.#keys.length > 0 || this.#isOpen ? this.#noises() : this.#noises().map(ownUserOnly)),
      () => this.#stranger,
      ...(host === null
        ? []
        : [
            ...secrets.map((secret) => createInviting(secret, this.#label, host)),
            () => createRefusing(host),
          ]),
    ]
  }

  /** An empty ring with the default label means stock Noise, which any libp2p node speaks. */
  #noises(): EncrypterFactory[] {
    const keys = this.#keys.length === 0 ? [new Uint8Array(0)] : this.#keys
    if (this.#keys.length === 0 && this.#label === defaultClusterLabel)
      return [guardedNoise(this.#guard, {})]
    return keys.map((key) => {
      const create = guardedNoise(this.#guard, {
        prologueBytes: clusterDigest('reedbase noise prologue v2', this.#label, key),
      })
      const protocol = encrypterProtocol(key, this.#label)
      return (components) => Object.assign(create(components), { protocol })
    })
  }
}

function checkKeys(keys: readonly Uint8Array[]): void {
  const fingerprints = new Set<string>()
  for (const key of keys) {
    if (key.length !== clusterKeyBytes)
      throw new MeshError(
        'ERR_KEYRING_DAMAGED',
        `A cluster key has ${key.length} bytes; ${clusterKeyBytes} are needed.`,
      )
    const fingerprint = keyFingerprint(key)
    if (fingerprints.has(fingerprint))
      throw new MeshError('ERR_KEYRING_DAMAGED', `The keyring holds the key ${fingerprint} twice.`)
    fingerprints.add(fingerprint)
  }
}
