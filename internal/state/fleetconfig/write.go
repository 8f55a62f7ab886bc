package fleetconfig

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	bareKey       = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)
	notInVariable = regexp.MustCompile(`[^A-Z0-9]`)
)

// TOML returns the export as a file. The same configuration always gives the same text. Each secret becomes a reference to a variable,
// whose default is the masked value. So the fleet that has the secret accepts the file as it is, and other fleets need the variable.
func (e *ConfigExport) TOML() string {
	var out strings.Builder
	out.WriteString("# The configuration of a Palisade fleet. Apply it with: palisade config apply FILE\n")
	sections, variables := ValuesOf(e.Config), map[string]bool{}
	for _, table := range e.Tables {
		values, _ := sections[table.Section].(Values)
		if table.Name != "" {
			values, _ = values[table.Name].(Values)
		}
		fmt.Fprintf(&out, "\n%s\n", table.Header())
		for _, key := range slices.Sorted(maps.Keys(values)) {
			value := FormatValue(values[key])
			if slices.Contains(table.Secrets, key) {
				value = fmt.Sprintf("{ env = %q, default = %s }", newVariable(table.Path()+"."+key, variables), value)
			}
			fmt.Fprintf(&out, "%s = %s\n", formatKey(key), value)
		}
	}
	return out.String()
}

// newVariable returns a name for the secret at a path, and adds it to taken. The channels "a-b" and "a_b" must not share a password.
func newVariable(path string, taken map[string]bool) string {
	base := "PALISADE_" + notInVariable.ReplaceAllString(strings.ToUpper(path), "_")
	name := base
	for n := 2; taken[name]; n++ {
		name = fmt.Sprintf("%s_%d", base, n)
	}
	taken[name] = true
	return name
}

// FormatValue returns one of Values as one line of TOML; "" for nil.
func FormatValue(value any) string {
	var parts []string
	switch v := value.(type) {
	case nil:
		return ""
	case string:
		return quote(v)
	case []any:
		for _, element := range v {
			parts = append(parts, FormatValue(element))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case Values:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			parts = append(parts, formatKey(key)+" = "+FormatValue(v[key]))
		}
		return "{ " + strings.Join(parts, ", ") + " }"
	}
	return fmt.Sprint(value)
}

func formatKey(key string) string {
	if bareKey.MatchString(key) {
		return key
	}
	return quote(key)
}

// quote escapes every character that can't be seen, so that a note can neither control a terminal nor hide anything from a reviewer.
func quote(s string) string {
	var out strings.Builder
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			out.WriteString(`\` + string(r))
		case r == '\n':
			out.WriteString(`\n`)
		case unicode.IsPrint(r):
			out.WriteRune(r)
		default:
			fmt.Fprintf(&out, `\U%08X`, r)
		}
	}
	return `"` + out.String() + `"`
}
