/** The workloads, and the setups that each one compares. */
import { type Answer, Application } from './application.ts'
import { createHosts, defer } from './cleanup.ts'
import { withForeignLoad } from './foreign-load.ts'
import type { Host } from './host.ts'
import { PAGE_SETUPS, type PageSetupName, startPageSetups } from './page-setups.ts'
import { loopPages } from './pages.ts'
import { type System, type SystemName, SYSTEMS } from './systems.ts'

export type Setup = PageSetupName | SystemName
export type PageWorkload = 'pages' | 'begin' | 'foreign'
export type Workload = keyof typeof WORKLOADS

const pageSetups = Object.keys(PAGE_SETUPS) as PageSetupName[]

export const WORKLOADS = {
  pages: { title: 'Pages without BEGIN', setups: pageSetups },
  begin: { title: 'Pages with BEGIN', setups: pageSetups },
  foreign: {
    title: "Pages while other work fills one replica's host",
    setups: ['server', 'pgpool', 'direct', 'direct-alone'],
  },
  scans: { title: 'Long scans', setups: ['pgbouncer', 'pgpool', 'mesh', 'mesh-primary'] },
  duckdb: { title: 'Scans on DuckDB', setups: ['duckdb-one', 'duckdb'] },
  written: { title: 'Scans of a written table on DuckDB', setups: ['written-one', 'written'] },
} as const satisfies Record<string, { title: string; setups: readonly Setup[] }>

/** A workload on a running setup. */
export interface Load {
  readonly workload: Workload
  readonly setup: Setup
  readonly title: string
  /** Whether its nodes run the last release. */
  readonly isRelease?: boolean | undefined
  readonly hosts: readonly Host[]
  /** The requests after which its nodes have compiled their code. */
  readonly warmUps: number
  /** Runs a closed loop. */
  readonly run: (seconds: number) => Promise<Answer[]>
}

export const WITHOUT_NODES: readonly Setup[] = ['server', 'pgbouncer', 'pgpool']
const WARM_UPS = { pages: 6_000, laterPages: 1_000, scans: 4_000 }

export function isPages(workload: Workload): workload is PageWorkload {
  return workload === 'pages' || workload === 'begin' || workload === 'foreign'
}

export async function startPageLoads(
  workloads: readonly PageWorkload[],
  setups: readonly PageSetupName[],
  checkout: string,
): Promise<Load[]> {
  const running = await startPageSetups(setups, checkout)
  return workloads.flatMap((workload, at) => {
    const warmUps = at === 0 ? WARM_UPS.pages : WARM_UPS.laterPages
    const own: readonly Setup[] = WORKLOADS[workload].setups
    return running
      .filter(({ setup }) => own.includes(setup))
      .map(({ urls, ...setup }) => {
        const loop = (seconds: number): Promise<Answer[]> =>
          loopPages(urls, workload === 'begin', seconds)
        const disturbed: typeof loop = (seconds) =>
          withForeignLoad(setup.hosts[1] as Host, () => loop(seconds))
        return { ...setup, workload, warmUps, run: workload === 'foreign' ? disturbed : loop }
      })
  })
}

export async function startScanLoads(
  workload: Workload,
  setups: readonly SystemName[],
  checkout: string,
): Promise<Load[]> {
  const loads: Load[] = []
  for (const setup of setups) {
    const { title, hosts: count, start, written }: System = SYSTEMS[setup]
    const hosts = createHosts(count)
    const application = new Application(await start(hosts, defer, checkout), written)
    defer(() => application.close())
    const run = (seconds: number): Promise<Answer[]> => application.loop(seconds)
    loads.push({ workload, setup, title, hosts, warmUps: WARM_UPS.scans, run })
  }
  return loads
}
