package profiles

import (
	"cmp"
	"errors"
	"net/mail"
	"strings"
	"unicode"

	"golang.org/x/net/idna"
	"golang.org/x/text/language"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

const (
	maxNameLength = 200 // in characters
	maxEmailBytes = 254 // RFC 5321
	maxTagBytes   = 35  // RFC 5646
)

// profileChange sets some fields of a profile. The schema has no limits, because one client's value must not fail a whole request.
type profileChange struct {
	Account  string  `json:"account" example:"42"`
	Name     *string `json:"name,omitempty" doc:"Control characters are removed, and the text is cut off after 200 characters"`
	Email    *string `json:"email,omitempty" doc:"One address, without a name"`
	Language *string `json:"language,omitempty" doc:"A tag such as de or pt_BR, or a name such as german"`

	invalid fieldSet // the fields that normalize has emptied
}

// changeField is a field of a profileChange.
type changeField struct {
	name  string
	value **string
	parse func(string) (string, error)
}

func (c *profileChange) fields() []changeField {
	return []changeField{{"name", &c.Name, parseName}, {"email", &c.Email, parseEmail}, {"language", &c.Language, parseLanguage}}
}

var (
	errAccount  = errors.New("account: is not valid; want its id, of 1 to 255 bytes without control characters")
	errEmail    = errors.New("email: is not valid; want one address such as name@example.net")
	errLanguage = errors.New("language: is unknown; want a tag such as de or pt-br")
)

// normalize brings the values into their stored form. An invalid one becomes empty; the error describes the first.
func (c *profileChange) normalize() error {
	c.Account = text.Trim(c.Account)
	if !isAccountID(c.Account) {
		c.Account = ""
		return errAccount
	}
	var first error
	for _, f := range c.fields() {
		if err := parseInPlace(*f.value, f.parse); err != nil {
			c.invalid.put(f.name, true)
			first = cmp.Or(first, err)
		}
	}
	return first
}

func isAccountID(s string) bool {
	return s != "" && len(s) <= fsm.MaxNameBytes && text.OneLine(s, -1) == s
}

func parseName(s string) (string, error) {
	name := []rune(strings.Join(strings.Fields(text.OneLine(s, -1)), " "))
	return strings.TrimSpace(string(name[:min(len(name), maxNameLength)])), nil
}

func parseInPlace(value *string, parse func(string) (string, error)) (err error) {
	if value == nil {
		return nil
	}
	*value = text.Trim(*value)
	if *value != "" {
		*value, err = parse(*value)
	}
	return err
}

// parseEmail accepts only what every mail server can deliver: ASCII without quotes, at a domain with a dot.
func parseEmail(s string) (string, error) {
	local, domain, _ := strings.Cut(s, "@")
	if len(s) > maxEmailBytes || strings.ContainsFunc(local, func(r rune) bool { return r > unicode.MaxASCII }) {
		return "", errEmail
	}
	domain, err := idna.Lookup.ToASCII(domain)
	if err != nil || !strings.Contains(domain, ".") {
		return "", errEmail
	}
	s = local + "@" + domain
	if parsed, err := mail.ParseAddress(s); err != nil || parsed.Address != s || len(s) > maxEmailBytes {
		return "", errEmail
	}
	return s, nil
}

// languageNames has the names that billing systems use, with WHMCS's spellings, and common ones in German and Russian.
// x/text/language/display would add megabytes for them.
//
//nolint:misspell // WHMCS spells Ukrainian without its first i
const languageNames = " arabic=ar azerbaijani=az bulgarian=bg catalan=ca chinese=zh croatian=hr czech=cs danish=da deutsch=de dutch=nl" +
	" english=en estonian=et farsi=fa finnish=fi french=fr german=de greek=el hebrew=he hindi=hi hungarian=hu indonesian=id italian=it" +
	" japanese=ja korean=ko latvian=lv lithuanian=lt macedonian=mk norwegian=no persian=fa polish=pl portuguese=pt romanian=ro" +
	" russian=ru serbian=sr slovak=sk slovenian=sl spanish=es swedish=sv thai=th turkish=tr ukrainian=uk ukranian=uk vietnamese=vi" +
	" englisch=en französisch=fr italienisch=it niederländisch=nl polnisch=pl russisch=ru spanisch=es türkisch=tr ukrainisch=uk" +
	" английский=en испанский=es итальянский=it китайский=zh немецкий=de польский=pl русский=ru украинский=uk французский=fr"

// parseLanguage turns "de_DE", "German" or "portuguese-br" into a tag in lower case.
func parseLanguage(s string) (string, error) {
	if len(s) > maxTagBytes || strings.ContainsAny(s, " =") {
		return "", errLanguage
	}
	parts := strings.Split(strings.ReplaceAll(strings.ToLower(s), "_", "-"), "-")
	if _, rest, isName := strings.Cut(languageNames, " "+parts[0]+"="); isName {
		parts[0], _, _ = strings.Cut(rest, " ")
	}
	tag, err := language.Raw.Parse(strings.Join(parts, "-"))
	if _, confidence := tag.Base(); err != nil || confidence != language.Exact {
		return "", errLanguage
	}
	return strings.ToLower(tag.String()), nil
}
