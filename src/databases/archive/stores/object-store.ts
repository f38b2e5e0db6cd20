/** The bucket or folder that holds an archive. Every call may throw MeshError ERR_ARCHIVE. */
export interface ObjectStore {
  readonly url: string
  /** The server's clock at its last answer. Absent if the store has no clock of its own. */
  readonly answeredWallMs?: number | undefined
  /** Returns null if there is no such object. */
  get(key: string): Promise<Uint8Array | null>
  /** The object appears whole or not at all. */
  put(key: string, bytes: Uint8Array): Promise<void>
  /** Like `put`, but changes nothing and returns false if the object exists. */
  create(key: string, bytes: Uint8Array): Promise<boolean>
  /** Yields, in sorted order, the objects and folders in a folder that begin with `start`. */
  list(folder: string, start?: string): AsyncIterable<string>
  delete(key: string): Promise<void>
  /** No write makes its own folder, because the drive may have left an empty mount point. */
  makeFolder(folder: string): Promise<void>
  /** Tries each kind of call on a small object. Returns warnings. Call it before `create`. */
  check(): Promise<string[]>
}
