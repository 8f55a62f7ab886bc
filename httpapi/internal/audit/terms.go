package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/internal/lookup"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// These limit the cost of one request.
const (
	maxTerms        = 16
	maxAlternatives = 400 // of all terms together
)

// term is one line of the parameter terms. Records have codes and ids where the web page shows words and names. The node looks up the
// names, and the page says what its own words stand for. All texts are in lower case.
type term struct {
	words        [][]byte        // the typed text, as JSON has it, and as JSON in JSON
	texts        [][]byte        // that it stands for
	ids          map[string]bool // of the VMs and accounts that it names
	actions      []string        // that it stands for
	actionFields []string        // records with these actions contain one of them
}

func parseTerms(ctx context.Context, v *fsm.View, lines string) (terms []term, err error) {
	if strings.Count(lines, "\n") >= maxTerms || strings.Count(lines, "\t") > maxAlternatives {
		return nil, api.RefuseField("query.terms", nil, "has more than %d lines or %d alternatives; search for fewer words",
			maxTerms, maxAlternatives)
	}
	for line := range strings.SplitSeq(lines, "\n") {
		typed, alternatives, _ := strings.Cut(line, "\t")
		if typed = lookup.Text(typed); typed == "" {
			continue
		}
		t := term{words: spellings(typed), ids: idsFoundBy(ctx, v, typed)}
		if strings.HasPrefix(actors.RootName, typed) { //nolint:gocritic // the user may have typed only the beginning
			t.texts = append(t.texts, []byte(byRoot))
		}
		for alternative := range strings.FieldsFuncSeq(alternatives, func(r rune) bool { return r == '\t' }) {
			t.add(alternative)
		}
		terms = append(terms, t)
	}
	return terms, nil
}

func (t *term) add(alternative string) {
	action, isAction := strings.CutPrefix(alternative, "action=")
	if !isAction {
		t.texts = append(t.texts, []byte(strings.ToLower(alternative)))
		return
	}
	t.actions = append(t.actions, action)
	if field := `"action":"` + action[:strings.IndexAny(action+":", ":+")]; !slices.Contains(t.actionFields, field) {
		t.actionFields = append(t.actionFields, field)
	}
}

// spellings returns a text, and how it is escaped in a record and in the data of its object.
func spellings(text string) [][]byte {
	all := [][]byte{[]byte(text)}
	for range 2 {
		if quoted, err := json.Marshal(string(all[len(all)-1])); err == nil {
			all = append(all, quoted[1:len(quoted)-1])
		}
	}
	return slices.CompactFunc(all, bytes.Equal)
}

// idsFoundBy returns the VMs and accounts whose names have a word, the VMs with this address, and the account with this e-mail address.
func idsFoundBy(ctx context.Context, v *fsm.View, word string) map[string]bool {
	ids := map[string]bool{}
	if p := lookup.Prefix(word); p.IsValid() { // a name can't pose as an address
		for vm := range v.VMsWithin(p) {
			ids[strings.ToLower(vm.ID)] = true
		}
		return ids
	}
	isIn := func(name string) bool { return hasWord([]byte(strings.ToLower(name)), []byte(word)) }
	for vm := range v.VMs("") {
		if isIn(vm.Name) {
			ids[strings.ToLower(vm.ID)] = true
		}
	}
	byEmail := api.ReadsEmail(ctx)
	for _, profile := range shared.Profiles.All(v) {
		if isIn(profile.Name) || byEmail && strings.EqualFold(profile.Email, word) {
			ids[strings.ToLower(profile.Account)] = true
		}
	}
	return ids
}

// isIn reports whether a line in lower case has one of the term's words, texts or ids.
func (t *term) isIn(line []byte) bool {
	if slices.ContainsFunc(t.words, func(word []byte) bool { return hasWord(line, word) }) ||
		slices.ContainsFunc(t.texts, func(text []byte) bool { return bytes.Contains(line, text) }) {
		return true
	}
	if len(t.ids) == 0 {
		return false
	}
	for value := range bytes.SplitSeq(line, []byte(`"`)) {
		value = bytes.TrimRight(value, `\`)
		if _, id, ofVM := bytes.Cut(value, []byte("/vm:")); t.ids[string(value)] || ofVM && t.ids[string(id)] {
			return true
		}
	}
	return false
}

func (t *term) hasAction(r *wire.AuditRecord) bool {
	return slices.ContainsFunc(t.actions, func(wanted string) bool {
		action, age, _ := strings.Cut(wanted, "+")
		return hasAction(r, action) && (age == "" || (age == "old") == (len(r.Before) > 0))
	})
}

// hasWord reports whether a word of a text begins with word. Numbers must be whole, so that web1 does not find web10. The names of JSON's
// fields don't count.
func hasWord(text, word []byte) bool {
	for from := 0; ; {
		at := bytes.Index(text[from:], word)
		if at < 0 {
			return false
		}
		before, after := text[:from+at], text[from+at+len(word):]
		continues := len(before) > 0 && joins(before[len(before)-1], word[0]) && !bytes.HasSuffix(before, []byte(`\n`))
		partOfNumber := len(after) > 0 && isDigit(after[0]) && isDigit(word[len(word)-1])
		isField := bytes.HasPrefix(bytes.TrimLeft(after, `abcdefghijklmnopqrstuvwxyz_\`), []byte(`":`))
		if !continues && !partOfNumber && !isField {
			return true
		}
		from += at + 1
	}
}

// joins reports whether two adjacent characters are both letters or both digits, so that no word boundary lies between them.
func joins(a, b byte) bool { return isDigit(a) && isDigit(b) || isLetter(a) && isLetter(b) }

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isLetter(c byte) bool { return 'a' <= c && c <= 'z' }
