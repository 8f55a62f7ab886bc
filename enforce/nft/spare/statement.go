package spare

import (
	"errors"
	"strings"
)

var errSyntax = errors.New("a brace or a quotation mark is not closed")

// statement is a command at the top level of an nft script.
type statement struct {
	text  string   // all of it, with the comments before it and the character that ends it
	words []string // those before its first brace; a quoted word keeps its quotation marks
	block bool     // it has braces
	// nested reports that a word follows its braces, or that they contain one that begins a table, includes a file or defines a variable.
	nested bool
}

// cutStatement returns the first statement of a script, and the rest. It knows only as much syntax as it takes to find a statement's end.
func cutStatement(script string) (s statement, rest string, err error) {
	depth := 0
	for at := 0; at < len(script); {
		token, err := firstToken(script[at:])
		if err != nil {
			return s, "", err
		}
		at += len(token)
		if token[0] == '#' {
			continue
		}
		switch token {
		case " ", "\t", "\\\n":
		case "{":
			depth, s.block = depth+1, true
		case "}":
			if depth--; depth < 0 {
				return s, "", errSyntax
			}
		case "\n", ";":
			if depth == 0 {
				s.text = script[:at]
				return s, script[at:], nil
			}
		default:
			if !s.block {
				s.words = append(s.words, token)
			} else if depth == 0 || token == "table" || token == "include" || token == "define" {
				s.nested = true
			}
		}
	}
	if depth > 0 {
		return s, "", errSyntax
	}
	s.text = script
	return s, "", nil
}

// firstToken returns the word, quoted string, comment, line continuation or single character with which a text begins.
func firstToken(text string) (string, error) {
	switch text[0] {
	case '#':
		comment, _, _ := strings.Cut(text, "\n")
		return comment, nil
	case '"':
		length := strings.IndexByte(text[1:], '"')
		if length < 0 {
			return "", errSyntax
		}
		return text[:length+2], nil
	case ' ', '\t', '\n', ';', '{', '}':
		return text[:1], nil
	}
	if strings.HasPrefix(text, "\\\n") {
		return text[:2], nil
	}
	for end := 1; end < len(text); end++ {
		switch text[end] {
		case ' ', '\t', '\n', ';', '{', '}', '#', '"', '\\':
			return text[:end], nil
		}
	}
	return text, nil
}
