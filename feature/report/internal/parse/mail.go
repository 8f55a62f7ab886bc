package parse

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/emersion/go-message"
	_ "github.com/emersion/go-message/charset" // lets it decode all character sets
	"github.com/emersion/go-message/mail"
	"github.com/emersion/go-message/textproto"
	"golang.org/x/net/html"
)

// Limits of the structure of a mail. What is beyond them is not read.
const maxParts, maxDepth = 100, 8

var (
	firstHeader = regexp.MustCompile(`^(From \S+ |[\w-]+:)`)
	mailHeader  = regexp.MustCompile(`(?im)^(From|Received|Return-Path|Content-Type|Message-ID|MIME-Version):`)
)

func isMail(data []byte) bool {
	head, _, _ := bytes.Cut(data[:min(len(data), maxText)], []byte("\n\n"))
	head, _, _ = bytes.Cut(head, []byte("\n\r\n"))
	return firstHeader.Match(head) && mailHeader.Match(head)
}

// content is what the parts of a mail have.
type content struct {
	parts    int
	text     strings.Builder
	html     strings.Builder   // counts only without a text
	xarf     *Report           // the first one
	feedback *textproto.Header // the fields of ARF
	enclosed *textproto.Header // of the last enclosed mail, or of the first one after feedback
}

// readMail reads a mail. If its structure can't be read, it is read as a text.
func readMail(data []byte, now time.Time) Report {
	if bytes.HasPrefix(data, []byte("From ")) { // mail servers put this line before a mail for a program
		_, data, _ = bytes.Cut(data, []byte("\n"))
	}
	e, _ := message.Read(bytes.NewReader(data)) // with an unknown character set, it returns both the mail and an error
	if e == nil {
		return readPlain("", asUTF8(data), now)
	}
	var c content
	c.walk(e, 0)
	header := mail.Header{Header: e.Header}
	subject, _ := header.Subject() // after an error, subject is the undecoded text
	text := asUTF8([]byte(cmp.Or(strings.TrimSpace(c.text.String()), c.html.String())))
	var r Report
	switch {
	case c.xarf != nil:
		r = *c.xarf
		r.Text = cmp.Or(r.Text, text)
	case c.feedback != nil:
		r = readARF(c.feedback, c.enclosed)
		r.Text = text
	default:
		r = readPlain(subject, text, now)
		r.addOrigin(c.enclosed)
	}
	r.Subject = cmp.Or(subject, r.Subject)
	if from, err := header.AddressList("From"); err == nil && len(from) > 0 {
		r.Sender = from[0].Address
	}
	return r
}

func (c *content) walk(e *message.Entity, depth int) {
	if c.parts++; c.parts > maxParts || depth > maxDepth {
		return
	}
	if parts := e.MultipartReader(); parts != nil {
		for c.parts <= maxParts {
			part, _ := parts.NextPart()
			if part == nil { // the last part was read, or an error makes the rest unreadable
				return
			}
			c.walk(part, depth+1)
		}
		return
	}
	switch kind, _, _ := e.Header.ContentType(); kind {
	case "", "text/plain":
		c.addText(e.Body)
	case "text/html":
		c.html.WriteString(withoutMarkup(io.LimitReader(e.Body, int64(max(0, 2*maxText-c.html.Len())))))
	case "application/json":
		data, _ := io.ReadAll(e.Body) // after an error, data fails to parse as XARF
		if r, ok := readXARF(data); ok && c.xarf == nil {
			c.xarf = &r
		}
	case "message/feedback-report":
		if c.feedback == nil {
			c.feedback, c.enclosed = fieldsOf(e.Body), nil
		}
	case "message/rfc822", "text/rfc822-headers":
		c.enclose(e.Body, depth)
	}
}

func (c *content) addText(body io.Reader) {
	data, _ := io.ReadAll(io.LimitReader(body, int64(max(0, 2*maxText-c.text.Len())))) // after an error, use what was read
	c.text.WriteString(asUTF8(data) + "\n")
}

// enclose reads an enclosed mail. After the fields of ARF it is the spam itself, whose content the sender has chosen, and so is not read.
// Otherwise it may be a report that somebody has forwarded.
func (c *content) enclose(body io.Reader, depth int) {
	if c.feedback != nil {
		c.enclosed = cmp.Or(c.enclosed, fieldsOf(body))
		return
	}
	if e, _ := message.Read(body); e != nil {
		c.enclosed = &e.Header.Header
		c.walk(e, depth+1)
	}
}

// fieldsOf reads lines in the form of a mail's header, as far as it can.
func fieldsOf(body io.Reader) *textproto.Header {
	fields, _ := textproto.ReadHeader(bufio.NewReader(io.MultiReader(io.LimitReader(body, maxText), strings.NewReader("\r\n\r\n"))))
	return &fields
}

// withoutMarkup returns the text of an HTML page.
func withoutMarkup(page io.Reader) string {
	var out strings.Builder
	for tokens, hidden := html.NewTokenizer(page), false; ; {
		switch kind := tokens.Next(); kind {
		case html.ErrorToken:
			return out.String()
		case html.TextToken:
			if !hidden {
				out.Write(tokens.Text())
			}
		case html.StartTagToken, html.EndTagToken, html.SelfClosingTagToken:
			name, _ := tokens.TagName()
			switch string(name) {
			case "script", "style":
				hidden = kind == html.StartTagToken
			case "br", "p", "div", "tr", "li":
				out.WriteString("\n")
			case "td", "th":
				out.WriteString(" ")
			}
		case html.CommentToken, html.DoctypeToken:
		}
	}
}
