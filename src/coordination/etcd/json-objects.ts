/**
 * Splits the JSON objects of a stream. Most versions of etcd separate them by line ends, but some
 * of etcd 3.3 by nothing.
 */
const quote = 0x22
const backslash = 0x5c
const opening = 0x7b
const closing = 0x7d

export class JsonObjects {
  /** Text of the object that is still incomplete. */
  #text = ''
  /** Length of the text that was already examined. */
  #examined = 0
  #depth = 0
  #isInString = false

  /** Returns the objects that this text completes. @throws Error if it is not JSON */
  push(text: string): unknown[] {
    this.#text += text
    const objects: unknown[] = []
    let start = 0
    let at = this.#examined
    for (; at < this.#text.length; at++) {
      const character = this.#text.charCodeAt(at)
      if (this.#isInString) {
        if (character === backslash) at++
        else if (character === quote) this.#isInString = false
      } else if (character === quote) this.#isInString = true
      else if (character === opening) this.#depth++
      else if (character === closing && --this.#depth <= 0) {
        objects.push(JSON.parse(this.#text.slice(start, at + 1)))
        start = at + 1
      }
    }
    this.#text = this.#text.slice(start)
    this.#examined = at - start
    if (this.#depth === 0 && this.#text.trim() !== '') throw new Error('the answer is not JSON')
    return objects
  }

  /** Characters of the object that is still incomplete. */
  get pendingCharacters(): number {
    return this.#text.length
  }
}
