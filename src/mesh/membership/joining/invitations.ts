/** Issues invitations, and gives the cluster keys to the nodes that bring one. */
import { randomBytes } from 'node:crypto'
import { hostPort, parseAddress } from '../../transport/libp2p/connections/address.ts'
import {
  type InvitationHost,
  invitationId,
  type InvitationRefusal,
} from '../../transport/libp2p/handshake/invitations.ts'
import type { Mesh } from '../../transport/libp2p/mesh.ts'
import {
  INVITATION_MS_MAX,
  INVITATION_MS_MIN,
  Invitations,
  OPEN_INVITATIONS_MAX,
} from './core/invitations.ts'
import { MeshError } from '../../../base/errors.ts'
import type { Clock } from '../../../base/time/clock.ts'
import type { Log } from '../../../base/log.ts'
import { defaultClusterLabel } from '../../transport/cluster.ts'
import {
  INVITATION_ADDRESSES_MAX,
  INVITATION_SECRET_BYTES,
  writeInvitation,
} from './wire/invitation.ts'
import type { InvitationView } from './views.ts'
import { writeHostPort } from '../../../base/options/values.ts'
import { MachineTimer } from '../../../base/time/machine-timer.ts'
import { isLoopback } from '../../transport/host-addresses.ts'

interface InvitationServiceDeps {
  readonly mesh: Pick<Mesh, 'peerId' | 'multiaddrs' | 'setInvitations'>
  readonly cluster: string
  /** True when nodes need no cluster key to join from other hosts. */
  readonly isInsecure: boolean
  /** The keyring in the form of the keys protocol. */
  readonly keys: () => Uint8Array
  readonly isAllowed: (peerId: string) => boolean
  readonly clock: Clock
  readonly log: Log
}

export class InvitationService implements InvitationHost {
  readonly #deps: InvitationServiceDeps
  readonly #invitations = new Invitations()
  readonly #secrets = new Map<string, Uint8Array>()
  readonly #timer: MachineTimer
  readonly counters = {
    invitationsIssued: 0,
    invitationsUsed: 0,
    /** Nodes that brought an invitation that was not open, or that the peer lists exclude. */
    invitationsRefused: 0,
  }

  constructor(deps: InvitationServiceDeps) {
    this.#deps = deps
    this.#timer = new MachineTimer(deps.clock, this.#invitations, (nowMs) => {
      this.#invitations.handleTimeout(nowMs)
      this.#offer()
    })
    this.#offer()
  }

  stop(): void {
    this.#timer.stop()
  }

  /** @throws MeshError ERR_OPTION_INVALID, ERR_OVERLOADED when too many invitations are open */
  invite(forMs: number): InvitationView {
    if (!(forMs >= INVITATION_MS_MIN && forMs <= INVITATION_MS_MAX))
      throw new MeshError(
        'ERR_OPTION_INVALID',
        `an invitation is valid from ${INVITATION_MS_MIN} to ${INVITATION_MS_MAX} ms, not for ${forMs}`,
      )
    const { mesh, cluster, clock, log } = this.#deps
    const secret = new Uint8Array(randomBytes(INVITATION_SECRET_BYTES))
    const id = invitationId(secret, cluster)
    if (!this.#invitations.issue(clock.nowMs(), id, forMs))
      throw new MeshError('ERR_OVERLOADED', `${OPEN_INVITATIONS_MAX} invitations are open`, {
        nextStep: 'Close those that nobody needs with rdb invite --revoke.',
      })
    this.#secrets.set(id, secret)
    this.counters.invitationsIssued++
    this.#offer()
    const view = this.#view(id, clock.nowMs() + forMs)
    const invitation = writeInvitation({
      secret,
      peerId: mesh.peerId,
      label: cluster,
      addresses: view.addresses,
    })
    log.info({ invitation: id, forMs }, 'an invitation was issued; it admits one node')
    return { ...view, invitation, command: this.#command(invitation, view.isLocalOnly) }
  }

  /** Open invitations, the oldest first. */
  list(): InvitationView[] {
    const { clock } = this.#deps
    return this.#invitations
      .open(clock.nowMs())
      .map(({ id, expiresMs }) => this.#view(id, expiresMs))
  }

  /** Closes the invitations whose id begins with `id`, or all with null. Returns them. */
  revoke(id: string | null): InvitationView[] {
    const nowMs = this.#deps.clock.nowMs()
    const revoked = this.list().filter(
      (view) => (id === null || view.id.startsWith(id)) && this.#invitations.revoke(nowMs, view.id),
    )
    this.#offer()
    return revoked
  }

  readonly admit = (id: string, peerId: string): Uint8Array | InvitationRefusal => {
    const { isAllowed, keys, clock, log } = this.#deps
    const isDenied = !isAllowed(peerId)
    if (!isDenied && this.#invitations.claim(clock.nowMs(), id)) return keys()
    log.warn({ peerId, invitation: id, isDenied }, 'refused a node that brought an invitation')
    return isDenied ? this.#refuse('denied') : this.refusalOf(id)
  }

  readonly settle = (id: string, peerId: string, isStored: boolean): void => {
    const { clock, log } = this.#deps
    this.#invitations.settle(clock.nowMs(), id, isStored)
    if (isStored) {
      this.counters.invitationsUsed++
      log.info({ peerId, invitation: id }, 'an invitation admitted a node')
    }
    this.#offer()
  }

  readonly refusalOf = (id: string): InvitationRefusal => {
    const state = this.#invitations.stateOf(this.#deps.clock.nowMs(), id)
    return this.#refuse(state === 'open' ? 'unknown' : state)
  }

  #refuse(refusal: InvitationRefusal): InvitationRefusal {
    this.counters.invitationsRefused++
    return refusal
  }

  /** Lets handshakes accept exactly the open invitations. */
  #offer(): void {
    const open = new Set(this.#invitations.open(this.#deps.clock.nowMs()).map(({ id }) => id))
    for (const id of this.#secrets.keys()) if (!open.has(id)) this.#secrets.delete(id)
    this.#deps.mesh.setInvitations({ secrets: [...this.#secrets.values()], host: this })
    this.#timer.rearm()
  }

  #view(id: string, expiresMs: number): InvitationView {
    const { mesh, clock } = this.#deps
    const own = mesh
      .multiaddrs()
      .flatMap((address) => hostPort(parseAddress(address)) ?? [])
      .filter(({ host }) => !host.startsWith('fe80:'))
    const outside = own.filter(({ host }) => !isLoopback(host))
    return {
      id,
      invitation: null,
      command: null,
      addresses: (outside.length > 0 ? outside : own)
        .slice(0, INVITATION_ADDRESSES_MAX)
        .map(writeHostPort),
      expiresWallMs: clock.wallMs() + expiresMs - clock.nowMs(),
      isLocalOnly: outside.length === 0,
    }
  }

  /** The arguments of `rdb` that start the invited node with the settings that it must share. */
  #command(invitation: string, isLocalOnly: boolean): string[] {
    const { cluster, isInsecure } = this.#deps
    return [
      'start',
      ...(cluster === defaultClusterLabel ? [] : ['--cluster', cluster]),
      ...(isInsecure && !isLocalOnly ? ['--insecure'] : []),
      '--join',
      invitation,
    ]
  }
}
