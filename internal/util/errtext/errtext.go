// Package errtext rewords the error texts of Go's libraries for people who do not know Go. It works on texts, because many errors
// arrive as text: from other nodes, or from the API's framework.
package errtext

import (
	"regexp"
	"strings"
)

var (
	// library matches the words with which each of the texts below begins, so that most messages take only one search.
	library = regexp.MustCompile(`context [dc]|rpc error|json: |invalid character|unexpected end of JSON|strconv\.|parsing time|Parse[AP]`)

	deadline  = regexp.MustCompile(`context deadline exceeded(?: \(Client\.Timeout[^)]*\))?`)
	remote    = regexp.MustCompile(`rpc error: code = \w+ desc = `)
	wrongType = regexp.MustCompile(`json: cannot unmarshal .*? into (?:Go value|(?:Go struct field )?(\S+)) of type ([\w.*\[\]]+)`)
	character = regexp.MustCompile(`invalid character ('(?:[^'\\]|\\.)+')(?: (?:looking for|after|in|at) [\w -]*(?:\w:\w[\w ]*)?\w)?`)
	number    = regexp.MustCompile(`strconv\.(?:Atoi|ParseU?[Ii]nt|ParseFloat): parsing (` + quoted + `): (invalid syntax|value out of range)`)
	timestamp = regexp.MustCompile(`parsing time (` + quoted + `)(?: as ` + quoted + `: cannot parse ` + quoted + ` as ` + quoted + `)?`)
	address   = regexp.MustCompile(`(?:netip\.ParsePrefix\(` + quoted + `\): )?(?:netip\.)?Parse(?:Addr|Prefix)\((` + quoted + `)\)`)
	integer   = regexp.MustCompile(`^(u?)int(8|16|32|64)?$`)
)

const quoted = `"(?:[^"\\]|\\.)*"`

// Plain returns a message in which the texts of Go's libraries are replaced by ordinary words.
func Plain(message string) string {
	if !library.MatchString(message) {
		return message
	}
	message = remote.ReplaceAllString(message, "")
	message = deadline.ReplaceAllString(message, "no answer came in time")
	message = strings.ReplaceAll(message, "context canceled", "the request was interrupted")
	message = strings.ReplaceAll(message, "unexpected end of JSON input", "the JSON ends too early")
	message = character.ReplaceAllString(message, "$1 is out of place")
	message = timestamp.ReplaceAllString(message, "$1 is not a time such as 2027-01-31T09:00:00Z")
	message = address.ReplaceAllString(message, "$1 is not an address")
	message = number.ReplaceAllStringFunc(message, func(found string) string {
		m := number.FindStringSubmatch(found)
		if m[2] == "invalid syntax" {
			return m[1] + " is not a valid number"
		}
		return m[1] + " is out of range"
	})
	return wrongType.ReplaceAllStringFunc(message, func(found string) string {
		field, want, _ := WrongType(found)
		return strings.TrimPrefix(field+": "+want, ": ")
	})
}

// WrongType reads the error of a JSON value that does not fit its Go type. It returns the value's place in the document, such as
// ports[0].from, and what is wanted there. The place is empty if the error does not tell it.
func WrongType(message string) (field, want string, ok bool) {
	m := wrongType.FindStringSubmatch(message)
	if m == nil {
		return "", "", false
	}
	var path strings.Builder
	for _, part := range strings.Split(m[1], ".")[1:] { // the first part is the name of a Go type
		switch {
		case part != strings.ToLower(part): // an embedded struct
		case strings.Trim(part, "0123456789") == "":
			path.WriteString("[" + part + "]")
		default:
			path.WriteString("." + part)
		}
	}
	return strings.TrimPrefix(path.String(), "."), "want " + valuesOf(m[2]), true
}

// valuesOf describes the JSON values that a Go type takes.
func valuesOf(goType string) string {
	goType = strings.TrimLeft(goType, "*")
	if m := integer.FindStringSubmatch(goType); m != nil {
		if m[1] == "" {
			return "a whole number that is not so large"
		}
		if most := map[string]string{"8": "255", "16": "65535", "32": "4294967295"}[m[2]]; most != "" {
			return "a whole number from 0 to " + most
		}
		return "a whole number that is neither negative nor so large"
	}
	switch {
	case strings.HasPrefix(goType, "float"):
		return "a number"
	case goType == "string":
		return "a string"
	case goType == "bool":
		return "true or false"
	case strings.HasPrefix(goType, "["):
		return "an array"
	}
	return "another kind of value"
}
