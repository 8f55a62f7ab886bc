package forms

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/palisade/palisade/internal/util/networks"
)

// field is a text or a number of a JSON object.
type field struct{ name, value string }

// object reads a line that is a JSON object, for example {"cidr":"192.0.2.0/24","sblid":"SBL1"}.
func (p *parser) object(line string) error {
	fields, err := fieldsOf(line)
	if err != nil {
		return p.to.Refuse(p.n, line, "is not one JSON object")
	}
	if slices.Contains(fields, field{"type", "metadata"}) {
		p.to.Comment(p.n, line)
		return nil
	}
	following, _ := p.in.Peek(longestCell)
	if err := checkAnswer(fields, !p.begun && len(bytes.TrimSpace(following)) == 0 && p.column == ""); err != nil {
		return fmt.Errorf("line %d: %w", p.n, err)
	}
	if !slices.ContainsFunc(fields, func(f field) bool { return isEntry(f.value) }) {
		return p.take(line, networks.Entry{Fault: "has no address"})
	}
	return p.fields(line, fields, p.column)
}

// checkAnswer returns an error if an outermost object is what a server sends in place of a list. Such an answer often has the caller's
// own address. alone says that the text has no other entry.
func checkAnswer(fields []field, alone bool) error {
	if f, failed := serverError(fields); failed {
		return fmt.Errorf("this is an error message, not a list: %.40q is %.120q", f.name, f.value)
	}
	address := slices.IndexFunc(fields, func(f field) bool { return isEntry(f.value) })
	message := slices.IndexFunc(fields, func(f field) bool { return answerName.MatchString(f.name) })
	if alone && address >= 0 && message >= 0 {
		return &ColumnError{fmt.Sprintf("this looks like a message of the server, not like a list: %.40q is %.120q. "+
			"If it is a list of one address, say so with column=%.40s", fields[message].name, fields[message].value, fields[address].name)}
	}
	return nil
}

// fields takes the address that is in one of the fields of an object. column names the field, or is empty.
func (p *parser) fields(line string, fields []field, column string) (err error) {
	names, cells := make([]string, len(fields)), make([]string, len(fields))
	for i, f := range fields {
		names[i], cells[i] = f.name, f.value
	}
	rows := [][]string{cells}
	l := layout{second: -1, names: names, object: true}
	if column != "" && column != everyPath {
		err = l.choose(column, rows)
	} else {
		err = l.find(rows)
	}
	if err != nil {
		return fmt.Errorf("line %d: %w", p.n, err)
	}
	e, ok := networks.Entry{}, false
	if l.second >= 0 {
		e, ok = join(p.several, cells[l.first], cells[l.second], l.reach)
	}
	if !ok {
		e, ok = networks.Parse(p.several, cells[l.first])
	}
	if !ok {
		return p.take(line, networks.Entry{Fault: l.describe(rows, []int{l.first}) + " has no address"})
	}
	return p.take(cells[l.first], e)
}

// fieldsOf returns the texts and numbers of an object, in order.
func fieldsOf(line string) (fields []field, err error) {
	d := json.NewDecoder(strings.NewReader(line))
	d.UseNumber()
	if _, err := d.Token(); err != nil {
		return nil, err
	}
	for d.More() {
		name, err := d.Token()
		if err != nil {
			return nil, err
		}
		var value any
		if err := d.Decode(&value); err != nil {
			return nil, err
		}
		switch value.(type) {
		case string, json.Number:
			fields = append(fields, field{fmt.Sprint(name), strings.TrimSpace(fmt.Sprint(value))})
		}
	}
	if _, err := d.Token(); err != nil {
		return nil, err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("there is more after the object")
	}
	return fields, nil
}
