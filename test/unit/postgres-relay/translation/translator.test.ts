import { describe, expect, it } from 'vitest'
import { freshState, type LinkState } from '../../../../src/engines/postgres/links/server-link.ts'
import { Translator } from '../../../../src/postgres-relay/translation/translator.ts'
import {
  clientMessages,
  serverMessages,
  shownFromClient,
  shownFromServer,
} from '../../../support/postgres-transcripts.ts'

/** A session whose messages are texts. */
class Session {
  readonly machine: Translator

  constructor(settings: ReadonlyMap<string, string> = new Map()) {
    this.machine = new Translator(settings)
  }

  attach(link: LinkState): string[] {
    return shownFromClient(this.machine.attach(link) ?? Buffer.alloc(0))
  }

  client(...messages: string[]): string[] {
    return shownFromClient(this.machine.toServer(clientMessages(...messages)))
  }

  server(...messages: string[]): string[] {
    return shownFromServer(this.machine.toClient(serverMessages(...messages)))
  }

  /** What the client has sent, and the server may get now. */
  due(): string[] {
    return shownFromClient(this.machine.takeDue() ?? Buffer.alloc(0))
  }

  /** Prepares a statement with one column. */
  prepare(name: string, sql = 'SELECT 1', column = 'id'): this {
    expect(this.client(`P ${name} ${sql}`, 'S')).toEqual([`P ${name} ${sql}`, `D S ${name}`, 'S'])
    expect(this.server('1', 't', `T ${column}`, 'Z I')).toEqual(['1', 'Z I'])
    return this
  }

  /** Moves to a new connection. */
  moved(): this {
    expect(this.attach(newLink())).toEqual([])
    return this
  }

  next(): string[] {
    return shownFromClient(this.machine.next() ?? Buffer.alloc(0))
  }

  /** Answers the question for the stored code: these functions exist. */
  answerCatalog(...functions: string[]): void {
    const value = JSON.stringify(['v1', functions.map((name) => ['function', name, ''])])
    this.server(`D ${Buffer.from(value).toString('hex')}`, 'C SELECT 1', 'Z I')
  }

  /** Answers the question for the session's state. */
  answerState(state: {
    readonly settings?: Readonly<Record<string, string>>
    readonly prepared?: readonly string[]
    readonly pin?: string
    readonly version?: string
  }): string[] {
    const value = JSON.stringify({
      version: 'v1',
      settings: null,
      prepared: null,
      pin: null,
      ...state,
    })
    return this.server(`D ${Buffer.from(value).toString('hex')}`, 'C SELECT 1', 'Z I')
  }
}

const newLink = (): LinkState => freshState(new Map([['TimeZone', 'UTC']]))

function attached(link = newLink()): Session {
  const session = new Session()
  expect(session.attach(link)).toEqual([])
  return session
}

describe('prepared statements', () => {
  const AGAIN = ['P a SELECT 1', 'D S a', 'S']
  const RUN = ['B a', 'E', 'S']

  it('pass unchanged on the connection that has them', () => {
    const session = attached()
    const messages = ['P a SELECT 1', 'D S a', 'P  SELECT 2', 'B ', 'E', 'S']
    expect(session.client(...messages)).toEqual(messages)
    const answer = ['1', 't', 'T id', '1', '2', 'D 1', 'C SELECT 1', 'Z I']
    expect(session.server(...answer)).toEqual(answer)
    expect(session.client(...RUN)).toEqual(RUN)
  })

  it('leave no batch open after a Flush that follows their Sync', () => {
    const session = attached().prepare('a')
    session.client('H')
    expect(session.machine.isIdle).toBe(true)
  })

  it('are prepared again on another connection, and run once they have the same columns', () => {
    const session = attached().prepare('a').moved()
    expect(session.client(...RUN)).toEqual(AGAIN)
    expect(session.due()).toEqual([])
    expect(session.server('1', 't', 'T id', 'Z I')).toEqual([])
    expect(session.due()).toEqual(RUN)
    expect(session.server('2', 'C SELECT 1', 'Z I')).toEqual(['2', 'C SELECT 1', 'Z I'])
    expect(session.client('D S a', 'S')).toEqual(['D S a', 'S'])
  })

  it('with other columns are closed before they run, and fail with 0A000 each time', () => {
    const session = attached().prepare('a').moved()
    for (const closing of [[], ['C S a']]) {
      expect(session.client(...RUN)).toEqual([...closing, ...AGAIN])
      session.server(...closing.map(() => '3'), '1', 't', 'T password', 'Z I')
      expect(session.due()).toEqual(['C S a', ...RUN])
      expect(session.server('3', 'E ERROR 26000', 'Z I')).toEqual(['E ERROR 0A000', 'Z I'])
    }
  })

  it('are checked in the middle of a batch, too', () => {
    const session = attached().prepare('a').moved()
    session.client('P  SELECT 2', 'B ', 'E', 'H')
    expect(session.client(...RUN)).toEqual(['P a SELECT 1', 'D S a', 'H'])
    expect(session.server('1', '2', 'C SELECT 1', '1', 't', 'T password')).toHaveLength(3)
    expect(session.due()).toEqual(['C S a', ...RUN])
    expect(session.server('3', 'E ERROR 26000', 'Z I')).toEqual(['E ERROR 0A000', 'Z I'])
  })

  it.each(['before', 'after'])('wait for no check that is skipped after an error %s it', (when) => {
    const session = attached().prepare('a').moved()
    session.client('P  SELEC', 'B ', 'E', 'H')
    if (when === 'before') session.server('E ERROR 42601')
    const sent = session.client(...RUN)
    if (when === 'after') session.server('E ERROR 42601')
    expect([...sent, ...session.due()].slice(-3)).toEqual(RUN)
    session.server('Z I')
    expect(session.client(...RUN)).toContain('D S a')
  })

  it.each([
    ['skipped', ['B ', 'E', 'P  SELECT 2', 'S'], ['2', 'E ERROR 22012', 'Z I'], 'P  SELECT 1'],
    ['failed', ['B ', 'E', 'P  SELEC', 'S'], ['2', 'C SELECT 1', 'E ERROR 42601', 'Z I'], 'B '],
  ])('without a name, after the next Parse has %s', (_, messages, answer, first) => {
    const session = attached().prepare('')
    session.client(...messages)
    session.server(...answer)
    expect(session.moved().client('B ', 'E', 'S')[0]).toBe(first)
  })

  it('of another session are closed before the next one begins', () => {
    const link = newLink()
    attached(link).prepare('a').prepare('')
    const second = new Session()
    expect(second.attach(link)).toEqual(['Q DISCARD ALL'])
    expect(second.server('C DISCARD ALL', 'Z I')).toEqual([])
    expect(second.client('B ', 'S')).toEqual(['B ', 'S'])
  })

  it('without a name follow until the next simple query', () => {
    const session = attached().prepare('').moved()
    expect(session.client('B ', 'S')).toEqual(['P  SELECT 1', 'D S ', 'S'])
    session.server('1', 't', 'T id', 'Z I', '2', 'Z I')
    session.client('Q SELECT 2')
    session.server('C SELECT 1', 'Z I')
    expect(session.moved().client('B ', 'S')).toEqual(['B ', 'S'])
  })

  it('that the server has skipped after an error do not count', () => {
    const session = attached()
    session.client('P bad SELEC', 'P a SELECT 1', 'C S b', 'S')
    expect(session.server('E ERROR 42601', 'Z I')).toEqual(['E ERROR 42601', 'Z I'])
    expect(session.client('P a SELECT 2', 'S').slice(0, 3)).toEqual(['C S a', 'S', 'P a SELECT 2'])
  })

  it('stay where the server has skipped their Close', () => {
    const session = attached().prepare('a')
    session.client('B a', 'E', 'C S a', 'S')
    session.server('2', 'E ERROR 22012', 'Z I')
    expect(session.moved().client(...RUN)).toEqual(AGAIN)
  })

  it('keep their names: the server refuses one that is taken', () => {
    const session = attached().prepare('a').moved()
    expect(session.client('P a SELECT 2', 'S')).toEqual(AGAIN)
    session.server('1', 't', 'T id', 'Z I')
    expect(session.due()[0]).toBe('P a SELECT 2')
    expect(session.server('E ERROR 42P05', 'Z I')).toEqual(['E ERROR 42P05', 'Z I'])
    expect(session.client(...RUN)).toEqual(['C S a', ...AGAIN])
  })

  it('that were prepared again only to be closed are checked if the Close is skipped', () => {
    const session = attached().prepare('a').moved()
    session.client('P bad SELEC', 'C S a', 'S')
    session.server('1', 'Z I', 'E ERROR 42601', 'Z I')
    expect(session.client(...RUN)).toEqual(['C S reedbase_own', 'D S a', 'S'])
  })

  it('are told apart in pipelined batches', () => {
    const session = attached()
    session.client('P a SELECT 1', 'S', 'P bad SELEC', 'P b SELECT 1', 'S', 'P c SELECT 1', 'S')
    const one = ['1', 't', 'n', 'Z I']
    expect(session.server(...one, 'E ERROR 42601', 'Z I', ...one)).toHaveLength(6)
    expect(session.moved().client('B a', 'B b', 'B c', 'S')).toEqual(AGAIN)
    session.server(...one)
    expect(session.due()).toEqual(['P c SELECT 1', 'D S c', 'S'])
    session.server(...one)
    expect(session.due()).toEqual(['B a', 'B b', 'B c', 'S'])
  })
})

describe('the next session', () => {
  it.each(['SELECT 1', 'SHOW work_mem', 'WITH gone AS (DELETE FROM t) SELECT 1'])(
    'after %s gets a connection that the server has reset',
    (sql) => {
      const link = newLink()
      attached(link).client(`Q ${sql}`)
      expect(new Session().attach(link)).toEqual(['Q DISCARD ALL'])
    },
  )

  it('with other settings gets one, too', () => {
    const link = newLink()
    attached(link)
    expect(new Session(new Map([['TimeZone', 'CET']])).attach(link)[0]).toBe('Q DISCARD ALL')
  })
})

describe('DEALLOCATE and DISCARD', () => {
  it('DEALLOCATE finds the statement on another connection', () => {
    const session = attached()
    session.client('P a SELECT 1', 'S')
    session.server('1', 'Z I')
    session.attach(newLink())
    expect(session.client('Q DEALLOCATE a')).toEqual(['P a SELECT 1', 'S', 'Q DEALLOCATE a'])
    expect(session.server('1', 'Z I', 'C DEALLOCATE', 'Z I')).toEqual(['C DEALLOCATE', 'Z I'])
    expect(session.next()).toEqual([])
    session.attach(newLink())
    expect(session.client('B a', 'S')).toEqual(['B a', 'S'])
  })

  it('the server is asked if a pipeline leaves in doubt which DEALLOCATE has run', () => {
    const session = attached()
    session.client('P a SELECT 1', 'P b SELECT 2', 'S')
    session.server('1', '1', 'Z I')
    session.client('Q DEALLOCATE a', 'Q DEALLOCATE b')
    session.server('C DEALLOCATE', 'Z I', 'C DEALLOCATE', 'Z I')
    expect(session.next()[0]).toContain('pg_prepared_statements')
    expect(session.answerState({})).toEqual([])
    session.attach(newLink())
    expect(session.client('B a', 'B b', 'S')).toEqual(['B a', 'B b', 'S'])
  })

  it('DEALLOCATE by the extended protocol finds it, too', () => {
    const session = attached()
    session.client('P a SELECT 1', 'S')
    session.server('1', 'Z I')
    session.attach(newLink())
    expect(session.client('P  DEALLOCATE "a"', 'B ', 'E', 'S')).toEqual([
      'P a SELECT 1',
      'S',
      'P  DEALLOCATE "a"',
      'B ',
      'E',
      'S',
    ])
    expect(session.server('1', 'Z I', '1', '2', 'C DEALLOCATE', 'Z I')).toEqual([
      '1',
      '2',
      'C DEALLOCATE',
      'Z I',
    ])
  })

  it('DISCARD ALL removes statements of all connections', () => {
    const session = attached()
    session.client('P a SELECT 1', 'S')
    session.server('1', 'Z I')
    session.attach(newLink())
    session.client('Q DISCARD ALL')
    session.server('C DISCARD ALL', 'Z I')
    session.next()
    session.answerState({})
    expect(session.client('B a', 'S')).toEqual(['B a', 'S'])
  })
})

describe('settings', () => {
  it('follow to another connection', () => {
    const session = attached()
    session.client("Q SET search_path = 'sales'")
    session.server('C SET', 'Z I')
    expect(session.machine.isIdle).toBe(true)
    session.next()
    expect(session.machine.isReady).toBe(false)
    expect(session.answerState({ settings: { search_path: 'sales' } })).toEqual([])
    expect(session.next()).toEqual([])
    expect(session.machine.isReady).toBe(true)
    const [setUp] = session.attach(newLink())
    expect(setUp).toBe("Q SELECT pg_catalog.set_config(E'search_path', E'sales', false)")
    expect(
      session.server('S TimeZone=UTC', 'C SET', 'C RESET', 'D x', 'C SELECT 1', 'Z I'),
    ).toEqual([])
    expect(session.machine.isReady).toBe(true)
  })

  it('are removed for the next session, and asked of nobody else', () => {
    const link = newLink()
    const first = attached(link)
    first.client('Q SET a.timeout = 1')
    first.server('C SET', 'Z I')
    expect(first.next()[0]).toContain("ARRAY[E'a.timeout']")
    first.answerState({ settings: { 'a.timeout': '1' } })
    expect(new Session().attach(link)).toEqual([
      'Q SET SESSION AUTHORIZATION DEFAULT; RESET ALL',
      'Q DISCARD ALL',
    ])
  })

  it.each([
    ["SELECT set_config('app.user', '7', false)", true],
    ["SELECT set_config('app.user', '7', true)", false],
    ['SET LOCAL work_mem = 1000', false],
    ['SET local.mode = 1', true],
    ['SET LOCAL work_mem = 1000; SET ROLE ann', true],
    ['SELECT pg_advisory_lock(1)', true],
    ['SELECT pg_advisory_xact_lock(1)', false],
    ['SELECT 1 AS a INTO TEMP t', true],
    ['SELECT count(*) FROM t', false],
  ])('%s: asks for the state: %s', (sql, asks) => {
    const session = attached()
    session.client(`Q ${sql}`)
    session.server(sql.startsWith('SET') ? 'C SET' : 'C SELECT 1', 'Z I')
    expect(session.next().length > 0).toBe(asks)
  })

  it('of functions are asked for only when the connection is given up, and then removed', () => {
    const link = newLink()
    const first = attached(link)
    first.client('P a SELECT become($1)', 'B a', 'E', 'S')
    first.server('1', '2', 'C SELECT 1', 'Z I')
    expect(first.next()).toEqual([])
    first.machine.leave()
    expect(first.next()[0]).toContain('pg_proc')
    first.answerCatalog('become')
    expect(first.next()[0]).toContain('pg_settings')
    first.answerState({})
    expect(first.next()).toEqual([])
    expect(first.attach(link)).toEqual([])
    expect(new Session().attach(link)).toEqual(['Q DISCARD ALL'])
  })

  it('are not asked for after queries whose names run no code, while that is unchanged', () => {
    const session = attached()
    const readAndLeave = () => {
      session.client('Q SELECT count(*) FROM t')
      session.server('C SELECT 1', 'Z I')
      session.machine.leave()
      return session.next()[0]
    }
    readAndLeave()
    session.answerCatalog()
    session.next()
    session.server('D v1', 'C SELECT 1', 'Z I')
    expect(session.next()).toEqual([])

    expect(readAndLeave()).toMatch(/^(?!.*pg_settings).*pg_proc/s)
    session.server('D v2', 'C SELECT 1', 'Z I')
    expect(session.next()[0]).toContain('prosrc')
  })

  it('are not asked for after a write that runs no code, but lastval() is, and follows', () => {
    const session = attached()
    session.client('Q INSERT INTO t VALUES (1)')
    session.server('C INSERT 0 1', 'Z I')
    session.machine.leave()
    session.next()
    session.answerCatalog()
    expect(session.next()[0]).toMatch(/^(?!.*pg_settings).*lastval/)
    session.server('C DO', 'D v1 41', 'C SELECT 1', 'Z I')
    session.attach(newLink())
    expect(session.client('Q SELECT lastval()').join()).toContain("'41'")
    expect(session.client('Q SELECT lastval() + 1').join()).toContain('START 41')
  })

  it('are asked for after a write if the stored code has changed', () => {
    const session = attached()
    const write = (version: string): void => {
      session.client('Q INSERT INTO t VALUES (1)')
      session.server('C INSERT 0 1', 'Z I')
      session.machine.leave()
      if (session.next()[0]?.includes('lastval') === false) {
        session.answerCatalog()
        session.next()
      }
      session.server('C DO', `D ${version} 41`, 'C SELECT 1', 'Z I')
    }
    write('v1')
    expect(session.next()).toEqual([])
    write('v2')
    expect(session.next()[0]).toContain('pg_trigger')
  })

  it('of the start return after a function has reset them', () => {
    const session = new Session(new Map([['TimeZone', 'Asia/Tokyo']]))
    expect(session.attach(newLink())[0]).toContain('Asia/Tokyo')
    session.server('C SET', 'Z I')
    session.client('Q SELECT reset_zone()')
    session.server('D x', 'C SELECT 1', 'S TimeZone=UTC', 'Z I')
    session.next()
    session.answerState({})
    expect(session.next()[0]).toContain('Asia/Tokyo')
  })

  describe('of the start', () => {
    const OWN = ['3', '1', '2', 'C SET', '3', '3']
    const inTokyo = (session = new Session(new Map([['TimeZone', 'Asia/Tokyo']]))): Session => {
      session.attach(newLink())
      session.server('C SET', 'Z I')
      return session
    }

    it('return unseen, also if a check is put before their batch', () => {
      const session = inTokyo(inTokyo().prepare('a'))
      session.client('P  RESET ALL', 'B ', 'E', 'B a', 'E', 'S')
      expect(session.server('1', 't', 'T id', 'Z I')).toEqual([])
      expect(session.due().join()).toContain('Asia/Tokyo')
      const [reset, rest] = [
        ['1', '2', 'C RESET'],
        ['2', 'C SELECT 1', 'Z I'],
      ]
      expect(session.server(...reset, ...OWN, ...rest)).toEqual([...reset, ...rest])
    })

    it('are committed after DISCARD ALL, so that a later error does not undo them', () => {
      const sent = inTokyo().client('P  DISCARD ALL', 'B ', 'E', 'P  SELEC', 'S')
      expect(sent.join()).toMatch(/DISCARD ALL.*BEGIN.*Asia\/Tokyo.*COMMIT.*SELEC/)
    })
  })

  it('are reported when the connection has others', () => {
    const session = attached()
    expect(session.machine.reportedSettings.takeReports()).toEqual([['TimeZone', 'UTC']])
    session.attach(freshState(new Map([['TimeZone', 'Asia/Tokyo']])))
    expect(session.machine.reportedSettings.takeReports()).toEqual([['TimeZone', 'Asia/Tokyo']])
    expect(session.machine.reportedSettings.takeReports()).toEqual([])
  })

  it('that the server refuses keep the session from it', () => {
    const session = new Session(new Map([['TimeZone', 'Nowhere']]))
    session.attach(newLink())
    expect(session.server('E ERROR 22023', 'Z I')).toEqual([])
    expect(session.machine.setUpError).toMatchObject({ C: '22023' })
  })

  it('something that cannot move pins the session', () => {
    const session = attached()
    session.client('Q LISTEN news')
    session.server('C LISTEN', 'Z I')
    session.next()
    session.answerState({ pin: 'LISTEN' })
    expect(session.machine.pin).toBe('LISTEN')
  })
})

describe('COPY', () => {
  it('by a simple query', () => {
    const session = attached()
    session.client('Q COPY t FROM STDIN')
    expect(session.server('G')).toEqual(['G'])
    expect(session.client('d 1', 'c')).toEqual(['d 1', 'c'])
    session.server('C COPY 1', 'Z I')
    expect(session.machine.isIdle).toBe(true)
  })

  it('by the extended protocol, whose first Sync the server ignores', () => {
    const session = attached()
    session.client('P  COPY t FROM STDIN', 'B ', 'E', 'S')
    session.server('1', '2', 'G')
    expect(session.machine.isIdle).toBe(false)
    session.client('d 1', 'c', 'S')
    session.server('C COPY 1', 'Z I')
    expect(session.machine.isIdle).toBe(true)
  })

  it.each([
    [['E', 'd 1', 'c', 'S'], 1],
    [['E', 'S', 'd 1', 'c', 'S'], 1],
    [['E', 'S', 'd 1', 'c', 'S', 'Q SELECT 1'], 2],
  ])('whose data the client sends ahead: %j', (messages, answers) => {
    const session = attached()
    session.client('P  COPY t FROM STDIN', 'B ', ...messages)
    session.server('1', '2', 'G', 'C COPY 1')
    for (let answer = 0; answer < answers; answer++) {
      expect(session.machine.isQuiet).toBe(false)
      session.server('Z I')
    }
    expect(session.machine.isIdle).toBe(true)
  })

  it('that fails before it reads, so that the server answers both Syncs', () => {
    const session = attached()
    session.client('P  COPY a_view FROM STDIN', 'B ', 'E', 'S')
    session.server('1', '2', 'G')
    session.client('c', 'S')
    session.server('E ERROR 42809', 'Z I')
    session.machine.leave()
    expect(session.next()).toHaveLength(1)
    expect(session.server('Z I')).toEqual(['Z I'])
    session.answerCatalog()
    expect(session.machine.isIdle).toBe(true)
  })

  it('that fails', () => {
    const session = attached()
    session.client('Q COPY t FROM STDIN')
    session.server('G')
    session.client('d x', 'f')
    session.server('E ERROR 57014', 'Z I')
    expect(session.machine.isIdle).toBe(true)
  })

  it('to the client', () => {
    const session = attached()
    session.client('Q COPY t TO STDOUT')
    expect(session.server('H', 'd 1', 'd 2', 'c', 'C COPY 2', 'Z I')).toHaveLength(6)
  })
})

describe('bytes', () => {
  const ANSWER = [
    '1',
    'Z I',
    '1',
    '2',
    'D hello',
    'N',
    'C SELECT 1',
    'S a=b',
    'E ERROR 22012',
    'Z I',
  ]
  const RELAYED = ['1', '2', 'D hello', 'N', 'C SELECT 1', 'S a=b', 'E ERROR 22012', 'Z I']

  it('may end anywhere in a message', () => {
    const answer = serverMessages(...ANSWER)
    for (let cut = 1; cut < answer.length; cut++)
      for (const second of [cut, Math.min(cut + 1, answer.length), answer.length]) {
        const session = attached()
        session.client('P a SELECT 1', 'S')
        session.server('1', 'Z I')
        session.attach(newLink())
        session.client('P b SELECT 1', 'B a', 'E', 'S')
        const relayed = [
          answer.subarray(0, cut),
          answer.subarray(cut, second),
          answer.subarray(second),
        ].map((bytes) => Buffer.from(session.machine.toClient(Buffer.from(bytes))))
        expect(shownFromServer(Buffer.concat(relayed))).toEqual(RELAYED)
        expect(session.machine.isIdle).toBe(true)
      }
  })

  it('of a large row pass before it is complete', () => {
    const session = attached()
    session.client('Q SELECT 1')
    const row = serverMessages(`D ${'x'.repeat(1000)}`)
    expect(session.machine.toClient(row.subarray(0, 500))).toHaveLength(500)
    expect(session.machine.toClient(row.subarray(500))).toHaveLength(row.length - 500)
  })

  it('that are no message end the connection', () => {
    expect(() => attached().machine.toClient(Buffer.from('Z\0\0\0\0I'))).toThrow('without an end')
  })
})

describe('a lost connection', () => {
  it('leaves nothing open between transactions', () => {
    const session = attached()
    session.client('Q SELECT 1')
    session.server('C SELECT 1', 'Z I')
    expect(session.machine.handleLost()).toEqual({ ended: 0, isOpen: false })
  })

  it('reports which batches the client waits for', () => {
    const session = attached()
    session.client('Q SELECT 1', 'B a', 'S', 'B a')
    expect(session.machine.handleLost()).toEqual({ ended: 2, isOpen: true })
    expect(session.machine.isIdle).toBe(true)
  })

  it('is announced by the server to the relay only', () => {
    const session = attached()
    session.client('Q SELECT 1')
    expect(session.server('E FATAL 57P01')).toEqual([])
    expect(session.machine.errors.fatal).toMatchObject({ C: '57P01' })
  })
})
