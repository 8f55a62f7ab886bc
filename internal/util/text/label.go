package text

import "strconv"

// Labelled adds a platform's label to a name. A customer has chosen it, so it is quoted, and never replaces the name.
func Labelled(name, label string) string {
	if label == "" {
		return name
	}
	return name + " " + strconv.Quote(label)
}
