package vms

import (
	"iter"
	"net"
	"net/netip"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/lookup"
)

// mention is a part of a text that may name something: a hardware address, an address or a network, or else a word.
type mention struct {
	text    string
	mac     fsm.MAC
	prefix  netip.Prefix
	entry   bool // a whole entry of a column or of a list with commas, so it is surely meant as a name
	ownLine bool // nothing else is on its line, or in its cell of the chosen column
}

// harmless matches the signs of defanged addresses, which are written so that nobody opens them by mistake: 192[.]0[.]2[.]7,
// hxxp://192.0.2(dot)7.
var harmless = regexp.MustCompile(`(?i)[\[({](\.|:|dot)[\])}]`)

// addresses finds what may be a hardware address, an IPv6 address or an IPv4 address, with a length if it is a network.
var addresses = regexp.MustCompile(`(?i)\b(?:[0-9a-f]{2}[:-]){5}[0-9a-f]{2}\b|\b[0-9a-f]{4}\.[0-9a-f]{4}\.[0-9a-f]{4}\b|` +
	`(?:[0-9a-f]{1,4}:|::)[0-9a-f:]*(?:[0-9]{1,3}(?:\.[0-9]{1,3}){3})?(?:/[0-9]{1,3})?|\b[0-9]{1,3}(?:\.[0-9]{1,3}){3}(?:/[0-9]{1,2})?\b`)

// plainText returns a text with LF at the end of its lines, and with its defanged addresses written as usual.
func plainText(text string) string {
	return harmless.ReplaceAllStringFunc(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text), func(s string) string {
		if strings.Contains(s, ":") {
			return ":"
		}
		return "."
	})
}

// entriesOf iterates over the parts of a text between line breaks, tabs, commas and semicolons.
func entriesOf(text string) iter.Seq[string] {
	return strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune("\n\t,;", r) })
}

func isOneWord(s string) bool {
	s = strings.TrimSpace(s)
	return s != "" && !strings.ContainsFunc(s, unicode.IsSpace)
}

// phrases are the names of accounts and VMs that have a space, and the first words of these names.
type phrases struct{ names, firstWords map[string]bool }

func phrasesOf(v *fsm.View) phrases {
	p := phrases{map[string]bool{}, map[string]bool{}}
	add := func(name string) {
		if first, _, spaced := strings.Cut(name, " "); spaced {
			p.names[name], p.firstWords[first] = true, true
		}
	}
	for vm := range v.VMs("") {
		add(vm.Name)
		add(vm.Owner)
	}
	for a := range v.Accounts("") {
		add(a.ID)
	}
	return p
}

// find returns where the first name in a line begins and ends, 0 and 0 if there is none. Of names with the same beginning, it finds the
// longest.
func (p phrases) find(line string) (begin, end int) {
	isBorder := func(i int) bool {
		return i < 0 || i == len(line) || strings.IndexByte(" \t,;.\n"+wordSigns, line[i]) >= 0
	}
	for begin = 0; begin < len(line) && len(p.names) > 0; begin++ {
		if !isBorder(begin - 1) {
			continue
		}
		rest := line[begin:min(len(line), begin+fsm.MaxNameBytes)]
		if first, _, spaced := strings.Cut(rest, " "); !spaced || !p.firstWords[first] {
			continue
		}
		for end = begin + len(rest); end > begin; end-- {
			if isBorder(end) && p.names[line[begin:end]] {
				return begin, end
			}
		}
	}
	return 0, 0
}

// isList reports whether a text is mostly a column or a list. Then every entry counts. In sentences, words only count if something has
// them as its name.
func (p phrases) isList(text string) bool {
	entries, single := 0, 0
	for e := range entriesOf(text) {
		if e = strings.TrimSpace(e); e == "" {
			continue
		}
		if entries++; isOneWord(e) || p.names[e] {
			single++
		}
	}
	return 4*single >= 3*entries
}

// mentions iterates over the parts of a line that may name something.
func (p phrases) mentions(line string, list bool) iter.Seq[mention] {
	whole := strings.Trim(line, " \t\n,;\"'")
	return func(yield func(mention) bool) {
		emit := func(m mention) bool {
			m.ownLine = m.text == whole
			return yield(m)
		}
		for rest := line; rest != ""; {
			begin, end := p.find(rest)
			if end == 0 {
				begin, end = len(rest), len(rest)
			}
			for e := range entriesOf(rest[:begin]) {
				if !entryMentions(e, list && isOneWord(e), emit) {
					return
				}
			}
			if end > begin && !emit(mention{text: rest[begin:end], entry: list}) {
				return
			}
			rest = rest[end:]
		}
	}
}

// entryMentions yields the addresses and words of an entry, and reports whether the caller wants more. single says that the entry is one
// word of a list.
func entryMentions(e string, single bool, yield func(mention) bool) bool {
	rest := 0
	for _, at := range addresses.FindAllStringIndex(e, -1) {
		m := readAddress(e[at[0]:at[1]])
		if m.text == "" {
			continue
		}
		if !wordsIn(e[rest:at[0]], false, yield) || !yield(m) {
			return false
		}
		rest = at[1]
	}
	return wordsIn(e[rest:], single && rest == 0, yield)
}

// readAddress returns the hardware address, address or network that s is. If s only looks like one, such as 12:30:05 or 1.2.3.400, the
// mention has no text.
func readAddress(s string) mention {
	if mac, err := net.ParseMAC(s); err == nil && len(mac) == len(fsm.MAC{}) {
		return mention{text: s, mac: fsm.MAC(mac)}
	}
	s = strings.TrimSuffix(s, ":") // "2001:db8::7: spam"
	if p := lookup.Prefix(s); p.IsValid() && p.Bits() > 0 {
		return mention{text: s, prefix: p}
	}
	return mention{}
}

// wordSigns is the punctuation around words.
const wordSigns = `"'<>()[]{}|=!?:*` + "`"

// wordsIn yields the words of a text without the punctuation around them, and reports whether the caller wants more. An entry of a list
// is not split at punctuation, because a name may have any sign.
func wordsIn(s string, entry bool, yield func(mention) bool) bool {
	for w := range strings.FieldsFuncSeq(s, func(r rune) bool { return unicode.IsSpace(r) || !entry && strings.ContainsRune(wordSigns, r) }) {
		w = strings.Trim(w, wordSigns+"./\\")
		if (len(w) > 1 || entry && w != "") && len(w) <= fsm.MaxNameBytes && !yield(mention{text: w, entry: entry}) {
			return false
		}
	}
	return true
}

// around returns a match with the words before and after it in its line, "" if the line has nothing else.
func around(line, match string) string {
	const reach = 40 // bytes
	at := strings.Index(line, match)
	for from := at; from >= 0; { // skip matches inside a word, such as "443" in "14430"
		end := from + len(match)
		if (from == 0 || !isAlphanumeric(line[from-1])) && (end == len(line) || !isAlphanumeric(line[end])) {
			at = from
			break
		}
		next := strings.Index(line[end:], match)
		from = end + next
		if next < 0 {
			break
		}
	}
	if at < 0 || strings.TrimSpace(line) == match {
		return ""
	}
	begin, end := max(0, at-reach), min(len(line), at+len(match)+reach)
	for begin > 0 && !utf8.RuneStart(line[begin]) {
		begin++
	}
	for end < len(line) && !utf8.RuneStart(line[end]) {
		end--
	}
	text := strings.Join(strings.Fields(line[begin:end]), " ")
	if strings.TrimSpace(line[:begin]) != "" {
		text = "…" + text
	}
	if strings.TrimSpace(line[end:]) != "" {
		text += "…"
	}
	return text
}

func isAlphanumeric(c byte) bool { return unicode.IsLetter(rune(c)) || unicode.IsDigit(rune(c)) }
