/** Finds and freezes the processes below a server or a node that the bench has started. */
import { readFileSync } from 'node:fs'
import { signalAll } from '../../lab/postgres/folder.ts'

export function childrenOf(pid: number): number[] {
  return (readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []).map(Number)
}

/** Freezes a process and its children. Their sockets stay open, and nothing answers. */
export function freeze(pid: number, undo: AsyncDisposableStack): void {
  undo.defer(() => signalAll([pid], 'SIGCONT'))
  signalAll([pid], 'SIGSTOP')
  freezeChildren(pid, undo)
}

export function freezeChildren(pid: number, undo: AsyncDisposableStack): void {
  // The children are listed again, because a node replaces a frozen engine.
  undo.defer(() => signalAll(childrenOf(pid), 'SIGCONT'))
  signalAll(childrenOf(pid), 'SIGSTOP')
}
