/**
 * Classifies statements on a node without a server, with PostgreSQL's parser alone. Common built-in
 * functions count as reads, and all other functions as writes.
 */
import type { Access } from '../../engine.ts'
import { StatementClassifier } from './classifier.ts'

export interface OfflineClassifier {
  /** @throws MeshError as `StatementClassifier.inspect` */
  classify(sql: string): Promise<Access>
  close(): Promise<void>
}

export function createOfflineClassifier(): OfflineClassifier {
  const classifier = new StatementClassifier()
  return {
    classify: async (sql) => (await classifier.inspect(sql)).access,
    close: () => {
      classifier.close()
      return Promise.resolve()
    },
  }
}
