package parse

import (
	"regexp"
	"strings"

	"github.com/emersion/go-message"
	"github.com/emersion/go-message/textproto"
)

var (
	children = regexp.MustCompile(`(?i)\bcs[ae]m\b|child[\s\pZ>_-]*(sexual|abuse|porn|exploit)|kinderporno|детск\S+[\s\pZ>]+порно`)
	// footer is limited to ten lines, because a forwarded report or a log may follow it.
	footer = regexp.MustCompile(`(?i)\n(?:-- ?|(?:(?:best|kind) )?regards,?|sincerely,?|mit freundlichen gr.{1,4}en,?)\n(?:.*\n?){0,10}`)
	// afterFooter matches the lines that end a signature early.
	afterFooter = regexp.MustCompile(`(?im)^[> ]*(?:-{2,} ?(?:original|forwarded|urspr|weitergel|исходн|перес)|begin forwarded|` +
		`(?:from|von|от|subject):|on .* wrote:|p\.?s\b)`)
	lineGap     = regexp.MustCompile(`[\s\pZ]*\n[\s\pZ]*`)
	reportTitle = regexp.MustCompile(`(?i)(?:^\W*|\. )report(?::| (?:of|on|about|regarding)\b)`)
	// referral matches sentences that say where to send other reports.
	referral = regexp.MustCompile(`(?i)(?:^\W*|\. )(?:to report|for reports|please report|report)\b.*(?:@|hotline|visit|\buse\b)|` +
		`\breports?\b.*\b(?:go|goes|be sent) to\b`)
	// encoded matches data: URIs, uuencoded files, base64 and quoted-printable bytes. Its first group is a URL, which is kept.
	encoded = regexp.MustCompile(`(?m)(h[tx]{2}ps?://[^\s,;"]{1,300})|(?i:data:[\w/+.-]*(?:;[\w=.-]+)*,)\S*(?:\s+[\w+/=]{16,})*|` +
		`^begin(?:-base64)? [0-7]{3,4} (?s:.*?)(?:^end$|^====|\z)|^[> ]*M[ -\x60]{60}$|(?:^[> \t]*[\w+/=]{16,} *\n){3,}(?:[\w+/=]+$)?|` +
		`[A-Za-z0-9+/]{60,}=*(?:\n[\w+/=]+$)*|[\w+/%-]{120,}|(?:=[0-9A-F]{2}.{0,8}\n?){12,}`)
	rawPart = regexp.MustCompile(`(?is)content-(?:type:\s*(?:image|video|audio|application)/|transfer-encoding:\s*(?:base64|binary)).*?(?:\n--|\z)|` +
		`[\x00-\x08].*`)
	inlineFile = regexp.MustCompile(`data:\w+/`)
)

func withoutFooter(text string) string {
	var out strings.Builder
	begin := 0
	for _, at := range afterFooter.FindAllStringIndex(text, -1) {
		out.WriteString(footer.ReplaceAllString(text[begin:at[0]], "\n"))
		begin = at[0]
	}
	return out.String() + footer.ReplaceAllString(text[begin:], "\n")
}

func subjectOf(header *textproto.Header) string {
	if header == nil {
		return ""
	}
	subject, _ := (&message.Header{Header: *header}).Text("Subject") // after an error, it is the undecoded text
	return subject
}

// enclosedNotice returns the subject and text of the first enclosed mail that speaks of child abuse; "" if none does.
func (c *content) enclosedNotice() string {
	for inner := c.inner; inner != nil; inner = inner.inner {
		subject, body := subjectOf(&inner.header.Header), asUTF8([]byte(inner.body()))
		if children.MatchString(subject) || aboutChildren(body) {
			return subject + "\n\n" + body
		}
	}
	return ""
}

// ownSubject returns a subject without that of the spam, which ARF reports repeat.
func (r *Report) ownSubject(subject string) string {
	return strings.Replace(subject, r.spamSubject, "", 1)
}

// aboutChildren reports whether a text names child abuse other than in a signature, a referral or a list of categories.
func aboutChildren(text string) bool {
	const maxKeywords, nearby = 20, 150
	text = withoutFooter(text)
	keywords := children.FindAllStringIndex(text, maxKeywords)
	for _, at := range keywords {
		before, after := text[max(0, at[0]-nearby):at[0]], text[at[0]:min(len(text), at[1]+nearby)]
		end, _, _ := strings.Cut(after[at[1]-at[0]:], "\n")
		line := before[strings.LastIndex(before, "\n")+1:] + strings.ReplaceAll(text[at[0]:at[1]], "\n", " ") + end
		specific := link.MatchString(line) || len(addressesIn(line)) > 0 || strings.Contains(strings.ToLower(line), "[x]")
		listed := !specific && (len(kindsIn(line)) >= 2 || len(kindsIn(before+after)) >= 3)
		refers := referral.MatchString(line) && !reportTitle.MatchString(line) && len(addressesIn(line)) == 0
		if !listed && !refers {
			return true
		}
	}
	return len(keywords) == maxKeywords
}

// WithoutFiles removes encoded files from a text.
func WithoutFiles(text string) string {
	return encoded.ReplaceAllStringFunc(rawPart.ReplaceAllString(text, "[removed]\n"), func(match string) string {
		if strings.HasPrefix(match, "h") && strings.Contains(match, "://") {
			return match
		}
		return "[removed]"
	})
}

// markChildAbuse decides whether a report is about child abuse, and removes encoded files from the text of one that may be.
func (r *Report) markChildAbuse() {
	for i := range r.Mentions {
		if r.Mentions[i].Kind == ChildAbuse {
			r.Kind = ChildAbuse
		}
	}
	if children.MatchString(r.ownSubject(r.Subject)) || aboutChildren(r.Text) {
		r.Kind = ChildAbuse
	}
	if r.Kind != ChildAbuse && !r.NamesChildAbuse && !children.MatchString(r.Subject) {
		return
	}
	r.NamesChildAbuse, r.Automatic = r.Kind != ChildAbuse, false
	clean := WithoutFiles(r.Text)
	if clean != r.Text || r.Cut || r.Format == XARF3 || r.Format == XARF4 {
		r.Attachments = append([]Attachment{{Name: "embedded data", Unread: "files inside a report are not read"}}, r.Attachments...)
	}
	r.Text = asUTF8([]byte(clean))
	for i := range r.Mentions {
		r.Mentions[i].Rows = WithoutFiles(r.Mentions[i].Rows)
	}
}
