package text

import "fmt"

// Limits of a JSON document in a request. A value of two or three bytes takes up to a hundred times as much memory once it is decoded, so
// limiting the document's length is not enough. The largest document of the API, the change of a list, has 100,000 strings.
const (
	MaxJSONValues  = 110_000
	MaxJSONObjects = 20_000 // objects and arrays
)

// CheckJSONSize returns an error if a document has more values or objects than allowed. It allocates nothing, and leaves invalid JSON to
// the decoder.
func CheckJSONSize(data []byte) error {
	values, objects, inString := 1, 0, false
	for i := 0; i < len(data); i++ {
		switch c := data[i]; {
		case inString && c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == ',':
			if values++; values > MaxJSONValues {
				return fmt.Errorf("it has more than the %d values allowed", MaxJSONValues)
			}
		case c == '{' || c == '[':
			if objects++; objects > MaxJSONObjects {
				return fmt.Errorf("it has more than the %d objects and arrays allowed", MaxJSONObjects)
			}
		}
	}
	return nil
}
