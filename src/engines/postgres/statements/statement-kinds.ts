/** Reads from a parse tree what each statement of a PostgreSQL client's text does, and where. */
import { isKnownRead } from '../read-only/harmless-code.ts'
import { screen, type Harmless } from '../read-only/harmless-statements.ts'
import { onlySetsLocalConfig } from './local-config.ts'
import { ROLE_SETTING, serverFor, showsOnlyState } from './server-objects.ts'
import { readFacts, unwrap, type StatementFacts, type Tree } from './statement-facts.ts'
import { hasFormOfRead } from './statement-policy.ts'
import type { Unreplicated } from './unreplicated.ts'

export { ROLE_SETTING }

export interface StatementKind {
  /** The statement's step in a transaction block. PREPARE TRANSACTION counts as a commit. */
  readonly step: 'begin' | 'commit' | 'rollback' | null
  /** A commit or rollback with AND CHAIN, which begins the next block. */
  readonly isChained: boolean
  /**
   * - `setting`: begins a block, sets a parameter or a savepoint, or shows only the server's own
   *   state. Repeating it does no harm.
   * - `read`: returns data. `CodeCatalog.judge` decides whether the code behind it only reads.
   * - `session`: changes the session in another way, for example its cursors.
   * - `write`: changes data, or allows a read-only session to do so.
   */
  readonly effect: 'setting' | 'read' | 'session' | 'write'
  /** The server that can run it. `own` is the one that the node greets its clients as. */
  readonly server: 'any' | 'own' | 'primary'
  /** A replica would not refuse it, but grant a lock of its own, or tie the session to itself. */
  readonly isGrantedByReplica?: true
  /** A replica has lately refused it. */
  readonly isRefused?: true
  /** The relay knows which prepared statement it removes, so that any server can follow. */
  readonly deallocates?: true
  /** A BEGIN whose block may write, but can read at a replica until it does. */
  readonly isPlainBegin?: true
  /** The query only calls `set_config(…, true)`, and may have parameters (local-config.ts). */
  readonly setsConfig?: true
  /**
   * Why a transaction could not go on unchanged at another server after the statement. `now`: it
   * reads the transaction's time. `clock`: it may. `state`: it may leave what is not repeated
   * there.
   */
  readonly tie?: 'now' | 'clock' | 'state'
  /** Its text reads the transaction's time, and only by calls that a constant can replace. */
  readonly showsNow?: true
  /** FETCH, MOVE or CLOSE. */
  readonly usesCursor?: true
  /** The settings that stored code may make during a read; `unknown` if they cannot be listed. */
  readonly codeSettings?: readonly string[] | 'unknown'
  readonly isSavepoint?: true
  /** The statement may set `search_path`, so later names may mean other tables. */
  readonly setsPath?: true
  /**
   * Present only for the short list of statements that read no data. One that shows `state`, of its
   * server or its session, still takes the snapshot of a block that has only one.
   */
  readonly shows?: 'nothing' | 'state'
  /** It is not on that list, and still leaves its block's snapshot to a later statement. */
  readonly takesNoSnapshot?: true
  /** A replica can run it, but would pin the session, which then could not write any more. */
  readonly onlyPins?: true
  /** It needs the primary only because it reads this, which a client may accept from a replica. */
  readonly unreplicated?: Unreplicated
  /** The isolation that it gives its block. */
  readonly isolation?: 'one-snapshot' | 'read-committed'
  /** Present if a read-only client may send the statement. */
  readonly harmless?: Harmless | undefined
  /** Called functions. The statement writes if one of them does. */
  readonly functions: readonly string[]
  /** One of them may really write, and is not only declared as volatile. */
  readonly callsWriter?: true
  /** See `StatementFacts.settings`. */
  readonly settings?: readonly string[] | undefined
  /** The tables and views that a read uses. */
  readonly tables: readonly string[]
  /** The names in a statement that only reads or changes rows. Absent for any other statement. */
  readonly uses?: Pick<StatementFacts, 'functions' | 'tables' | 'types'> & {
    readonly changes: boolean
  }
}

const SESSION: StatementKind = {
  step: null,
  isChained: false,
  effect: 'session',
  server: 'any',
  functions: [],
  tables: [],
}
const CONTROL: StatementKind = { ...SESSION, shows: 'nothing' }
const SETTING: StatementKind = { ...CONTROL, effect: 'setting' }
export const WRITE: StatementKind = { ...SESSION, effect: 'write', server: 'primary' }

/** The bit for WITH HOLD in the options of DECLARE. */
const CURSOR_HOLD = 0x20
const ROW_STATEMENT = /^(?:Select|Insert|Update|Delete|Merge)Stmt$/
const CATALOG_TABLE = /^(?:pg_|information_schema\.)/

export function readKinds(parsed: unknown): StatementKind[] {
  const statements = ((parsed as Tree)['stmts'] ?? []) as readonly Tree[]
  return statements.map(({ stmt }) => {
    const kind = kindOf(stmt, true)
    return kind.effect === 'write' || kind.setsConfig === true
      ? kind
      : { ...kind, harmless: screen(stmt) }
  })
}

/** `isWhole` is false for the query within another statement. */
function kindOf(node: unknown, isWhole = false): StatementKind {
  const [name, tree = {}] = unwrap(node)
  switch (name) {
    case 'TransactionStmt':
      return kindOfStep(tree)
    case 'VariableSetStmt':
      return kindOfSetting(String(tree['name']).toLowerCase(), tree['args'])
    case 'VariableShowStmt': {
      const { settings } = readFacts({ stmts: [{ stmt: node }] })
      // A name with a dot belongs to an application or an extension, and follows the session.
      return {
        ...SETTING,
        server: String(tree['name']).includes('.') ? 'any' : 'own',
        ...(settings && { settings }),
      }
    }
    case 'CopyStmt':
      if (tree['is_from'] === true || 'filename' in tree) return WRITE
      return 'query' in tree
        ? kindOf(tree['query'])
        : {
            ...SESSION,
            effect: 'read',
            tables: readFacts({ stmts: [{ stmt: node }] }).tables,
          }
    case 'DeclareCursorStmt':
    case 'PrepareStmt': {
      const inner = kindOf(tree['query'])
      if (inner.effect === 'write') return WRITE
      // A session that keeps something on a replica could not write any more.
      const isKept = name === 'PrepareStmt' || (Number(tree['options']) & CURSOR_HOLD) !== 0
      const { uses: _, ...kept } = inner
      if (isKept || inner.server === 'primary')
        return { ...kept, effect: 'session', server: 'primary' }
      // A block with a cursor cannot move to the primary later, so the load must not move it.
      return { ...inner, effect: 'session', server: 'own' }
    }
    case 'ExecuteStmt':
      return { ...SESSION, server: 'primary' }
    case 'DiscardStmt':
      // A session that discards its sequences at a replica returns to a primary that was reset.
      return { ...SETTING, shows: 'state' }
    case 'FetchStmt':
      // A cursor has the snapshot of its DECLARE.
      return { ...CONTROL, usesCursor: true }
    case 'ClosePortalStmt':
      return { ...SESSION, shows: 'state', usesCursor: true }
    case 'DeallocateStmt':
      return { ...SESSION, shows: 'state' }
    case 'UnlistenStmt':
      return CONTROL
    // These complete the list in PostgreSQL's PlannedStmtRequiresSnapshot().
    case 'LockStmt':
    case 'ConstraintsSetStmt':
    case 'ListenStmt':
    case 'NotifyStmt':
    case 'CheckPointStmt':
      return { ...WRITE, takesNoSnapshot: true }
    default: {
      const facts = readFacts({ stmts: [{ stmt: node }] })
      const { tables, functions, types = [], writes } = facts
      const kind = kindOfQuery(node, facts)
      if (isWhole && selectsConstants(name, tree))
        return { ...kind, shows: 'state', uses: { tables, functions, types, changes: false } }
      if (isWhole && kind.effect !== 'write' && onlySetsLocalConfig(node, facts))
        return {
          ...SESSION,
          effect: 'setting',
          setsConfig: true,
          setsPath: true,
        }
      if (!ROW_STATEMENT.test(facts.kind) || facts.hidesTables === true) return kind
      return {
        ...kind,
        uses: { tables, functions, types, changes: writes || facts.kind !== 'SelectStmt' },
      }
    }
  }
}

/** Pools check their connections with `SELECT 1`. */
function selectsConstants(name: string, tree: Tree): boolean {
  const { targetList = [], limitOption: _, op: __, ...clauses } = tree
  const isConstant = (target: Tree): boolean => unwrap(unwrap(target)[1]?.['val'])[0] === 'A_Const'
  return (
    name === 'SelectStmt' &&
    Object.keys(clauses).length === 0 &&
    (targetList as Tree[]).every(isConstant)
  )
}

function kindOfQuery(node: unknown, facts: StatementFacts): StatementKind {
  if (!hasFormOfRead(facts)) return WRITE
  const { tables } = facts
  // Pools release all locks whenever they take a connection back.
  const functions = facts.functions.filter((name) => name !== 'pg_advisory_unlock_all')
  const asksSetting =
    functions.some((name) => name.endsWith('current_setting')) &&
    (tables.every((name) => CATALOG_TABLE.test(name)) || ROLE_SETTING.test(JSON.stringify(node)))
  const named = serverFor(tables, functions, facts.asksXidAge)
  const server = named === 'any' && asksSetting ? 'own' : named
  const isDataless = server === 'own' && showsOnlyState(tables, functions, isKnownRead)
  return {
    ...SESSION,
    effect: isDataless ? 'setting' : 'read',
    server,
    ...(isDataless && { shows: 'state' }),
    ...(facts.settings && { settings: facts.settings }),
    ...(facts.clock && { tie: facts.clock === 'now' ? 'now' : 'clock' }),
    functions,
    tables,
  }
}

function kindOfStep(tree: Tree): StatementKind {
  const isChained = tree['chain'] === true
  switch (tree['kind']) {
    case 'TRANS_STMT_BEGIN':
    case 'TRANS_STMT_START': {
      const kind = kindOfSetting('', tree['options'])
      const isReadOnly = modesOf(tree['options']).has('transaction_read_only')
      if (isReadOnly) return { ...kind, step: 'begin' }
      return {
        ...kind,
        step: 'begin',
        server: 'primary',
        ...(kind.server === 'any' && { isPlainBegin: true }),
      }
    }
    case 'TRANS_STMT_COMMIT':
      return { ...CONTROL, step: 'commit', isChained }
    case 'TRANS_STMT_ROLLBACK':
      return { ...CONTROL, step: 'rollback', isChained }
    case 'TRANS_STMT_PREPARE':
      return { ...WRITE, step: 'commit' }
    case 'TRANS_STMT_SAVEPOINT':
      return { ...SETTING, isSavepoint: true }
    case 'TRANS_STMT_RELEASE':
    case 'TRANS_STMT_ROLLBACK_TO':
      return SETTING
    default:
      return WRITE
  }
}

function kindOfSetting(name: string, values: unknown): StatementKind {
  if (name === 'search_path') return { ...SETTING, setsPath: true }
  if (name === 'temp_buffers' && values !== undefined)
    return { ...SETTING, server: 'primary', onlyPins: true }
  const modes = modesOf(values, name)
  if (name.endsWith('_read_only') || modes.get('transaction_read_only') === '0') return WRITE
  const isolation = modes.get('transaction_isolation') ?? modes.get('default_transaction_isolation')
  // A snapshot is known only to the server that has exported it.
  if (isolation === 'serializable' || name === 'transaction snapshot')
    return { ...SETTING, server: 'primary' }
  // A block with one snapshot cannot move to the primary later, so the load must not move it.
  const server = isolation === 'repeatable read' ? 'own' : 'any'
  const isOfBlock = name === 'transaction_isolation' || modes.has('transaction_isolation')
  if (!isOfBlock || name === 'session characteristics') return { ...SETTING, server }
  return { ...SETTING, server, isolation: server === 'own' ? 'one-snapshot' : 'read-committed' }
}

/** Reads the modes of a transaction, or the value of the setting `name`. The last one counts. */
function modesOf(values: unknown, name = ''): ReadonlyMap<string, string> {
  return new Map(
    ((values ?? []) as readonly Tree[]).map((value) => {
      const mode = value['DefElem'] as Tree | undefined
      const [, constant] = unwrap(mode?.['arg'] ?? value)
      const { sval, ival } = (constant ?? {}) as {
        readonly sval?: { readonly sval?: string }
        readonly ival?: { readonly ival?: number }
      }
      const key = mode === undefined ? name : String(mode['defname'])
      return [key, sval?.sval?.toLowerCase() ?? String(ival?.ival ?? 0)]
    }),
  )
}
