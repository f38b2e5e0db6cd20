import { expect, it } from 'vitest'
import { Inbox } from '../../../src/postgres-relay/inbox.ts'
import { clientMessages, shownFromClient } from '../../support/postgres-transcripts.ts'

it('the start of a batch waits for its end, where reads and writes go apart', () => {
  let isSplit = true
  const inbox = new Inbox(() => isSplit)
  const due = (...messages: string[]) =>
    inbox.add(clientMessages(...messages), false) ? shownFromClient(inbox.take().messages) : []
  expect(due('Q one', 'P a two')).toEqual(['Q one'])
  expect(due('B a')).toEqual([])
  expect(due('S')).toEqual(['P a two', 'B a', 'S'])
  isSplit = false
  expect(due('P b three')).toEqual(['P b three'])
  expect([inbox.isEmpty, inbox.bytes]).toEqual([true, 0])
})

it('a Terminate makes all before it due, and nothing follows it', () => {
  const inbox = new Inbox(() => true)
  inbox.add(clientMessages('P a one'), false)
  expect(inbox.add(clientMessages('X', 'Q two'), false)).toBe(true)
  expect(inbox.add(clientMessages('Q three'), false)).toBe(false)
  expect(shownFromClient(inbox.take().messages)).toEqual(['P a one'])
  expect([inbox.isTerminated, inbox.isClear]).toEqual([true, true])
})
