/**
 * Makes a list one stop of the Tab key. The arrow keys, Home and End move within it.
 * @param list element whose direct children come and go
 * @param selector the focusable elements in it
 */
export function makeSingleTabStop(list: HTMLElement, selector: string): void {
  let stop: HTMLElement | null = null
  const items = (): HTMLElement[] => [...list.querySelectorAll<HTMLElement>(selector)]
  const moveTo = (item: HTMLElement): void => {
    if (stop !== item) stop?.setAttribute('tabindex', '-1')
    stop = item
    item.setAttribute('tabindex', '0')
  }
  const refresh = (): void => {
    const all = items()
    for (const item of all) if (item !== stop) item.setAttribute('tabindex', '-1')
    const [first] = all
    if (first !== undefined && (stop === null || !list.contains(stop))) moveTo(first)
  }
  list.addEventListener('focusin', ({ target }) => {
    if (target instanceof HTMLElement && target.matches(selector)) moveTo(target)
  })
  list.addEventListener('keydown', (event) => {
    const all = items()
    const index = all.indexOf(event.target as HTMLElement)
    const next = nextIndex(event.key, index, all.length)
    if (index < 0 || next === null) return
    event.preventDefault()
    all[next]?.focus()
  })
  new MutationObserver(refresh).observe(list, { childList: true })
  refresh()
}

/** Returns null for keys that do not move. */
function nextIndex(key: string, index: number, length: number): number | null {
  switch (key) {
    case 'ArrowDown':
    case 'ArrowRight':
      return Math.min(length - 1, index + 1)
    case 'ArrowUp':
    case 'ArrowLeft':
      return Math.max(0, index - 1)
    case 'Home':
      return 0
    case 'End':
      return length - 1
    default:
      return null
  }
}
