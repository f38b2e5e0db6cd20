/** Names of tables and columns whose letters change with their case in unusual ways. */

const PLAIN = 't u id i b s iv v note'.split(' ')
const NAMES = {
  english: PLAIN,
  german: 'Straße strasse Nr maße masse Größe größE_ß Ärger ärger'.split(' '),
  turkish: 'satış satis İd ın ıs İsim sürE_ı lımıt Açıklama'.split(' '),
  greek: 'ΟΔΟΣ οδος αρ ποσός ποσόσ ΌνομαΣ χρόνος ΐ Σημείωση'.split(' '),
  japanese: '売上 顧客 番号 数量 Ａ ａ 期間 値 メモ'.split(' '),
}

export type Language = keyof typeof NAMES
export const LANGUAGES = Object.keys(NAMES) as Language[]

export function inLanguage(sql: string, language: Language): string {
  return sql.replaceAll(
    /'(?:[^']|'')*'|\w+/g,
    (word) => NAMES[language][PLAIN.indexOf(word)] ?? word,
  )
}
