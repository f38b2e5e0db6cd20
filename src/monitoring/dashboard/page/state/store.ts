import { type Change, type DashboardState, INITIAL_STATE } from './dashboard-state.ts'

/** Draws a state; `before` is the last one drawn. */
export type View = (state: DashboardState, before: DashboardState | null) => void

/** Holds the state and draws it at most once a frame, and never while the page is hidden. */
export class Store {
  readonly #views: View[]
  #state = INITIAL_STATE
  #drawn: DashboardState | null = null
  #isDue = false

  constructor(views: View[]) {
    this.#views = views
    document.addEventListener('visibilitychange', () => this.#schedule())
    this.#schedule()
  }

  addView(view: View): void {
    this.#views.push(view)
    if (this.#drawn !== null) view(this.#drawn, null)
  }

  change(change: Change): void {
    this.#state = change(this.#state)
    this.#schedule()
  }

  #schedule(): void {
    if (this.#isDue || document.hidden || this.#state === this.#drawn) return
    this.#isDue = true
    requestAnimationFrame(() => {
      this.#isDue = false
      const before = this.#drawn
      this.#drawn = this.#state
      for (const view of this.#views) view(this.#drawn, before)
    })
  }
}
