package notify

import "github.com/palisade/palisade/internal/state/language"

// Text implements customers.Texts with the shipped texts.
func (w words) Text(key string, nameValuePairs ...string) string {
	return language.For(nil, w["language"]).Text(key, nameValuePairs...)
}

// Replaces implements customers.Texts with the shipped texts.
func (w words) Replaces(specific, general string) bool {
	return language.For(nil, w["language"]).Replaces(specific, general)
}
