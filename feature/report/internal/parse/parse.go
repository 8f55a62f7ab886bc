// Package parse reads abuse reports: ARF, XARF 3 and 4, and plain mails or texts with lines of a log. It says what a report claims, and
// guesses nothing. It opens no attachment other than texts and enclosed mails, and fetches no link.
package parse

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/palisade/palisade/internal/text"
)

const (
	// MaxBytes is the size of the largest report.
	MaxBytes = 15_000_000
	// maxText limits the text that is searched and kept, in bytes.
	maxText = 256 << 10
	// maxMentions limits the addresses of one report.
	maxMentions = 1000
)

// Formats of reports.
const (
	ARF   = "arf"
	XARF3 = "xarf3"
	XARF4 = "xarf4"
	Plain = "plain"
)

// Report is what a stranger claims.
type Report struct {
	Format  string
	Kind    Kind
	Sender  string // as the report says; nobody has checked it
	Subject string
	Port    uint16 // of the victim; 0 if it is not named
	// Mentions are the addresses that may be the source. ARF and XARF name at most one. A plain text also has those of the victim.
	Mentions []Mention
	Text     string // without markup and attachments; empty for ChildAbuse
}

// Mention is an address in a report, with the times that belong to it.
type Mention struct {
	Address     netip.Addr
	First, Last time.Time // zero if it has no time
	// NoZone means that the report does not say in which zone these times are. They are then given as if it were UTC.
	NoZone bool
}

// Read reads a report. now decides in which year a time without one is.
func Read(data []byte, now time.Time) (Report, error) {
	if len(data) > MaxBytes {
		return Report{}, fmt.Errorf("the report has %d bytes; want at most %d", len(data), MaxBytes)
	}
	data, err := io.ReadAll(text.NewLenientReader(bytes.NewReader(data)))
	if err != nil {
		return Report{}, err
	}
	if data = bytes.TrimSpace(data); len(data) == 0 {
		return Report{}, errors.New("the report is empty; want a mail, XARF, or lines of a log")
	}
	r, ok := readXARF(data)
	switch {
	case ok:
	case isMail(data):
		r = readMail(data, now)
	default:
		r = readPlain("", asUTF8(data), now)
	}
	r.Sender, r.Subject = short(r.Sender), short(r.Subject)
	if r.Kind == ChildAbuse || aboutChildren(r.Subject) || aboutChildren(r.Text) {
		r.Kind, r.Subject, r.Text = ChildAbuse, "", ""
	}
	return r, nil
}

// asUTF8 returns the beginning of a text. One that is not UTF-8 is read as Windows-1252, in which addresses and times stay right.
func asUTF8(b []byte) string {
	if !utf8.Valid(b) {
		b, _ = charmap.Windows1252.NewDecoder().Bytes(b[:min(len(b), maxText)]) // every byte has a character
	}
	s := strings.ReplaceAll(string(b), "\r\n", "\n")
	if len(s) > maxText { // an address that is cut in the middle would be another one
		s = s[:strings.LastIndexAny(s[:maxText], " \n")+1]
	}
	return s
}

func short(s string) string {
	const most = 200
	r := []rune(text.OneLine(strings.ToValidUTF8(s, "?"), ' '))
	return strings.TrimSpace(string(r[:min(len(r), most)]))
}

// add adds a time to those of a mention.
func (m *Mention) add(s stamp) {
	if m.First.IsZero() || s.at.Before(m.First) {
		m.First = s.at
	}
	if s.at.After(m.Last) {
		m.Last = s.at
	}
	m.NoZone = m.NoZone || !s.zoned
}
