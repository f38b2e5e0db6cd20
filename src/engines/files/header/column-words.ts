/**
 * Words that often name a column and rarely are a value. A word that is missing here costs at most
 * a doubt, whereas a frequent value, such as "manager", would hide one.
 */
const WORDS = new Set(
  `
  abbreviation account action active address age album alias amount animal answer area artist
  attribute author birthday body book brand breed capital caption category channel city class
  client code col color colour column comment company condition contact content continent cost
  count country county course currency customer data date day definition department dept desc
  description dest destination detail device district division domain dst email employee end
  entity error event example family feature field file filename first firstname flag folder food
  format from fruit full fullname gender genre genus given grade group host hostname id
  identifier index industry info ingredient input iso item job key keyword kind label lang
  language last lastname level line link locale location login mail make manufacturer meaning
  memo message method model module month movie msg name nationality nickname note number
  occupation option organisation organization origin output package parameter parent password
  path person phone phrase place planet player position postal postcode price priority product
  project prompt property province publisher qty quantity query question quote rating reason ref
  reference region remark response result review role room school score section sector segment
  sentence sentiment setting severity sex size sku slug song source species src start state
  status street subject summary supplier surname symbol table tag target task team term text
  ticker time timestamp title to token topic town translation txt type unit url username uuid
  val value variable vendor version website word year zip zone total
  abteilung adresse anrede artikel bemerkung beschreibung bezeichnung datum farbe firma
  kategorie kunde land nachname nummer ort plz produkt stadt strasse straße titel typ vorname
  wert wohnort größe
  catégorie commentaire libellé nom pays prénom produit région société statut titre valeur ville
  apellido categoría ciudad cliente código correo descripción dirección empresa estado nombre
  país producto tipo valor categoria cidade città cognome descrição descrizione endereço
  indirizzo nome paese
  naam omschrijving plaats namn navn stad imię miasto nazwa nazwisko jméno město nimi şehir
  адрес город имя название наименование описание страна фамилия 名前 氏名 住所 都市 姓名 名称 地址 城市 이름 주소 도시
`
    .trim()
    .split(/\s+/),
)

/** These words make a name of whatever stands before them, unlike "city" or "street". */
const LAST_WORDS = new Set([
  'name',
  'id',
  'code',
  'type',
  'date',
  'number',
  'status',
  'title',
  'description',
  'category',
  'address',
])
const WORDS_MAX = 4

/** Whether a text is a usual name of a column, such as `City`, `ship_name` or `zipCode`. */
export function isColumnName(text: string): boolean {
  if (/[@\d]|^\P{L}+\s/u.test(text)) return false
  const words =
    text
      .replaceAll(/(?<=\p{Ll})(?=\p{Lu})/gu, ' ')
      .toLowerCase()
      .match(/\p{L}+/gu) ?? []
  if (words.length === 0 || words.length > WORDS_MAX) return false
  return LAST_WORDS.has(words.at(-1) ?? '') || WORDS.has(words.join('')) || words.every(isWord)
}

function isWord(word: string): boolean {
  return WORDS.has(word) || WORDS.has(word.replace(/ies$/, 'y').replace(/s$/, ''))
}
