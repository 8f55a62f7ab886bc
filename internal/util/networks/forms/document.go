package forms

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/internal/util/jsonstream"
	"github.com/palisade/palisade/internal/util/networks"
	"github.com/palisade/palisade/internal/util/text"
)

// IsDocument reports whether a text is one JSON document, and not an object on each line.
func IsDocument(r *bufio.Reader) bool {
	head, _ := r.Peek(longestCell)
	head = text.TrimBytes(head)
	if len(head) == 0 || head[0] != '{' && head[0] != '[' {
		return false
	}
	line, _, _ := bytes.Cut(head, []byte{'\n'})
	_, err := fieldsOf(string(text.TrimBytes(line)))
	return err != nil || head[0] == '[' || bytes.ContainsAny(line[1:], "{[")
}

// ReadDocument reads the addresses of a JSON document, whatever the names of their fields: the ranges of cloud providers, the answers of
// AbuseIPDB, what nft -j prints. Other texts and numbers in it are left out. Several documents can follow each other, for example one on
// each line. column is as for Read, but names fields. It can also name a path, see paths.
func ReadDocument(r io.Reader, column string, to List) error {
	d := jsonstream.NewDecoder(r)
	d.UseNumber()
	w := walker{d: d, p: parser{to: to}, paths: paths{column: column}}
	for more := true; more; more = d.More() {
		if err := w.value(""); err != nil {
			return err
		}
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return fmt.Errorf("there is more after the JSON document, at byte %d", d.InputOffset())
	}
	if err := w.paths.check(); err != nil {
		return err
	}
	if !w.p.begun {
		return errors.New("the JSON document has no address")
	}
	return nil
}

// walker reads a document as a stream, so that only the fields of one object are in memory.
type walker struct {
	d     *json.Decoder
	p     parser
	paths paths
	path  string // of the value that is being read
	depth int
	held  int // see hold
}

// maxDepth is the largest depth of nested values in a document. Documents of cloud providers have five levels.
const maxDepth = 32

// value reads one value, and adds the entries in it to the list. name is the name of the value's field.
func (w *walker) value(name string) error {
	token, err := w.d.Token()
	if err != nil {
		return fmt.Errorf("the JSON document: %w", err)
	}
	return w.rest(token, name)
}

// rest reads the rest of a value that begins with a token.
func (w *walker) rest(token json.Token, name string) error {
	if w.depth++; w.depth > maxDepth {
		return fmt.Errorf("the JSON document is nested deeper than %d levels", maxDepth)
	}
	defer func(held int) { w.depth, w.held = w.depth-1, held }(w.held)
	if err := w.hold(w.path); err != nil {
		return err
	}
	switch token {
	case json.Delim('{'):
		return w.object(name)
	case json.Delim('['):
		return w.array(name)
	}
	return nil
}

func (w *walker) object(name string) error {
	var fields []field
	for w.d.More() {
		key, err := w.d.Token()
		if err != nil {
			return fmt.Errorf("the JSON document: %w", err)
		}
		token, err := w.d.Token()
		if err != nil {
			return fmt.Errorf("the JSON document: %w", err)
		}
		switch token.(type) {
		case string, json.Number:
			f := field{fmt.Sprint(key), fmt.Sprint(token)}
			if err := w.hold(f.name, f.value); err != nil {
				return err
			}
			fields = append(fields, field{f.name, text.Trim(f.value)})
			continue
		}
		outer := w.path
		w.path = below(outer, fmt.Sprint(key))
		if err := w.checkNft(token, fmt.Sprint(key), false); err != nil {
			return err
		}
		if err := w.rest(token, fmt.Sprint(key)); err != nil {
			return err
		}
		w.path = outer
	}
	if _, err := w.d.Token(); err != nil {
		return fmt.Errorf("the JSON document: %w", err)
	}
	if w.inNftRule() {
		return nil
	}
	if w.depth == 1 || errorName.MatchString(name) {
		if err := checkAnswer(fields, w.depth > 1 || !w.p.begun && !w.d.More() && w.paths.column == ""); err != nil {
			return err
		}
	}
	return w.fields(name, fields)
}

func below(path, name string) string {
	if path == "" {
		return name
	}
	return path + "." + name
}

// fields adds the address of an object to the list, if the object has one.
func (w *walker) fields(name string, fields []field) error {
	w.p.n++
	if name == "set" { // of nft
		for _, f := range fields {
			if f.name == "name" {
				return w.p.oneSet(f.value, "list one alone: nft -j list set FAMILY TABLE ")
			}
		}
	}
	if name == "prefix" && len(fields) == 2 && fields[0].name == "addr" && fields[1].name == "len" {
		if e, ok := join(w.p.several, fields[0].value, fields[1].value, prefixLength); ok && w.selected(w.path) {
			return w.p.take(fields[0].value, e)
		}
	}
	address := slices.IndexFunc(fields, func(f field) bool { return isEntry(f.value) })
	if address < 0 {
		return nil
	}
	column, taken := w.fieldColumn(fields)
	if named := slices.IndexFunc(fields, func(f field) bool { return strings.EqualFold(f.name, column) }); named >= 0 {
		address = named
	}
	if w.paths.note(below(w.path, fields[address].name), taken); !taken {
		return nil
	}
	return w.p.fields(fields[address].value, fields, column)
}

// fieldColumn returns the part of the caller's column that names fields of an object, "" if they are found by their content. taken is
// false if the column is about other objects.
func (w *walker) fieldColumn(fields []field) (column string, taken bool) {
	column = strings.TrimPrefix(w.paths.column, w.path+".")
	first, _, _ := strings.Cut(column, ",")
	first = strings.TrimSpace(first)
	isField := slices.ContainsFunc(fields, func(f field) bool { return strings.EqualFold(f.name, first) })
	if _, err := strconv.Atoi(first); err == nil || isField {
		return column, true
	}
	return "", w.paths.selects(w.path)
}

// selected reports whether the addresses under a path belong on the list.
func (w *walker) selected(path string) bool {
	taken := w.paths.selects(path)
	w.paths.note(path, taken)
	return taken
}

const (
	notAddress = "is not an address"
	// mostTexts is how many texts before the first address of an array are kept, to show them if they are refused. Callers show no more than
	// these; the others are only counted, because an array without addresses can fill the whole document.
	mostTexts = 100
)

// array adds the addresses in a JSON array to the list. If the array has at least one address, its other texts are refused, because they
// may be addresses with a typing error.
func (w *walker) array(name string) error {
	var others []string // texts before the first address
	more := 0           // number of such texts beyond mostTexts
	var ends []string   // in the output of nft, the first and the last address of a range
	found := false
	for w.d.More() {
		token, err := w.d.Token()
		if err != nil {
			return fmt.Errorf("the JSON document: %w", err)
		}
		raw, isText := token.(string)
		if !isText {
			if err := w.element(token, name); err != nil {
				return err
			}
			continue
		}
		w.p.n++
		s := text.Trim(raw)
		e, ok := networks.Parse(w.p.several, s)
		switch {
		case !ok && found:
			if err := w.p.take(s, networks.Entry{Fault: notAddress}); err != nil {
				return err
			}
		case !ok && len(others) < mostTexts: // without an address in the array, these are other texts, such as names
			if err := w.hold(raw); err != nil {
				return err
			}
			others = append(others, s)
		case !ok:
			more++
		case w.inNftRule(), !w.selected(w.path):
		case name == "range": // of nft
			if err := w.hold(raw); err != nil {
				return err
			}
			ends = append(ends, s)
		default:
			found = true
			if err := w.p.take(s, e); err != nil {
				return err
			}
		}
	}
	if _, err := w.d.Token(); err != nil {
		return fmt.Errorf("the JSON document: %w", err)
	}
	if len(ends) == 2 {
		e, _ := networks.Parse(w.p.several, ends[0]+"-"+ends[1])
		return w.p.take(ends[0]+"-"+ends[1], e)
	}
	if !found {
		return nil
	}
	for i := range len(others) + more {
		s := ""
		if i < len(others) {
			s = others[i]
		}
		if err := w.p.take(s, networks.Entry{Fault: notAddress}); err != nil {
			return err
		}
	}
	return nil
}

// element reads the rest of an array's element that is not a text.
func (w *walker) element(token json.Token, name string) error {
	if err := w.checkNft(token, name, true); err != nil {
		return err
	}
	return w.rest(token, name)
}
