/** A first-in, first-out list whose items can leave from anywhere in O(1). */

/** An item is in at most one chain. */
export interface Chained<Item extends Chained<Item>> {
  chain: Chain<Item> | null
  before: Item | null
  behind: Item | null
}

export class Chain<Item extends Chained<Item>> {
  first: Item | null = null
  last: Item | null = null
  length = 0

  append(item: Item): void {
    item.chain = this
    item.before = this.last
    item.behind = null
    if (this.last === null) this.first = item
    else this.last.behind = item
    this.last = item
    this.length++
  }

  prepend(item: Item): void {
    item.chain = this
    item.before = null
    item.behind = this.first
    if (this.first === null) this.last = item
    else this.first.before = item
    this.first = item
    this.length++
  }

  /** @param item must be in this chain */
  remove(item: Item): void {
    if (item.before === null) this.first = item.behind
    else item.before.behind = item.behind
    if (item.behind === null) this.last = item.before
    else item.behind.before = item.before
    item.chain = null
    item.before = null
    item.behind = null
    this.length--
  }
}
