/** The open connections of a pool that nobody has: a stack for each role, the latest on top. */
import type { PooledConnection } from './pooled-connection.ts'

const NONE: readonly PooledConnection[] = []

export class IdleConnections {
  readonly #byRole = new Map<PooledConnection['roleId'], PooledConnection[]>()

  get all(): PooledConnection[] {
    return [...this.#byRole.values()].flat().filter(({ slot }) => slot.state === 'idle')
  }

  /** It may have connections that the budget has just taken, in order to close them. */
  stackOf(roleId: PooledConnection['roleId']): readonly PooledConnection[] {
    return this.#byRole.get(roleId) ?? NONE
  }

  add(on: PooledConnection): void {
    const stack = this.#byRole.get(on.roleId)
    if (stack === undefined) this.#byRole.set(on.roleId, [on])
    else stack.push(on)
  }

  /** Call it when the connection is used. */
  take(on: PooledConnection): void {
    const stack = this.#byRole.get(on.roleId)
    if (stack?.at(-1) === on) stack.pop()
    else if (stack?.includes(on) === true) stack.splice(stack.indexOf(on), 1)
  }

  /** Call it when the connection closes. */
  delete(on: PooledConnection): void {
    this.take(on)
    if (this.stackOf(on.roleId).length === 0) this.#byRole.delete(on.roleId)
  }
}
