/**
 * Tracks saves under way (thesis 10.2.1). A voter continues while its disk writes. Only messages
 * that promise something, an accepted append or a vote, wait for the disk.
 */
interface Save {
  readonly number: number
  /** Index of the last entry that is on disk after this save, and still in the log. */
  lastIndex: number
}

export class Saves {
  #issued = 0
  #done = 0
  #underWay: Save[] = []
  #lastIndex: number

  constructor(lastIndex: number) {
    this.#lastIndex = lastIndex
  }

  /** Number of the save after which everything so far is on disk; 0 if it is already. */
  get latest(): number {
    return this.#done === this.#issued ? 0 : this.#issued
  }

  /** Number of the save that will contain the changes of the current input. */
  get next(): number {
    return this.#issued + 1
  }

  /** Index of the last entry on disk. */
  get lastIndex(): number {
    return this.#lastIndex
  }

  isDone(number: number): boolean {
    return number <= this.#done
  }

  issue(lastIndex: number): number {
    this.#underWay.push({ number: ++this.#issued, lastIndex })
    return this.#issued
  }

  /** Ignores earlier saves of entries from `index` on, because other entries will replace them. */
  forget(index: number): void {
    for (const save of this.#underWay) save.lastIndex = Math.min(save.lastIndex, index - 1)
    this.#lastIndex = Math.min(this.#lastIndex, index - 1)
  }

  finish(number: number): void {
    while (this.#underWay[0] !== undefined && this.#underWay[0].number <= number) {
      const save = this.#underWay.shift() as Save
      this.#done = save.number
      this.#lastIndex = Math.max(this.#lastIndex, save.lastIndex)
    }
  }
}
