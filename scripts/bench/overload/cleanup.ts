/** Removes the hosts and processes of the bench, also after a failure or a signal. */
import { Host } from './host.ts'

/** Takes a step that undoes something. The steps run in reverse order. */
export type Defer = (undo: () => Promise<void>) => void

const undos: Array<() => Promise<void>> = []
let undoing = Promise.resolve()
let lastHost = 0

export const defer: Defer = (undo) => undos.push(undo)

/** Runs in turns, since a signal also makes the measuring fail, which cleans up as well. */
export function undoAll(): Promise<void> {
  return (undoing = undoing.then(async () => {
    for (let undo = undos.pop(); undo !== undefined; undo = undos.pop()) await undo()
  }))
}

export function createHosts(count: number, cores?: number, periodUs?: number): Host[] {
  return Array.from({ length: count }, () => {
    const host = new Host(`host${++lastHost}`, cores, periodUs)
    defer(() => host.remove())
    return host
  })
}
