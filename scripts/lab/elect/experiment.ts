/** The settings and figures of an experiment on the coordination group. */
import type { Cluster } from './cluster.ts'

export interface ElectFigure {
  readonly name: string
  /** The measured value; Infinity if the experiment did not finish in time. */
  readonly value: number
  readonly unit: 'ms' | 'count'
  /** Highest accepted value for this project; null for no limit. */
  readonly target: number | null
}

export interface ElectSettings {
  readonly runs: number
  /** Duration of the load. */
  readonly seconds: number
  /** The short form runs on shared machines, so it judges nothing that a stall can cause. */
  readonly isShort: boolean
  readonly progress: (text: string) => void
}

export type ElectExperiment = (
  cluster: Cluster,
  settings: ElectSettings,
) => Promise<readonly ElectFigure[]>
