package clientlist

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/palisade/palisade/internal/util/text/table"
)

// The fields that columns can have.
const (
	account   = "account"
	name      = "name"
	company   = "company"
	firstName = "first_name"
	lastName  = "last_name"
	email     = "email"
	language  = "language"
)

// synonyms returns other titles of each field, in the form of table.Key: those of WHMCS, FOSSBilling, and German and Russian spreadsheets.
func synonyms() map[string]string {
	return map[string]string{
		account: "id accountid clientid customerid userid clientnumber customernumber kundennummer kundennr kdnr kundenid" +
			" ид idклиента идклиента кодклиента номерклиента №клиента аккаунт",
		name:      "fullname clientname customername kundenname фио название наименование имяклиента",
		company:   "companyname organization organisation firma firmenname unternehmen компания организация названиекомпании",
		firstName: "vorname имя",
		lastName:  "surname nachname familienname фамилия",
		email: "emailaddress mail emailadresse mailadresse почта элпочта электроннаяпочта адресэлектроннойпочты адресэлпочты" +
			" электронныйадрес еmail", // the last begins with a Cyrillic letter, as people often type it
		language: "lang locale sprache язык",
	}
}

// meaning is the field that a title stands for. If several columns have the field, the one with the highest rank is read; see
// also rival.
type meaning struct {
	field string
	rank  int
}

const (
	rankLastResort = iota
	rankSynonym
	rankUsual // the titles id and emailaddress
	rankOwnName
	rankChosen
)

// knownTitles returns the meanings of titles, by table.Key. A field for which the user has chosen a title has no other.
func knownTitles(chosen map[string]string) (map[string]meaning, error) {
	known, all := map[string]meaning{}, synonyms()
	for field, titles := range all {
		if _, ok := chosen[field]; ok {
			continue
		}
		for title := range strings.FieldsSeq(titles) {
			known[title] = meaning{field, rankSynonym}
			if title == "id" || title == "emailaddress" {
				known[title] = meaning{field, rankUsual}
			}
		}
		known[table.Key(field)] = meaning{field, rankOwnName}
	}
	for field, title := range chosen {
		if all[field] == "" {
			return nil, fmt.Errorf("--column: there is no field %q; want one of %s", field, strings.Join(slices.Sorted(maps.Keys(all)), ", "))
		}
		if known[table.Key(title)].rank == rankChosen {
			return nil, fmt.Errorf("--column: %q can't be the column of two fields", title)
		}
		known[table.Key(title)] = meaning{field, rankChosen}
	}
	return known, nil
}

// header says which column has which field.
type header struct {
	titles      []string
	columns     map[string]int // by field
	rivals      []rival
	lastUsed    int  // the highest of columns
	ofServices  bool // the rows are services, so the column id may not be the account
	escapesHTML bool // the columns are those of WHMCS's database, which stores "&" as "&amp;"
}

// readHeader returns nil if the cells are not a usable header. The error says what is wrong with cells that are clearly meant as one.
func readHeader(titles []string, known map[string]meaning) (*header, error) {
	keys := make([]string, len(titles))
	for i, title := range titles {
		keys[i] = table.Key(title)
	}
	h := &header{titles: titles, columns: map[string]int{}}
	h.ofServices = slices.ContainsFunc(keys, func(key string) bool {
		return slices.Contains([]string{"service", "serviceid", "vm", "vmid"}, key)
	})
	h.escapesHTML = slices.Contains(titles, "companyname") || slices.Contains(titles, "lastname")
	candidates := h.candidates(keys, known)
	switch {
	case len(candidates) < 2 && !h.ofServices:
		return nil, nil
	case candidates[account] == nil:
		return nil, fmt.Errorf("no column has the account; name it as in --column %s=TITLE", account)
	case len(candidates) < 2:
		return nil, fmt.Errorf("no column has a name, an e-mail address or a language; name one as in --column %s=TITLE", email)
	}
	for key, m := range known {
		if m.rank == rankChosen && !slices.Contains(keys, key) {
			return nil, fmt.Errorf("no column has the title that --column gives for %s", m.field)
		}
	}
	for _, field := range slices.Sorted(maps.Keys(candidates)) {
		columns := candidates[field]
		if len(columns) > 1 {
			return nil, fmt.Errorf("the columns %q and %q could both be the %s; choose one with --column %[3]s=TITLE",
				titles[columns[0]], titles[columns[1]], field)
		}
		h.columns[field], h.lastUsed = columns[0], max(h.lastUsed, columns[0])
	}
	h.readNameAsSurname(keys)
	h.findRivals(keys, known)
	return h, nil
}

// candidates returns, by field, the columns of the highest rank.
func (h *header) candidates(keys []string, known map[string]meaning) map[string][]int {
	columns, ranks := map[string][]int{}, map[string]int{}
	for i, key := range keys {
		m, ok := known[key]
		if !ok && key == "client" && h.ofServices { // as in a report of services. Elsewhere it may be a name
			m, ok = meaning{account, rankSynonym}, true
		}
		if key == "id" && h.ofServices && m.rank == rankUsual { // a list of clients may name their VMs too, but has no state of them
			m.rank, ok = rankLastResort, !slices.Contains(keys, "state")
		}
		switch {
		case !ok, m.rank < ranks[m.field]:
		case m.rank > ranks[m.field]:
			columns[m.field], ranks[m.field] = []int{i}, m.rank
		default:
			columns[m.field] = append(columns[m.field], i)
		}
	}
	if hasWholeName(keys, ranks) {
		maps.DeleteFunc(columns, func(field string, _ []int) bool { return field == company || field == firstName || field == lastName })
	}
	return columns
}

// hasWholeName reports whether the user has meant the column name as it is, so that no name is built from other columns. That is so if
// they have chosen it, or if the table has the plain titles: name, beside account or id.
func hasWholeName(keys []string, ranks map[string]int) bool {
	switch {
	case max(ranks[company], ranks[firstName], ranks[lastName]) == rankChosen:
		return false
	case ranks[name] == rankChosen:
		return true
	}
	return ranks[name] == rankOwnName && ranks[account] >= rankUsual && !slices.Contains(keys, "vorname")
}

// readNameAsSurname follows German lists, in which "Name" beside "Vorname" is the last name.
func (h *header) readNameAsSurname(keys []string) {
	i, hasName := h.columns[name]
	_, hasLastName := h.columns[lastName]
	if hasName && !hasLastName && keys[i] == name && slices.Contains(keys, "vorname") {
		h.columns[lastName] = i
		delete(h.columns, name)
	}
}

func (h *header) ignored() (titles []string) {
	used := slices.Collect(maps.Values(h.columns))
	for i, title := range h.titles {
		if title != "" && !slices.Contains(used, i) {
			titles = append(titles, title)
		}
	}
	return titles
}
