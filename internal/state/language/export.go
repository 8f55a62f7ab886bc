package language

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/pelletier/go-toml/v2/unstable"
)

const exportHeader = `# The texts that customers read. Load them with: palisade language load %s FILE
# Texts that the file leaves out stay as they are, and an empty text returns to its default. Don't translate {placeholders}.
# The shipped Russian and German texts were translated by a language model.
`

// Export returns a file with every text as it now applies, with the order and the comments of the shipped English files.
func (t Texts) Export() string {
	var out strings.Builder
	fmt.Fprintf(&out, exportHeader, t.tag)
	p := unstable.Parser{KeepComments: true}
	gap := "\n"
	for p.Reset([]byte(shippedFile(English))); p.NextExpression(); {
		e := p.Expression()
		if e.Kind == unstable.Comment {
			fmt.Fprintf(&out, "%s%s\n", gap, e.Data)
			gap = ""
			continue
		}
		parts := e.Key()
		parts.Next()
		key := string(parts.Node().Data)
		found, from := t.lookup(key)
		fmt.Fprintf(&out, "%s = %s", key, quote(found))
		if from != t.tag {
			out.WriteString(" # from " + from)
		}
		out.WriteString("\n")
		gap = "\n"
	}
	return out.String()
}

// quote writes a TOML string. Unlike the library, it escapes invisible characters, which the CLI would replace when it prints them.
func quote(text string) string {
	var out strings.Builder
	for _, r := range text {
		switch {
		case r == '"' || r == '\\':
			out.WriteString(`\` + string(r))
		case r == '\n' || unicode.IsGraphic(r):
			out.WriteRune(r)
		default:
			fmt.Fprintf(&out, `\U%08X`, r)
		}
	}
	if strings.Contains(text, "\n") {
		return `"""` + "\n" + out.String() + `"""`
	}
	return `"` + out.String() + `"`
}
