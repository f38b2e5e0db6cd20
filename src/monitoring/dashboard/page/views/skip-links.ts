/**
 * Moves the focus to the part that a skip link names. The URL keeps its hash, which names the page.
 */
export function followSkipLinks(links: HTMLElement): void {
  links.addEventListener('click', (event) => {
    const link = event.target instanceof Element ? event.target.closest('a') : null
    const part = document.getElementById(link?.hash.slice(1) ?? '')
    if (part === null) return
    event.preventDefault()
    const inside = part.querySelector<HTMLElement>('a[href], button, summary, input')
    const target = part.tabIndex >= 0 || part.id === 'main' ? part : (inside ?? part)
    target.focus()
    target.scrollIntoView({ block: 'nearest' })
  })
}
