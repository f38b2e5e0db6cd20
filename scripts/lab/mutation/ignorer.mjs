/** Tells Stryker which code not to mutate: texts for people, calls of the log, and assertions. */

function shouldIgnore({ node }) {
  if (node.key?.id?.name === 'checkInvariants') return 'an assertion'
  const call = node.type === 'ExpressionStatement' ? node.expression : node
  if (call.type === 'CallExpression') {
    const { name, object } = call.callee
    if (name === 'assert') return 'an assertion'
    if ((object?.name ?? object?.property?.name) === 'log') return 'a log line'
  }
  const text = node.type === 'TemplateLiteral' ? textOf(node) : node.value
  const isSentence = typeof text === 'string' && /[a-z]{2} [a-z]|[a-z] [a-z]{2}/.test(text)
  return isSentence && !/^[A-Z]{4}/.test(text) ? 'a text for people' : undefined
}

function textOf({ quasis }) {
  return quasis.map(({ value }) => value.raw).join('x')
}

export const strykerPlugins = [
  { kind: 'Ignore', name: 'texts-and-assertions', value: { shouldIgnore } },
]
