import { postSession, RequestProblem } from '../state/node-requests.ts'
import { byId, setText } from './elements.ts'

/** Prepares the form that asks for the node's token, and returns how to open it. */
export function createSignIn(signedIn: () => void): () => void {
  const dialog = byId<HTMLDialogElement>('sign-in')
  const token = byId<HTMLInputElement>('sign-in-token')
  const problem = byId('sign-in-problem')

  async function submit(): Promise<void> {
    setText(problem, '')
    try {
      await postSession(token.value.trim())
    } catch (error) {
      const isAnswered = error instanceof RequestProblem
      const isWrong = isAnswered && error.status === 401
      const text = isAnswered ? error.message : 'Cannot reach the node.'
      setText(problem, isWrong ? 'This is not the token of this node.' : text)
      token.select()
      return
    }
    token.value = ''
    dialog.close()
    signedIn()
  }

  byId('sign-in-form').addEventListener('submit', (event) => {
    event.preventDefault()
    void submit()
  })
  return () => {
    if (!dialog.open) dialog.showModal()
  }
}
