package services

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/text/table"
)

// pending is the state of an order that is not set up yet. Its row counts as absent.
const pending = "pending"

// formulaError matches what spreadsheets write for a failed formula, such as #N/A or #REF!.
var formulaError = regexp.MustCompile(`^#(\pL/\pL|[\pL/0]{1,12}[!?])$`)

// rangeDash matches the dash of a range with the spaces around it. A dash at the beginning of a line is a bullet.
var rangeDash = regexp.MustCompile(`([[:xdigit:]:])\pZ*[-–—]\pZ*([[:xdigit:]]*[\d:])`)

// Table is a report in the form of a table.
type Table struct {
	Services       []ReportedService
	IgnoredColumns []string
	HasAccounts    bool

	unreadLine   int    // the first row that may belong to any service, or 0
	unterminated string // the service in the last row, if no line break follows that
}

// ParseTable reads the rows of a table that has a header. A row that is not understood becomes a service with a problem. unterminated
// says that the text ends within the last row's line.
func ParseTable(t *table.Table, unterminated bool) (*Table, error) {
	all := t.Columns()
	all.Names = t.Cells(nil, *t.Header) // also those of a very wide table
	columns, err := columnsOf(all)
	if err != nil {
		return nil, err
	}
	out := &Table{IgnoredColumns: columns.ignored, HasAccounts: columns.account >= 0}
	position := map[string]int{}
	var last string
	for line, cells := range t.Records() {
		if !slices.ContainsFunc(cells, func(cell string) bool { return cell != "" }) || slices.Equal(cells, columns.names) {
			continue
		}
		if err := columns.checkRivals(cells, line); err != nil {
			return nil, err
		}
		s, aligned := columns.service(cells, line)
		last = s.ID
		if out.unreadLine == 0 && (!aligned || s.ID == "") {
			out.unreadLine = line
		}
		if i, twice := position[s.ID]; twice && s.ID != "" {
			out.Services[i].addRow(&s, line)
			continue
		}
		position[s.ID] = len(out.Services)
		out.Services = append(out.Services, s)
	}
	if unterminated {
		out.unterminated = last
	}
	out.Services = slices.DeleteFunc(out.Services, func(s ReportedService) bool { return s.State == pending && s.invalid == "" })
	switch {
	case len(out.Services) == 0:
		return nil, errors.New("the table has no services, so its query may have failed. To end the last service, list it as ended")
	case len(out.Services) > MaxPerReport:
		return nil, fmt.Errorf("the table has more than %d services", MaxPerReport)
	}
	return out, nil
}

// addRow adds a further row of a service. A query that joins a table of addresses returns one for each address.
func (s *ReportedService) addRow(row *ReportedService, line int) {
	switch {
	case s.invalid != "":
	case row.invalid != "":
		s.invalid = row.invalid
	case row.Client != s.Client, row.VM != s.VM, row.State != s.State:
		s.invalid = fmt.Sprintf("line %d lists it again, with another account, VM or state", line)
	default:
		s.Addresses = append(s.Addresses, row.Addresses...)
	}
}

// service reads a row. aligned is false if its cells may not be in their columns.
func (c *columns) service(cells []string, line int) (s ReportedService, aligned bool) {
	cell := func(column int) string {
		if column < 0 || column >= len(cells) || table.IsNull(cells[column]) {
			return ""
		}
		return cells[column]
	}
	s = ReportedService{ID: cell(c.id), Client: cell(c.account), VM: cell(c.vm), State: stateOf(cell(c.state))}
	if table.IsMissing(s.Client) {
		s.Client = ""
	}
	// A lost or additional separator shifts all later cells. So a known state shows that the cells before it are in their columns.
	surplus := len(cells) - len(c.names)
	aligned = surplus == 0 || s.State != "" && c.state > max(c.id, c.account, c.vm)
	switch {
	case !aligned:
		s.invalid = fmt.Sprintf("the header has %d cells, and line %d has %d; put cells with separators in quotation marks",
			len(c.names), line, len(cells))
	case slices.ContainsFunc([]string{s.ID, s.Client, s.VM, cell(c.state)}, isNotUTF8):
		s.invalid = (&text.EncodingError{Line: line}).Error()
	case !validID.MatchString(s.ID):
		s.invalid = fmt.Sprintf("the service in line %d must be 1 to 64 letters, digits, dots, dashes or underscores", line)
	case s.State == "":
		s.invalid = fmt.Sprintf("line %d has the unknown state %.40q; write active, suspended, ended or pending", line, cell(c.state))
	case formulaError.MatchString(s.Client): // it would become the VM's owner
		s.invalid = fmt.Sprintf("the account in line %d is the spreadsheet's error %s", line, s.Client)
	}
	if c.addresses >= 0 && c.addresses < len(cells) {
		end := c.addresses + 1
		if c.addresses > c.state { // the surplus is most likely addresses with commas between them
			end += max(surplus, 0)
		}
		s.Addresses = addressesIn(cells[c.addresses:end])
	}
	s.finish()
	return s, aligned
}

func isNotUTF8(cell string) bool { return !utf8.ValidString(cell) }

// stateOf translates the states that billing systems write. It returns "" for an unknown one.
func stateOf(cell string) string {
	switch table.Key(cell) {
	case "active", "failedrenew":
		return syncstate.Active
	case "suspended":
		return syncstate.Suspended
	case "ended", "terminated", "cancelled", "canceled", "completed", "fraud", "deleted":
		return syncstate.Ended
	case "pending", "pendingsetup", "failedsetup", "inreview":
		return pending
	case unmanaged:
		return unmanaged
	}
	return ""
}

// addressesIn splits cells into addresses. It also understands the line breaks of mysql -B, and the arrays of PostgreSQL and JSON. The
// result is never nil: an empty cell says that the service has no addresses.
func addressesIn(cells []string) []string {
	isSeparator := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(table.Separators+`{}[]"`, r) }
	addresses := []string{}
	for _, cell := range cells {
		for _, escape := range []string{`\n`, `\r`, `\t`} {
			cell = strings.ReplaceAll(cell, escape, "\n")
		}
		cell = rangeDash.ReplaceAllString(cell, "$1-$2")
		for word := range strings.FieldsFuncSeq(cell, isSeparator) {
			if word = text.Trim(word); !table.IsMissing(word) {
				addresses = append(addresses, word)
			}
		}
	}
	return addresses
}
