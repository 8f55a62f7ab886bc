package parse

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	texttable "github.com/palisade/palisade/internal/util/text/table"
)

const (
	maxRows    = 50_000  // over all tables of a report
	maxRowText = 8 << 10 // bytes of heading and rows that are shown for one address
)

var (
	notInName   = regexp.MustCompile(`\(.*\)|^format:|utc$|[^a-z]`)
	dateCell    = regexp.MustCompile(`^(?:20\d\d[-/.]|\d\d?[-/. ]\w{1,9}[-/. ]20\d\d)`)
	otherParty  = regexp.MustCompile(`^(?:remote|client|peer|foreign|attack(?:er|ing)|offend(?:er|ing)|abuser|from)(?:ip|addr|address|host)*$`)
	offender    = regexp.MustCompile(`^(?:attack(?:er|ing)|offend(?:er|ing)|abuser)(?:ip|addr|address|host)*$`)
	victimTable = regexp.MustCompile(`(?i)victim|ddos[ _-](?:target|amp)`)
)

// table is the heading of a table. A column that it does not have is -1.
type table struct {
	heading                                        string
	separator                                      byte
	source, destination, port, date, time, kind, n int
	zone                                           zone
	victims                                        bool // it lists the targets of attacks
	exposures                                      bool // its title says that it lists exposed services
	otherParty                                     int  // a second column that may have the offender, as remote_ip beside ip
}

// nextRow splits off the first row. It returns no cells for a row that is too long or has a cell that is not closed properly, and skips
// the lines that may belong to it: they can be an offender's own text, which must not pass for rows.
func nextRow(s string, separator byte) (cells []string, rest string) {
	cells, end := texttable.Cut(nil, s[:min(len(s), maxText)], separator) // the limit bounds the memory for cells
	opens := func(cell string) bool { return strings.HasPrefix(cell, `"`) }
	switch {
	case end == maxText:
		return nil, ""
	case strings.Count(s[:end], `"`)%2 == 1 && slices.ContainsFunc(cells, opens):
		_, rest, _ = strings.Cut(s[end:], `"`)
		_, rest, _ = strings.Cut(rest, "\n")
		return nil, rest
	}
	return cells, strings.TrimPrefix(s[end:], "\n")
}

// tableWith returns the table that has a line as its heading; nil if the line names no column of addresses.
func tableWith(line string) *table {
	for _, separator := range []byte(",;|\t") {
		if len(line) > maxRowText/2 || strings.IndexByte(line, separator) < 0 {
			continue
		}
		names := texttable.Split(nil, strings.ToLower(line), separator)
		for i := range names {
			names[i] = notInName.ReplaceAllString(names[i], "")
		}
		column := func(wanted string) int {
			for name := range strings.FieldsSeq(wanted) {
				if i := slices.Index(names, name); i >= 0 {
					return i
				}
			}
			return -1
		}
		source := column("srcip sourceip sourceaddress attackerip src ip ipaddress ipadresse")
		if source >= 0 && len(addressesIn(line)) == 0 {
			return &table{
				heading: strings.TrimSpace(line) + "\n", separator: separator, n: len(names), zone: zoneStatedIn(line), source: source,
				destination: column("dstip destip destinationip targetip dst"), port: column("dstport destport destinationport targetport"),
				date: column("eventdate date"), time: column("timestamp timesource sourcetime eventtime time datetime lastseen seen zeitstempel"),
				kind: column("reporttype classificationtype category type"),
				otherParty: slices.IndexFunc(names, func(name string) bool {
					if strings.HasPrefix(names[source], "ip") {
						return otherParty.MatchString(name)
					}
					return name != names[source] && offender.MatchString(name)
				}),
			}
		}
	}
	return nil
}

// tables collects the rows of all tables of a report.
type tables struct {
	Report
	now      time.Time
	stated   zone
	rows     int
	headings map[int]*table // the last one shown, by index of the mention
}

// read reads the tables in a text, and returns the lines that are not their rows.
func (all *tables) read(title, text string) string {
	var other strings.Builder
	var t *table
	victims, shadowserver := victimTable.MatchString(title), shadowserverTitle.MatchString(title)
	exposures := isExposureTitle(title)
	for text != "" {
		if all.rows >= maxRows || other.Len() > maxText {
			all.Cut = true
			break
		}
		line, rest, _ := strings.Cut(text, "\n")
		if t != nil {
			var cells []string
			cells, rest = nextRow(text, t.separator)
			line = strings.TrimSpace(text[:len(text)-len(rest)])
			if cells != nil && len(cells) != t.n { // PHP and MySQL escape quotation marks with a backslash
				cells = texttable.Split(nil, strings.ReplaceAll(line, `\"`, `""`), t.separator)
			}
			if len(cells) == t.n && strings.Count(line, `"`)%2 == 0 && all.addRow(t, cells, line) {
				all.rows++
				text = rest
				continue
			}
		}
		if next := tableWith(line); next != nil {
			t = next
			t.victims, t.exposures = victims, exposures
			if shadowserver && strings.HasPrefix(strings.TrimPrefix(t.heading, `"`), "timestamp") {
				t.zone = cmp.Or(t.zone, all.stated, utc())
			}
		}
		other.WriteString(text[:len(text)-len(rest)])
		text = rest
	}
	return other.String()
}

// addRow reports whether a row has an address in the column for it.
func (all *tables) addRow(t *table, cells []string, row string) bool {
	cell := func(i int) string {
		if i < 0 || len(cells[i]) > 64 {
			return ""
		}
		return strings.ReplaceAll(cells[i], "[.]", ".")
	}
	source, _, _ := endpoint(cell(t.source), false)
	if !source.IsValid() {
		return false
	}
	m := Mention{Address: source.Unmap().WithZone(""), InField: true, Victim: t.victims, Kind: kindNamed(cell(t.kind))}
	m.Exposed = t.listsExposure(row, m.Kind)
	other, _, _ := endpoint(cell(t.otherParty), false)
	m.Ambiguous = len(addressesIn(cell(t.otherParty))) > 0 && other != source
	written := cell(t.date) + " " + cell(t.time)
	if t.date < 0 && t.time < 0 { // the column may have an unknown name
		written = cell(slices.IndexFunc(cells, dateCell.MatchString))
	}
	if s, timed := stampIn(written, all.now, cmp.Or(t.zone, all.stated)); timed {
		m.add(s)
	} else if seconds := number(cell(t.time)); seconds > 1e9 {
		m.add(stamp{first: time.Unix(int64(seconds), 0), last: time.Unix(int64(seconds), 0), zoned: true})
	} else if day := earliestDateIn(written, all.now); !day.IsZero() {
		m.add(stamp{first: day, last: all.now})
	}
	if to := all.merge(m); to != nil {
		if port := portOf(cell(t.port)); to.Rows == "" {
			to.Port = port
		} else if port != to.Port {
			to.Port = 0
		}
		all.show(to, t, row)
	}
	if destination, _, _ := endpoint(cell(t.destination), false); destination.IsValid() {
		all.merge(Mention{Address: destination.Unmap().WithZone(""), Victim: true})
	}
	all.addCells(row)
	return true
}

// addCells notes all addresses in a row. They are kept apart from the mentions, so that they can't crowd out an offender.
func (all *tables) addCells(row string) {
	if all.InCells == nil {
		all.InCells = map[netip.Addr]bool{}
	}
	separates := func(r rune) bool { return r != '.' && r != ':' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	for word := range strings.FieldsFuncSeq(strings.ReplaceAll(row, "[.]", "."), separates) {
		if len(all.InCells) >= maxRows {
			all.Cut = true
			return
		}
		if len(word) > 64 || !strings.ContainsAny(word, ".:") {
			continue
		}
		if a, _, _ := endpoint(word, false); a.IsGlobalUnicast() {
			all.InCells[a.Unmap()] = true
		}
	}
}

func (all *tables) show(m *Mention, t *table, row string) {
	if len(m.Rows) > maxRowText {
		return
	}
	if i := all.places[m.Address]; all.headings[i] != t {
		all.headings[i], row = t, t.heading+row
	}
	m.Rows += strings.ToValidUTF8(row[:min(len(row), maxRowText)], "?") + "\n"
	if len(m.Rows) > maxRowText {
		m.Rows += "[any further rows are only in the original]\n"
	}
}

// addTo adds the rows to a report. Their times replace those that the text has for the same address.
func (all *tables) addTo(r *Report) {
	for _, m := range r.Mentions {
		if i, known := all.places[m.Address]; known && !all.Mentions[i].First.IsZero() {
			m.First = time.Time{}
		}
		all.merge(m)
	}
	for address := range all.places {
		delete(all.InCells, address)
	}
	r.InCells = all.InCells
	r.Mentions, r.places, r.Table, r.Cut = all.Mentions, all.places, all.rows > 0, r.Cut || all.Cut
}
