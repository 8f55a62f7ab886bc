package parse

import (
	"regexp"
	"strings"
)

// Spam filters often flag abuse reports, because these quote spam. What a filter adds says nothing about the kind of abuse.
const (
	tagFiller = `(?:[ ?!*+:%=/_()-]|\b\d{1,3}(?:[.,]\d+)?|\b(?:possibl[ey]|probabl[ey]|potential|suspect(?:ed)?|likely|maybe|definitely|` +
		`high|medium|low|detected|warning|score|verdacht)\b)*`
	tagText = tagFiller + `spam` + tagFiller
)

// filterTag matches [SPAM], ***SPAM***, {Spam?}, [Suspected Spam] and [spam: 7.1/5.0]. Its group is the text before a bare "SPAM:".
var filterTag = regexp.MustCompile(`(?i)\[` + tagText + `\]|\{` + tagText + `\}|\(` + tagText + `\)|<` + tagText + `>|` +
	`[*+#]+` + tagText + `[*+#]+|(^|[\]:] )(?-i:SPAM(?:-[A-Z]+)?):`)

func withoutFilterTags(subject string) string {
	return strings.TrimSpace(filterTag.ReplaceAllString(subject, "$1 "))
}

// unwrapped returns the mail that SpamAssassin has turned into an attachment of its own notice, as it does by default. Any other mail is
// returned as it is: a complaint can enclose such an attachment, too.
func (c *content) unwrapped() *content {
	if c.flaggedOriginal && c.inner != nil && strings.HasPrefix(c.text.String(), "Spam detection software") {
		return c.inner
	}
	return c
}
