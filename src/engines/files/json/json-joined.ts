/**
 * Joins many JSON files into a few, for DuckDB to detect their types in. Its detection holds a
 * buffer of 32 MB for each file, however small, so that some dozens would use up the memory.
 */
import { randomUUID } from 'node:crypto'
import { createWriteStream } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { readBytes } from '../file-bytes.ts'
import type { JsonInput } from './json-input.ts'

/** Up to this many files are given to DuckDB's detection as they are. */
export const DETECTED_FILES_MAX = 4

type Form = 'array' | 'lines' | 'values'

/** Returns one input for each form of file, with the records of all files of that form. */
export async function joinInputs(
  inputs: readonly JsonInput[],
  scratchDir: string,
): Promise<JsonInput[]> {
  const forms: Form[] = []
  for (const input of inputs) forms.push(await formOf(input))
  const joined: JsonInput[] = []
  for (const [form, group] of Map.groupBy(inputs, (_, index) => forms[index])) {
    const path = join(scratchDir, `${randomUUID()}.json`)
    const text = form === 'array' ? asOneArray(group) : oneAfterAnother(group)
    await pipeline(text, createWriteStream(path, { highWaterMark: 2 ** 20 }))
    joined.push({ ...(group[0] as JsonInput), path })
  }
  return joined
}

async function formOf({ path, isLongArray }: JsonInput): Promise<Form> {
  if (isLongArray) return 'array'
  for await (const head of readBytes(path)) {
    const [first = '', second = ''] = head.toString('latin1').trim().split('\n', 2)
    if (first.startsWith('[') && second === '') return 'array'
    return /[^{[,]$/.test(first.trim()) ? 'lines' : 'values'
  }
  return 'lines'
}

async function* oneAfterAnother(inputs: readonly JsonInput[]): AsyncGenerator<Buffer | string> {
  for (const { path } of inputs) {
    yield* readBytes(path)
    yield '\n'
  }
}

async function* asOneArray(inputs: readonly JsonInput[]): AsyncGenerator<Buffer | string> {
  let separator = '[\n'
  for (const { path } of inputs) {
    // The last chunk is held back, because it has the closing bracket.
    let held: Buffer | null = null
    let isStarted = false
    for await (const chunk of readBytes(path)) {
      if (held === null) held = chunk.subarray(chunk.indexOf('[') + 1)
      else if (chunk.toString('latin1').trim() === '') held = Buffer.concat([held, chunk])
      else {
        yield isStarted ? '' : separator
        yield held
        isStarted = true
        held = chunk
      }
    }
    const rest = held?.subarray(0, held.lastIndexOf(']')) ?? Buffer.alloc(0)
    if (!isStarted && rest.toString('latin1').trim() === '') continue
    yield isStarted ? '' : separator
    yield rest
    separator = ',\n'
  }
  yield separator === '[\n' ? '[]' : '\n]'
}
