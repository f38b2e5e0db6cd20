/** The buttons with which a browser signs in and out. */
import { deleteSession, hasSession } from '../state/node-requests.ts'
import type { View } from '../state/store.ts'
import { byId, setText } from './elements.ts'

interface SessionViewDeps {
  readonly signIn: () => void
  /** Deletes what the browser has stored for the user. */
  readonly forget: () => void
}

export function createSessionView({ signIn, forget }: SessionViewDeps): View {
  const [signInButton, signOutButton] = [byId('open-sign-in'), byId('sign-out')]
  // All tabs of this node share the session. Only a new page is sure to hold none of its data.
  const tabs = new BroadcastChannel('reedbase.sign-out')
  const clear = (): void => {
    forget()
    location.reload()
  }
  tabs.addEventListener('message', clear)
  signInButton.addEventListener('click', signIn)
  signOutButton.addEventListener('click', () => {
    deleteSession().then(
      () => {
        tabs.postMessage(null)
        clear()
      },
      () => setText(signOutButton, 'Sign out (failed, try again)'),
    )
  })
  return ({ connection: { phase } }, before) => {
    if (phase === before?.connection.phase) return
    signInButton.hidden = phase !== 'signed-out'
    if (phase === 'signed-out') {
      signOutButton.hidden = true
      signIn()
    }
    // A page that cannot ask offers the button, which does no harm without a session.
    if (phase === 'live')
      void hasSession()
        .catch(() => true)
        .then((has) => (signOutButton.hidden = !has))
  }
}
