package profiles

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/palisade/palisade/internal/text"
)

const maxFileBytes = 64 << 20

// readCSV reads and checks a whole file, so that a wrong line changes nothing. It also returns the names of the columns that it ignores.
func readCSV(in io.Reader) (changes []profileChange, ignored []string, err error) {
	r, err := newCSVReader(in)
	if err != nil {
		return nil, nil, err
	}
	columns, ignored, err := readHeader(r)
	if err != nil {
		return nil, nil, err
	}
	var wrong []string
	lineOf := map[string]int{}
	for {
		record, err := r.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if len(record) > 0 && text.Trim(strings.Join(record, "")) == "" && (err == nil || errors.Is(err, csv.ErrFieldCount)) {
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		line, _ := r.FieldPos(0)
		c := columns.change(record)
		if err := c.normalize(); err != nil {
			wrong = append(wrong, fmt.Sprintf("line %d: %v", line, err))
		} else if first := lineOf[c.Account]; first > 0 {
			wrong = append(wrong, fmt.Sprintf("line %d: account %s is also in line %d", line, c.Account, first))
		}
		lineOf[c.Account], changes = line, append(changes, c)
	}
	switch {
	case len(wrong) > 0:
		return nil, nil, errors.New(text.FirstFew(wrong, 10, "; "))
	case len(changes) > kindProfile.Limit:
		return nil, nil, fmt.Errorf("it has %d accounts, and the limit is %d", len(changes), kindProfile.Limit)
	}
	return changes, ignored, nil
}

// newCSVReader decodes the text, and takes the separator from its first line.
func newCSVReader(in io.Reader) (*csv.Reader, error) {
	data, err := io.ReadAll(io.LimitReader(text.NewReader(in), maxFileBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(data) > maxFileBytes:
		return nil, fmt.Errorf("it has more than %d MiB", maxFileBytes>>20)
	case !utf8.Valid(data):
		return nil, errors.New("its encoding is unknown; save it as UTF-8")
	}
	content := string(data)
	first, rest, _ := strings.Cut(strings.TrimLeft(content, "\r\n"), "\n")
	if strings.HasPrefix(first, "sep=") { // Excel's hint
		content = "\n" + rest
	}
	r := csv.NewReader(strings.NewReader(content))
	for _, separator := range ";\t" {
		if strings.Count(first, string(separator)) > strings.Count(first, string(r.Comma)) {
			r.Comma = separator
		}
	}
	r.TrimLeadingSpace = r.Comma != '\t'
	return r, nil
}

// columnIndexes has the position of each field that the file has.
type columnIndexes map[string]int

func readHeader(r *csv.Reader) (columns columnIndexes, ignored []string, err error) {
	header, err := r.Read()
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, nil, err
	}
	fields := map[string]string{
		"account": "account", "id": "account", "name": "name", "email": "email", "emailaddress": "email", "language": "language",
	}
	columns = columnIndexes{}
	for i, title := range header {
		field := fields[strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.ToLower(text.Trim(title)))]
		if field == "" {
			ignored = append(ignored, title)
			continue
		}
		if first, taken := columns[field]; taken {
			return nil, nil, fmt.Errorf("the columns %q and %q could both be the %s; remove one", header[first], title, field)
		}
		columns[field] = i
	}
	if _, ok := columns["account"]; !ok || len(columns) < 2 {
		return nil, nil, errors.New("the first line must name the columns, as in: account,name,email,language")
	}
	return columns, ignored, nil
}

func (c columnIndexes) change(record []string) profileChange {
	cell := func(field string) *string {
		if i, ok := c[field]; ok && text.Trim(record[i]) != "" {
			return &record[i]
		}
		return nil
	}
	return profileChange{Account: record[c["account"]], Name: cell("name"), Email: cell("email"), Language: cell("language")}
}
