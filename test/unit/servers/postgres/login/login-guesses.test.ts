import { expect, it } from 'vitest'
import { LoginMachine } from '../../../../../src/servers/postgres/login/login-machine.ts'
import { createVerifier, SCRAM } from '../../../../../src/servers/postgres/login/scram.ts'

/** A startup packet of protocol 3.0, as the machine gets it: with its length. */
function startup(user: string): Buffer {
  const body = Buffer.concat([Buffer.from([0, 3, 0, 0]), Buffer.from(`user\0${user}\0\0`)])
  const length = Buffer.alloc(4)
  length.writeInt32BE(body.length + 4)
  return Buffer.concat([length, body])
}

/** The client's first message: the mechanism, a length, and the text. */
function first(text: string): Buffer {
  const length = Buffer.alloc(4)
  length.writeInt32BE(text.length)
  return Buffer.concat([Buffer.from(`${SCRAM}\0`), length, Buffer.from(text)])
}

const ann = createVerifier('pencil', Buffer.alloc(16, 1))
const machine = (waitMs: number | null = null): LoginMachine =>
  new LoginMachine({
    offersTls: false,
    needsTls: false,
    wayOf: () => 'user',
    passesTrust: () => false,
    ownerSecret: null,
    verifierOf: (user) => (user === 'ann' ? ann : null),
    waitMs: () => waitMs,
    decoySaltOf: () => Buffer.alloc(32, 2),
    createNonce: () => 'server',
  })

it.each(['ann', 'nobody'])('reports a wrong password of %s, known or not', (user) => {
  const login = machine()
  login.handlePacket(startup(user))
  const [challenge] = login.handleMessage('p', first('n,,n=,r=client'))
  expect(challenge).toMatchObject({ kind: 'send' })
  const final = `c=biws,r=clientserver,p=${Buffer.alloc(32).toString('base64')}`
  const effects = login.handleMessage('p', Buffer.from(final))
  expect(effects).toMatchObject([
    { kind: 'wrong-password' },
    { kind: 'end', reason: 'the password is wrong' },
  ])
  const sent = String((effects[1] as unknown as { bytes: Buffer }).bytes)
  expect(sent).toContain(`password authentication failed for user "${user}"`)
})

it('asks for no password while the address has to wait', () => {
  const [effect] = machine(1_500).handlePacket(startup('ann'))
  expect(effect).toMatchObject({
    kind: 'end',
    reason: expect.stringContaining('wait 2 s') as string,
  })
})
