import type { ServerLink } from '../../../../engines/postgres/links/server-link.ts'
import type { SessionConnection } from '../links/kept-links.ts'
import type { SessionConsistency } from './session-consistency.ts'

/** Wraps a link, and tells the session whether its target still fits. */
export class RoutedLink implements ServerLink {
  readonly #link: ServerLink
  readonly #consistency: SessionConsistency
  readonly #setAside: () => void
  readonly #fits: () => boolean
  readonly state: ServerLink['state']
  readonly isForSession: boolean

  constructor(
    { link, setAside }: SessionConnection,
    consistency: SessionConsistency,
    fits: () => boolean,
  ) {
    this.#consistency = consistency
    this.#setAside = setAside
    this.#link = link
    this.#fits = fits
    this.isForSession = link.isForSession
    this.state = link.state
  }

  fits(): boolean {
    return this.#fits()
  }

  write(messages: Buffer): boolean {
    this.#consistency.handleSent()
    return this.#link.write(messages)
  }

  pause(): void {
    this.#link.pause()
  }

  resume(): void {
    this.#link.resume()
  }

  cancel(): void {
    this.#link.cancel()
  }

  park(): void {
    this.#consistency.handleIdle()
    this.#link.park()
  }

  setAside(): void {
    this.#consistency.handleIdle()
    this.#setAside()
  }

  unpark(): boolean {
    return this.#link.unpark()
  }

  mayPin(): boolean {
    return this.#link.mayPin()
  }

  pin(): void {
    this.#link.pin()
  }

  unpin(): void {
    this.#link.unpin()
  }

  release(state: 'clean' | 'dirty' | 'broken', nextSettings?: string): void {
    // A statement that is cut off may still commit.
    if (state === 'broken') this.#consistency.handleAnswer()
    this.#consistency.handleIdle()
    this.#link.release(state, nextSettings)
  }
}
