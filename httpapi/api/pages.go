package api

import (
	"encoding/base64"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// PageInput has the parameters of every list.
type PageInput struct {
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"100" doc:"Items on a page"`
	Cursor string `query:"cursor" maxLength:"1024" doc:"The value of next in the previous page"`
}

// EncodeCursor returns the cursor for the page after an id. Callers must not interpret it.
func EncodeCursor(kind, after string) string {
	return base64.RawURLEncoding.EncodeToString([]byte(kind + ":" + after))
}

// maxCursor limits the content of a cursor: two names and their lengths.
const maxCursor = 2*fsm.MaxNameBytes + 32

// DecodeCursor returns the id in a cursor for this kind of list, "" for an empty cursor, which means the first page.
func DecodeCursor(kind, cursor string) (after string, err error) {
	if cursor == "" {
		return "", nil
	}
	b, derr := base64.RawURLEncoding.Strict().DecodeString(cursor)
	if derr == nil && !strings.ContainsAny(cursor, "\r\n") { // even a strict decoder skips line breaks
		if after, ok := strings.CutPrefix(string(b), kind+":"); ok && after != "" && len(after) <= maxCursor {
			return after, nil
		}
	}
	return "", NotACursor(cursor)
}

// NotACursor returns the problem for a cursor that belongs to no page of this list.
func NotACursor(cursor string) error {
	return RefuseField("query.cursor", cursor, "not a cursor of this list; send the next of the page before, or none")
}

// Page collects up to limit items of a sequence and the cursor of the next page.
type Page[T any] struct {
	Kind  string
	Limit int
	Items []T
	last  string // id of the last item
	Next  *string
}

// Add appends an item, and reports whether there is room for more.
func (p *Page[T]) Add(id string, item func() T) bool {
	if len(p.Items) == p.Limit {
		p.Next = new(EncodeCursor(p.Kind, p.last))
		return false
	}
	p.Items = append(p.Items, item())
	p.last = id
	return true
}

// Wire converts the page for the API.
func (p *Page[T]) Wire() wire.Page[T] {
	if p.Items == nil {
		p.Items = []T{}
	}
	return wire.Page[T]{Items: p.Items, Next: p.Next}
}
