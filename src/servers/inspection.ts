/** The parts of the running node that every server for clients uses. */
import type { ClientRights } from '../query-protocol/core/client-rights.ts'
import type { QueryResponse } from '../query-protocol/types.ts'
import type { QueryRequest } from '../query-protocol/wire/types.ts'
import type { NodeInspection } from '../monitoring/inspection.ts'

export interface ServerInspection extends Pick<
  NodeInspection,
  'peerId' | 'name' | 'clock' | 'log' | 'onClose'
> {
  /** Ports of the servers for clients before this restart; null where there was none. */
  readonly formerPorts: { readonly http: number | null; readonly postgres: number | null }
  connectedPeers(): readonly string[]
  /**
   * Treats the query like one from a local client. `rights`: of a client with credentials; null or
   * absent allows everything.
   * @throws MeshError
   */
  query(
    request: QueryRequest,
    signal: AbortSignal,
    rights?: ClientRights | null,
  ): Promise<QueryResponse>
  /**
   * Calls `drain` when the node begins to stop, together with the drain of its queries. It resolves
   * when clients have their answers, at the latest after `boundMs`.
   */
  onDrain(drain: (boundMs: number) => Promise<void>): void
}
