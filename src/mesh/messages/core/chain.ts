/** A doubly linked FIFO list whose items can be removed from anywhere in O(1). */

/** An item is in at most one chain. */
export interface Chained<Item extends Chained<Item>> {
  chain: Chain<Item> | null
  previous: Item | null
  next: Item | null
}

export class Chain<Item extends Chained<Item>> {
  first: Item | null = null
  last: Item | null = null
  length = 0

  append(item: Item): void {
    item.chain = this
    item.previous = this.last
    item.next = null
    if (this.last === null) this.first = item
    else this.last.next = item
    this.last = item
    this.length++
  }

  prepend(item: Item): void {
    item.chain = this
    item.previous = null
    item.next = this.first
    if (this.first === null) this.last = item
    else this.first.previous = item
    this.first = item
    this.length++
  }

  /** @param item must be in this chain */
  remove(item: Item): void {
    if (item.previous === null) this.first = item.next
    else item.previous.next = item.next
    if (item.next === null) this.last = item.previous
    else item.next.previous = item.previous
    item.chain = null
    item.previous = null
    item.next = null
    this.length--
  }
}
