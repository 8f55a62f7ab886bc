package timeline

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"
)

// cursor says where the next page begins. The moments of lists are not in the audit, so they have a position of their own.
type cursor struct {
	record uint64    // the number of the latest record that is left; 0 if there is none
	lists  time.Time // the time of the latest moment of a list that is left; zero if there is none
}

func parseCursor(text string) (c cursor, err error) {
	record, nanos, hasLists := strings.Cut(text, "-")
	c.record, err = strconv.ParseUint(record, 10, 64)
	if !hasLists {
		return c, err
	}
	n, invalid := strconv.ParseInt(nanos, 10, 64)
	c.lists = time.Unix(0, n)
	return c, errors.Join(err, invalid)
}

// text returns nil at the end.
func (c cursor) text() *string {
	text := strconv.FormatUint(c.record, 10)
	switch {
	case !c.lists.IsZero():
		return new(text + "-" + strconv.FormatInt(c.lists.UnixNano(), 10))
	case c.record > 0:
		return &text
	}
	return nil
}

// remaining leaves out the moments of lists that earlier pages had. Those at since come last, even if a relative since has moved meanwhile.
func (c cursor) remaining(ofLists []Moment, since time.Time) []Moment {
	if c.lists.IsZero() {
		return nil
	}
	return slices.DeleteFunc(ofLists, func(m Moment) bool { return m.At.After(c.lists) && m.At.After(since) })
}

// interleave puts moments of lists, the latest first, between the items. next is the result of back. Whatever is beyond the limit, or may
// be older than the record next, is left for the next page.
func (w *walk) interleave(ctx context.Context, ofLists []Moment, next uint64) (cursor, error) {
	var unread time.Time
	if next > 0 && len(ofLists) > 0 {
		var err error
		if unread, err = w.timeOf(ctx, next); err != nil {
			return cursor{}, err
		}
	}
	ofAudit := w.items
	w.items = nil
	for {
		from := &ofAudit
		if len(ofLists) > 0 && ofLists[0].At.After(unread) && (len(ofAudit) == 0 || ofLists[0].At.After(ofAudit[0].At)) {
			from = &ofLists
		}
		if len(*from) == 0 || len(w.items) >= w.limit && !inseparable(&w.items[len(w.items)-1], &(*from)[0]) {
			break
		}
		w.items, *from = append(w.items, (*from)[0]), (*from)[1:]
	}
	c := cursor{record: next}
	if len(ofAudit) > 0 {
		c.record = ofAudit[0].seq
	}
	if len(ofLists) > 0 {
		c.lists = ofLists[0].At
	}
	return c, nil
}

// inseparable reports whether no cursor can point between two moments.
func inseparable(a, b *Moment) bool { return a.seq == b.seq && a.At.Equal(b.At) }
