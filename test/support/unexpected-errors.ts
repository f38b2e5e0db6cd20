/**
 * Fails a test in which the product has contained an unexpected error. Without this, containing
 * errors would hide them from the tests.
 */
import { afterAll, afterEach, expect } from 'vitest'
import { watchUnexpected } from '../../src/base/background.ts'

const seen: Error[] = []

/** Call it before each test file. */
export function failOnUnexpected(): void {
  seen.length = 0
  afterAll(watchUnexpected((error) => seen.push(error)))
  afterEach(() => {
    expect(takeUnexpected(), 'unexpected errors').toEqual([])
  })
}

/** Returns the errors since the last call. A test that causes one on purpose must take it. */
export function takeUnexpected(): Error[] {
  return seen.splice(0)
}
