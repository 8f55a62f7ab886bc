// Package language has the texts that customers and their visitors read: those that ship with the program, and those that the hoster has
// loaded. See docs/guides/languages.md.
package language

import (
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/text"
)

// English is the tag of the language that has every text.
const English = "en"

// Texts looks up the texts of one language. It is cheap to make, and safe for concurrent use. The zero value has the shipped English.
type Texts struct {
	view *fsm.View
	tag  string

	protection bool
}

// For returns the texts for a tag such as de or pt-br. A text that is missing in pt-br is taken from pt, and then from English. In each of
// these, the hoster's text comes before the shipped one. A nil view gives the shipped texts.
func For(view *fsm.View, tag string) Texts { return Texts{view: view, tag: normalize(tag)} }

func normalize(tag string) string { return strings.ToLower(strings.ReplaceAll(tag, "_", "-")) }

// parent returns the language to which a language falls back; "" for English.
func parent(tag string) string {
	if i := strings.LastIndex(tag, "-"); i > 0 {
		return tag[:i]
	}
	if tag == English {
		return ""
	}
	return English
}

// lookup returns a text with its placeholders, and the language in which it was found.
func (t Texts) lookup(key string) (found, tag string) {
	if t.view != nil {
		if own, loaded := kindText.Get(t.view, textID(t.tag, key)); loaded {
			return own.Text, t.tag
		}
	}
	return t.lookupDefault(key)
}

// lookupDefault is lookup without the hoster's texts for this very tag.
func (t Texts) lookupDefault(key string) (found, tag string) {
	if found = shipped()[t.tag][key]; found != "" || t.tag == English {
		return found, t.tag
	}
	return For(t.view, parent(t.tag)).lookup(key)
}

// Tag returns the closest language that exists, for example de for de-at, and en for a language that nobody has loaded.
func (t Texts) Tag() string {
	_, tag := t.lookup(nameKey)
	return tag
}

// OfProtection returns the texts about a gate or a filter. Where a text speaks of a restriction, they have its variant protection_KEY.
func (t Texts) OfProtection() Texts {
	t.protection = true
	return t
}

// Text returns a text in which each {name} is replaced, or "" for an unknown key. Placeholders within the values stay as they are.
func (t Texts) Text(key string, nameValuePairs ...string) string {
	if variant := "protection_" + key; t.protection && shipped()[English][variant] != "" && t.Replaces(variant, key) {
		key = variant
	}
	found, _ := t.lookup(key)
	var pairs []string
	for i := 1; i < len(nameValuePairs); i += 2 {
		pairs = append(pairs, "{"+nameValuePairs[i-1]+"}", nameValuePairs[i])
	}
	return strings.NewReplacer(pairs...).Replace(found)
}

// Replaces reports whether a specific text may be used in place of a general one. It may not if the hoster has translated or reworded only
// the general one, as in a file that is older than the specific text.
func (t Texts) Replaces(specific, general string) bool {
	for tag := t.tag; ; tag = parent(tag) {
		switch {
		case t.isLoaded(tag, specific):
			return true
		case t.isLoaded(tag, general):
			return false
		case IsShipped(tag):
			return true
		}
	}
}

func (t Texts) isLoaded(tag, key string) bool {
	if t.view == nil {
		return false
	}
	_, loaded := kindText.Object(t.view, textID(tag, key))
	return loaded
}

// Time writes a time to the minute, with the name of the zone.
func (t Texts) Time(at time.Time, zone *time.Location) string {
	at = at.In(zone)
	name := at.Format("MST")
	if strings.ContainsAny(name, "+-") { // many zones have no abbreviation
		name = at.Format("UTC-07:00")
	}
	return t.Text("time_format", "year", at.Format("2006"), "month", at.Format("01"), "day", at.Format("02"),
		"hour", at.Format("15"), "minute", at.Format("04"), "zone", name)
}

// Size writes an amount of traffic with a decimal unit, as quotas are sold.
func (t Texts) Size(bytes uint64) string {
	number, unit, _ := strings.Cut(text.Size(bytes, text.Decimal), " ")
	if own := t.Text("size_" + strings.ToLower(unit)); own != "" {
		unit = own
	}
	return strings.Replace(number, ".", t.Text("decimal_point"), 1) + " " + unit
}
