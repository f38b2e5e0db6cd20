import { BUCKET_URL } from '../options.ts'
import { openBucket } from './bucket-store.ts'
import { FolderStore } from './folder-store.ts'
import type { ObjectStore } from './object-store.ts'

/** The store's calls fail once the signal has aborted. */
export async function openStore(url: string, signal: AbortSignal): Promise<ObjectStore> {
  return BUCKET_URL.test(url) ? await openBucket(url, signal) : new FolderStore(url, signal)
}
