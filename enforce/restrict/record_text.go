package restrict

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
)

// A record's JSON is joined from parts, so that a round encodes only what has changed.

// encode returns the parts of the record's JSON that follow its index.
func (r *record[T]) encode() (parts [][]byte, err error) {
	var measures, ofAccounts, members [][]byte
	for i := range r.Measures {
		m := &r.Measures[i]
		if m.text == nil {
			if m.text, err = json.Marshal(m); err != nil {
				return nil, err
			}
		}
		if m.Account == "" {
			measures = append(measures, m.text)
		} else {
			ofAccounts = append(ofAccounts, m.text)
		}
	}
	for _, m := range r.Members {
		if m.text == nil {
			if m.text, err = json.Marshal(m); err != nil {
				return nil, err
			}
		}
		members = append(members, m.text)
	}
	if r.sharedText == nil {
		if r.sharedText, err = fieldsOf(record[T]{Shared: r.Shared}); err != nil {
			return nil, err
		}
	}
	if r.guestsText == nil {
		if r.guestsText, err = fieldsOf(record[T]{Guests: r.Guests, Interfaces: r.Interfaces}); err != nil {
			return nil, err
		}
	}
	parts = make([][]byte, 0, 2*(len(r.Measures)+len(r.Members))+6)
	parts = appendList(appendList(appendList(parts, "measures", measures), "of_accounts", ofAccounts), "members", members)
	return append(parts, r.sharedText, r.guestsText, []byte("}")), nil
}

// fieldsOf returns the JSON of the fields after the index, each with the comma before it.
func fieldsOf[T any](r record[T]) ([]byte, error) {
	text, err := json.Marshal(r)
	return bytes.TrimSuffix(bytes.TrimPrefix(text, indexField(0)), []byte("}")), err
}

func indexField(index uint64) []byte { return fmt.Appendf(nil, `{"index":%d`, index) }

// appendList appends the parts of a field that has a list, unless that is empty.
func appendList(parts [][]byte, name string, items [][]byte) [][]byte {
	if len(items) == 0 {
		return parts
	}
	before, comma := []byte(`,"`+name+`":[`), []byte(",")
	for _, item := range items {
		parts, before = append(parts, before, item), comma
	}
	return append(parts, []byte("]"))
}

// consistsOf reports whether the saved text has these parts after its index.
func (r *record[T]) consistsOf(parts [][]byte) bool {
	rest, same := bytes.CutPrefix(r.text, indexField(r.Index))
	for i := 0; same && i < len(parts); i++ {
		rest, same = bytes.CutPrefix(rest, parts[i])
	}
	return same && len(rest) == 0
}

// join sets the text from the index and the result of encode.
func (r *record[T]) join(parts [][]byte) {
	text := bytes.Join(append([][]byte{indexField(r.Index)}, parts...), nil)
	r.setText(text)
	end := len(text) - len("}")
	guests := end - len(r.guestsText)
	r.sharedText, r.guestsText = text[guests-len(r.sharedText):guests], text[guests:end] // so that they are in memory once
}

func (r *record[T]) setText(text []byte) {
	r.text, r.sum = text, crc32.ChecksumIEEE(text)
	if len(r.Members) > 0 {
		r.sum = ^r.sum // 0.11 knows no members. After a downgrade, it must leave the tables alone until it has the state
	}
}
