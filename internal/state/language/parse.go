package language

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// maxTextBytes keeps a text within one object, even if JSON escapes each byte.
const maxTextBytes = 2500

const lineForm = `write each text as key = "text"`

// placeholder also matches a lone brace, which is a mistyped placeholder.
var placeholder = regexp.MustCompile(`\{[^{}\n]{0,40}\}|\{\w*|\w*\}`)

// parse returns the texts of a language file. Its errors name the line, which only the low-level parser knows.
func parse(file string) (map[string]string, error) {
	data := []byte(strings.ReplaceAll(strings.TrimPrefix(file, "\ufeff"), "\r\n", "\n"))
	texts := map[string]string{}
	var p unstable.Parser
	for p.Reset(data); p.NextExpression(); {
		e := p.Expression()
		parts := e.Key()
		parts.Next()
		key, line := string(parts.Node().Data), p.Shape(parts.Node().Raw).Start.Line
		if e.Kind != unstable.KeyValue || parts.Next() || e.Value().Kind != unstable.String {
			return nil, fmt.Errorf("line %d: %s", line, lineForm)
		}
		if _, repeated := texts[key]; repeated {
			return nil, fmt.Errorf("line %d: %s is given twice", line, key)
		}
		texts[key] = string(e.Value().Data)
		if wrong, err := checkText(key, texts[key]); err != nil {
			if before, _, found := strings.Cut(string(p.Raw(e.Value().Raw)), wrong); found {
				line += strings.Count(before, "\n")
			}
			return nil, fmt.Errorf("line %d: %w", line, err)
		}
	}
	if err := p.Error(); err != nil {
		var located *toml.DecodeError
		if errors.As(toml.Unmarshal(data, &texts), &located) {
			line, _ := located.Position()
			return nil, fmt.Errorf("line %d: %w; %s", line, err, lineForm)
		}
		return nil, err
	}
	if len(texts) == 0 {
		return nil, errors.New("it has no texts; " + lineForm)
	}
	return texts, nil
}

// checkText also returns the wrong placeholder, if that is the error.
func checkText(key, text string) (wrong string, err error) {
	english, known := shipped()[English][key]
	switch {
	case !known:
		return "", fmt.Errorf(`there is no text %.60q; "palisade language export en" prints all keys`, key)
	case len(text) > maxTextBytes:
		return "", fmt.Errorf("%s has %d bytes, at most %d are allowed", key, len(text), maxTextBytes)
	case strings.ContainsFunc(text, func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }):
		return "", fmt.Errorf("%s has a control character", key)
	}
	allowed := placeholders(english)
	for _, found := range placeholder.FindAllString(text, -1) {
		if len(allowed) == 0 {
			return found, fmt.Errorf("%s has %q, but takes no placeholders", key, found)
		}
		if !slices.Contains(allowed, found) {
			return found, fmt.Errorf("%s has %q, but takes only %s", key, found, strings.Join(allowed, ", "))
		}
	}
	return "", nil
}

func placeholders(text string) []string {
	return slices.Compact(slices.Sorted(slices.Values(placeholder.FindAllString(text, -1))))
}
