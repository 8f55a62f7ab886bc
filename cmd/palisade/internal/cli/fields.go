package cli

import (
	"regexp"
	"strings"

	"github.com/alecthomas/kong"
)

// TypedNames maps the fields of the API to what people type for them on the command line, for example "starts_at" to "--at".
type TypedNames map[string]string

// namesOf returns the names for one command. An argument or a flag sets the field of its own name, and those that its tag "sets" lists. If
// several flags can set one field, the field has the name of the flag that was given.
func namesOf(arguments []*kong.Positional, flags []*kong.Flag) TypedNames {
	names := TypedNames{}
	add := func(v *kong.Value, name, typed string) {
		for _, field := range append(strings.Split(v.Tag.Get("sets"), ","), strings.ReplaceAll(name, "-", "_")) {
			if names[field] == "" || v.Set {
				names[field] = typed
			}
		}
	}
	for _, f := range flags {
		if !f.IsBool() || f.Set {
			add(f.Value, f.Name, "--"+f.Name)
		}
	}
	for _, a := range arguments {
		add(a, a.Name, a.Name)
	}
	return names
}

// fields finds the names of fields in an error of the API. Its first group matches text that only looks like a field and stays as it is.
var fields = regexp.MustCompile(strings.Join([]string{
	`("(?:[^"\\]|\\.)*"|--[a-z-]+|\bin force|\bforce=)`,
	`\b(?:body|path|query|header)(?:\.[A-Za-z0-9_-]+(?:\[[0-9]+\])?)+`,
	`^[a-z_]+(?:\.[a-z_]+|\[[0-9]+\])*: `,
	`\b[a-z]+(?:_[a-z]+)+\b`, // words without an underscore are taken for English
	`\bforce\b|\bcolumn=`,
}, "|"))

var (
	placeInRequest = regexp.MustCompile(`^(?:body|path|query|header)\.`)
	placeInList    = regexp.MustCompile(`\[[0-9]+\]`)
)

// Rewrite words an error of the API for people who use the command line: with the names of flags, and without places in the HTTP
// request.
func (names TypedNames) Rewrite(text string) string {
	return fields.ReplaceAllStringFunc(text, func(found string) string {
		if found == "force" {
			return "--force" // even if this command does not have the flag
		}
		if found == "column=" && names["column"] != "" {
			return "--column="
		}
		if fields.FindStringSubmatch(found)[1] != "" {
			return found
		}
		field, colon := strings.CutSuffix(found, ": ")
		field = placeInRequest.ReplaceAllString(field, "")
		parts := strings.Split(placeInList.ReplaceAllString(field, ""), ".")
		for _, known := range []string{strings.Join(parts, "_"), parts[0], parts[len(parts)-1]} {
			if names[known] != "" {
				field = names[known]
				break
			}
		}
		if colon {
			field += ": "
		}
		return field
	})
}
