/**
 * Downloads a whole result. The answer goes to a file in the browser's private storage and from
 * there to the reader's downloads, so that the page never holds it in memory.
 */
import { type Problem, problemOf, RequestProblem, requestQuery } from './node-requests.ts'
import type { Statement } from './statement-history.ts'

export const DOWNLOAD_FORMATS = {
  csv: { words: 'CSV', accept: 'text/csv', ending: 'csv', options: {} },
  spreadsheet: {
    words: 'CSV for spreadsheets',
    accept: 'text/csv',
    ending: 'csv',
    // Cells that begin like a formula stay text.
    options: { escapeFormulas: true },
  },
  json: { words: 'JSON', accept: 'application/json', ending: 'json', options: {} },
} as const
export type DownloadFormat = keyof typeof DOWNLOAD_FORMATS

const folderName = 'downloads'
/** Time for the browser to copy a file, after which the private one is deleted. */
const deleteAfterMs = 600_000

/**
 * @param onBytes receives the size so far
 * @throws RequestProblem when the node refuses the query or breaks it off
 */
export async function downloadResult(
  { database, sql, timeoutMs }: Statement & { readonly timeoutMs: number },
  format: DownloadFormat,
  { signal, onBytes }: { readonly signal: AbortSignal; onBytes(bytes: number): void },
): Promise<void> {
  const folder = await openFolder()
  const { accept, ending, options } = DOWNLOAD_FORMATS[format]
  const response = await requestQuery({ database, sql, timeoutMs, ...options }, accept, signal)
  if (!response.ok)
    throw new RequestProblem(
      response.status,
      problemOf(response.status, await response.json().catch(() => null)),
    )
  const name = `${database}-${new Date().toISOString().slice(0, 19).replaceAll(':', '-')}.${ending}`
  const privateName = crypto.randomUUID()
  const handle = await folder.getFileHandle(privateName, { create: true })
  let bytes = 0
  const counted = new TransformStream<Uint8Array<ArrayBuffer>, Uint8Array<ArrayBuffer>>({
    transform: (chunk, controller) => {
      onBytes((bytes += chunk.length))
      controller.enqueue(chunk)
    },
  })
  try {
    await response.body?.pipeThrough(counted).pipeTo(await handle.createWritable(), { signal })
    const file = await handle.getFile()
    if (format === 'json') await checkEnd(file)
    save(file, name)
  } catch (error) {
    await folder.removeEntry(privateName).catch(() => undefined)
    throw error instanceof RequestProblem || signal.aborted ? error : broken
  }
  setTimeout(() => void folder.removeEntry(privateName).catch(() => undefined), deleteAfterMs)
}

const broken = new RequestProblem(200, {
  code: '',
  message: 'The result broke off, and nothing was saved.',
  nextStep:
    'Look for the reason in the list of failed queries. A result over HTTP has at most http.rowsMax rows; rdb db:query has no limit.',
})

/** Deletes the private files of earlier pages. */
export async function forgetDownloads(): Promise<void> {
  const root = await navigator.storage?.getDirectory()
  await root?.removeEntry(folderName, { recursive: true })
}

async function openFolder(): Promise<FileSystemDirectoryHandle> {
  // Browsers offer private storage only on https and on localhost.
  if (!isSecureContext || navigator.storage?.getDirectory === undefined)
    throw new RequestProblem(0, {
      code: '',
      message: 'This browser saves results only from pages on https or localhost.',
      nextStep: 'Use rdb db:query with --format csv instead.',
    } satisfies Problem)
  const root = await navigator.storage.getDirectory()
  return await root.getDirectoryHandle(folderName, { create: true })
}

/** A JSON answer whose query failed midway ends with the error. */
async function checkEnd(file: File): Promise<void> {
  const end = await file.slice(-10_000).text()
  const [, error] = /\],"stats":null,"error":(\{.*\})\}\s*$/.exec(end) ?? []
  if (error !== undefined) throw new RequestProblem(200, problemOf(200, JSON.parse(error)))
}

function save(file: File, name: string): void {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(file)
  link.download = name
  link.click()
  setTimeout(() => URL.revokeObjectURL(link.href), deleteAfterMs)
}
