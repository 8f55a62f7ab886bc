package parse

import (
	"regexp"
	"strings"
)

var (
	children = regexp.MustCompile(`(?i)\bcs[ae]m\b|child[\s_-]?(sexual|abuse|porn|exploit)|kinderporno|детск\S+ порно`)
	// footer is limited to ten lines, because a forwarded report or a log may follow it.
	footer = regexp.MustCompile(`(?i)\n(?:-- ?|(?:(?:best|kind) )?regards,?|sincerely,?|mit freundlichen grüßen,?)\n(?:.*\n?){0,10}`)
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

func withoutFooter(text string) string { return footer.ReplaceAllString(text, "\n") }

// aboutChildren reports whether a text names child abuse other than in a signature, a referral or a list of categories.
func aboutChildren(text string) bool {
	const maxKeywords, nearby = 20, 150
	text = withoutFooter(text)
	keywords := children.FindAllStringIndex(text, maxKeywords)
	for _, at := range keywords {
		before, after := text[max(0, at[0]-nearby):at[0]], text[at[0]:min(len(text), at[1]+nearby)]
		end, _, _ := strings.Cut(after, "\n")
		line := before[strings.LastIndex(before, "\n")+1:] + end
		specific := link.MatchString(line) || len(addressesIn(line)) > 0 || strings.Contains(strings.ToLower(line), "[x]")
		listed := !specific && (len(kindsIn(line)) >= 2 || len(kindsIn(before+after)) >= 3)
		if !listed && !referral.MatchString(line) {
			return true
		}
	}
	return len(keywords) == maxKeywords
}

func withoutFiles(text string) string {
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
	inOwnWords := children.MatchString(r.Subject) || aboutChildren(r.Text)
	if r.Kind != ChildAbuse && !r.NamesChildAbuse && !inOwnWords {
		return
	}
	if (!r.kindInField || r.Kind == Other) && inOwnWords {
		r.Kind = ChildAbuse
	}
	r.NamesChildAbuse = r.Kind != ChildAbuse
	r.Automatic = r.Automatic && r.NamesChildAbuse
	clean := withoutFiles(r.Text)
	if clean != r.Text || r.Cut || r.Format == XARF3 || r.Format == XARF4 {
		r.Attachments = append([]Attachment{{Name: "embedded data", Unread: "files inside a report are not read"}}, r.Attachments...)
	}
	r.Text = asUTF8([]byte(clean))
	for i := range r.Mentions {
		r.Mentions[i].Rows = withoutFiles(r.Mentions[i].Rows)
	}
}
