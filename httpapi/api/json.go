package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/palisade/palisade/internal/util/text"
)

// maxDepth is how deep a document may be nested; the deepest of the API has five levels.
const maxDepth = 32

// UnmarshalJSON is json.Unmarshal for untrusted documents. It refuses documents that have too many values or are nested deeper than
// maxDepth, and objects that have a name twice, because a proxy that checks requests may use the other value. Bytes that are not UTF-8 are
// refused, too: json.Unmarshal would replace them, and two names could become the same.
func UnmarshalJSON(data []byte, v any) error {
	data, err := text.Bytes(data)
	if err != nil {
		return err
	}
	if err := text.CheckJSONSize(data); err != nil {
		return err
	}
	if err := CheckJSON(data); err != nil {
		return err
	}
	err = json.Unmarshal(data, v)
	if malformed, ok := errors.AsType[*json.SyntaxError](err); ok {
		return fmt.Errorf("at byte %d, %w", malformed.Offset, err)
	}
	return err
}

// level is an object or array that contains the present position.
type level struct {
	object bool
	name   bool     // of an object: the next string is a name
	few    [][]byte // the first names; they share the memory of the document
	many   map[string]struct{}
}

// CheckJSON returns an error if a document is nested too deeply or an object has a name twice. Invalid JSON is left to the decoder.
func CheckJSON(data []byte) error {
	var room [maxDepth]level
	in := room[:0]
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '{', '[':
			if len(in) == maxDepth {
				return fmt.Errorf("it is nested deeper than %d levels: exceeded max depth", maxDepth)
			}
			object := data[i] == '{'
			in = append(in, level{object: object, name: object})
		case '}', ']':
			if len(in) == 0 {
				return nil
			}
			in = in[:len(in)-1]
		case ',':
			if len(in) > 0 {
				in[len(in)-1].name = in[len(in)-1].object
			}
		case '"':
			end := stringEnd(data, i)
			if end < 0 {
				return nil
			}
			if len(in) > 0 && in[len(in)-1].name {
				if err := in[len(in)-1].take(data[i:end]); err != nil {
					return err
				}
			}
			i = end - 1
		}
	}
	return nil
}

// take records a name, given with its quotes. It refuses one that the object has already.
func (l *level) take(quoted []byte) error {
	const few = 16
	l.name = false
	name := quoted[1 : len(quoted)-1]
	if bytes.IndexByte(name, '\\') >= 0 {
		var text string
		if json.Unmarshal(quoted, &text) != nil {
			return nil //nolint:nilerr // the decoder says what is wrong with it
		}
		name = []byte(text)
	}
	_, repeated := l.many[string(name)]
	if repeated || slices.ContainsFunc(l.few, func(known []byte) bool { return bytes.Equal(known, name) }) {
		return errors.New("an object has a name twice")
	}
	if len(l.few) < few {
		l.few = append(l.few, name)
		return nil
	}
	if l.many == nil {
		l.many = map[string]struct{}{}
	}
	l.many[string(name)] = struct{}{}
	return nil
}

// stringEnd returns the index after the string that begins at i, -1 if it does not end.
func stringEnd(data []byte, i int) int {
	for i++; i < len(data); i++ {
		switch data[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return -1
}

// JSONLines is the media type of documents with one JSON object on each line.
const JSONLines = "application/jsonl"
