/** The batches of clients, in the notation of scripted-client.ts. */

export const READ = 'SELECT * FROM t'
const TENANT = "SET app.tenant = 'a'"
const write = (row: number) => `INSERT INTO t VALUES (${row})`
const level = (name: string) => `SET reedbase.consistency = '${name}'`
const [STRONG, EVENTUAL] = [level('strong'), level('eventual')]
const HINTED = `/*+ rdb: priority=high */ ${READ}`
const SHOW = 'SHOW reedbase.consistency'

/** Competes for the connections, and leaves a setting and a statement on them. */
export const NEIGHBOUR = ["SET app.tenant = 'b'", `a? ${write(9)}`, READ]

export const PROGRAMS = {
  'reads and writes': [READ, write(1), `? ${READ}`, `? ${write(2)}; ${READ}`],
  'a setting and a prepared read': [TENANT, `a? ${READ}`, write(1), `a? ${READ}`],
  'a block that reads and then writes': ['BEGIN', TENANT, READ, write(1), 'COMMIT', READ],
  'a read-only block': ['? BEGIN READ ONLY', `a? ${READ}`, `a? ${READ}`, '? COMMIT'],
  'a block that is rolled back': [`BEGIN; ${TENANT}`, write(1), 'ROLLBACK', READ],
  'a pipeline': [`${READ} &`, `? ${write(1)} &`, `${write(2)} &`, READ],
  'a pipelined block': ['BEGIN &', `${READ} &`, `${write(1)} &`, 'COMMIT &', READ],
  'a setting before a pipelined BEGIN': [`${write(1)} &`, `${TENANT} &`, 'BEGIN', 'ROLLBACK', READ],
  'its own writes at the level node': [level('node'), READ, write(1), READ],
}

/** A pool's reset comes in one write with the next block. */
export const AFTER_RESET = [TENANT, 'RESET ALL &', 'BEGIN &', READ, write(1), 'COMMIT']

/** Programs whose last batch has no Sync. */
export const UNFINISHED = {
  'a prepared write': [READ, `a! ${write(1)} …`],
  'a prepared read': [READ, `a! ${READ} …`],
  'a write without a Sync': [`${write(1)} &`, `? ${write(2)} …`],
  'a block with a prepared write': ['BEGIN', write(1), `a! ${write(2)} …`],
}

export const LEVELS = {
  'its own writes at the level eventual': [EVENTUAL, READ, write(1), READ],
  'a level after a prepared hint': [EVENTUAL, `a? ${HINTED}`, STRONG, `a? ${HINTED}`],
  'two levels in a query': [EVENTUAL, READ, `${STRONG}; ${READ}; ${EVENTUAL}`],
  'two levels in a pipeline': [EVENTUAL, `${STRONG} &`, `${READ} &`, `${EVENTUAL} &`, READ],
  'two levels in hints': [READ, `? ${READ}; /*+ rdb: consistency=eventual */ ${READ}`],
  'a level that is only prepared': [READ, `a! ${EVENTUAL}`, READ, `a? ${EVENTUAL}`, SHOW],
  'a level within a block': [EVENTUAL, 'BEGIN READ ONLY', READ, STRONG, READ, 'COMMIT'],
  'a local level': [
    EVENTUAL,
    `BEGIN READ ONLY; ${STRONG.replace('SET', 'SET LOCAL')}`,
    READ,
    'COMMIT',
    SHOW,
  ],
  'a level by set_config': [
    EVENTUAL,
    `SELECT set_config('reedbase.consistency', 'strong', true); ${READ}`,
  ],
  'a level that is rolled back': [READ, `BEGIN READ ONLY; ${EVENTUAL}`, `ROLLBACK; ${READ}`],
  'a level that ends with its block': ['BEGIN READ ONLY', EVENTUAL, 'ROLLBACK', READ],
  'a level between a read and a block': [
    EVENTUAL,
    `${READ}; ${STRONG}; BEGIN READ ONLY`,
    READ,
    'COMMIT',
  ],
  'a prepared SHOW': [EVENTUAL, `a? ${SHOW}`, STRONG, `a? ${SHOW}`],
  'a hint that was refused in a block': ['BEGIN', `a? ${HINTED} fails`, 'ROLLBACK', `a? ${HINTED}`],
}
