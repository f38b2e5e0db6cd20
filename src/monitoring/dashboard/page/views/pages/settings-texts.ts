/** Texts of the page of the mesh's settings. */
import type { MeshSettingsView, MeshSettingView } from '../../../../../node/mesh-settings/views.ts'
import { formatCount } from '../format.ts'

/** Names of nodes that a line lists before it counts the rest. */
const namesMax = 8
const valueCharactersMax = 400

/** Returns "3 settings, version 12 · 1 cannot be applied everywhere". */
export function summaryText({ settings, version }: MeshSettingsView): string {
  if (settings.length === 0) return ''
  const failing = settings.filter(isFailing).length
  return `${formatCount(settings.length, 'setting')}, version ${version}${failing === 0 ? '' : ` · ${failing} cannot be applied everywhere`}`
}

/** Returns which members gave no answer, and why, one reason a line. */
export function silentText({ node, isConfirmed, members }: MeshSettingsView): string {
  const unconfirmed = isConfirmed
    ? []
    : [{ node, text: 'has these settings from its last run; no leader has confirmed them' }]
  return linesOf([
    ...unconfirmed,
    ...members
      .filter(({ version }) => version === null)
      .map(({ name, isUp, problem }) => ({
        node: name,
        text: isUp ? (problem ?? 'gave no answer') : 'down; catches up after its return',
      })),
  ])
}

/** Returns a line for each reason, with the nodes that it concerns. */
export function exceptionsText({ exceptions }: Pick<MeshSettingView, 'exceptions'>): string {
  return linesOf(
    exceptions.map(({ node, reason, nextStep }) => ({
      node,
      text: nextStep === null ? reason : `${reason}. ${nextStep}`,
    })),
  )
}

/** Returns a line such as "db1, db2: REASON" for each text. */
function linesOf(reports: ReadonlyArray<{ readonly node: string; readonly text: string }>): string {
  const byText = new Map<string, string[]>()
  for (const { node, text } of reports) {
    const nodes = byText.get(text)
    if (nodes === undefined) byText.set(text, [node])
    else nodes.push(node)
  }
  return Array.from(byText, ([text, nodes]) => `${listed(nodes)}: ${text}`).join('\n')
}

export function isFailing({ exceptions }: MeshSettingView): boolean {
  return exceptions.some(({ kind }) => kind === 'failed')
}

function listed(names: readonly string[]): string {
  const more = names.length - namesMax
  return `${names.slice(0, namesMax).join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}

/** Returns the beginning of a long value: a list of PeerIds can have thousands of characters. */
export function shortened(value: string): string {
  const more = value.length - valueCharactersMax
  return more <= 0
    ? value
    : `${value.slice(0, valueCharactersMax)}… (${formatCount(more, 'more character')})`
}
