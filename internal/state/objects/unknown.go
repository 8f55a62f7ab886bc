package objects

import (
	"encoding/json"
	"slices"
	"strings"
)

// keepUnknown is a three-way merge of JSON. stored is an object's data, known is what remains of it after decoding and encoding, and
// updated is the new data. The result is updated, plus the fields that stored has and known lacks.
func keepUnknown(stored, known, updated string) string {
	switch {
	case stored == known:
		return updated
	case known == updated:
		return stored
	case stored[0] != updated[0] || known[0] != updated[0]:
		return updated
	case updated[0] == '{':
		return mergeObjects(split(stored), split(known), split(updated))
	case updated[0] == '[':
		return mergeArrays(split(stored), split(known), split(updated))
	}
	return updated
}

// mergeObjects puts unknown fields last, because some readers find fields by searching the text.
func mergeObjects(stored, known, updated []member) string {
	for _, m := range stored {
		k, u := find(known, m.name), find(updated, m.name)
		if k < 0 && u < 0 {
			updated = append(updated, m)
		} else if k >= 0 && u >= 0 {
			updated[u].value = keepUnknown(m.value, known[k].value, updated[u].value)
		}
	}
	parts := make([]string, len(updated))
	for i, m := range updated {
		parts[i] = encode(m.name) + ":" + m.value
	}
	return "{" + strings.Join(parts, ",") + "}"
}

// mergeArrays keeps the unknown fields of unchanged elements, wherever they have moved. A changed element can't be told from a new one.
func mergeArrays(stored, known, updated []member) string {
	originals := map[string][]string{}
	for i := range min(len(stored), len(known)) {
		originals[known[i].value] = append(originals[known[i].value], stored[i].value)
	}
	parts := make([]string, len(updated))
	for i, m := range updated {
		parts[i] = m.value
		if same := originals[m.value]; len(same) > 0 {
			parts[i], originals[m.value] = same[0], same[1:]
		}
	}
	return "[" + strings.Join(parts, ",") + "]"
}

// member is a field of a JSON object, or an element of an array.
type member struct{ name, value string }

func find(members []member, name string) int {
	return slices.IndexFunc(members, func(m member) bool { return m.name == name })
}

// split returns the members of an object or array in their order. The data has been decoded before, so it is valid.
func split(data string) (members []member) {
	d := json.NewDecoder(strings.NewReader(data))
	opening, _ := d.Token()
	for d.More() {
		var name string
		if opening == json.Delim('{') {
			key, _ := d.Token()
			name, _ = key.(string)
		}
		var value json.RawMessage
		if d.Decode(&value) != nil {
			break
		}
		members = append(members, member{name, string(value)})
	}
	return members
}
