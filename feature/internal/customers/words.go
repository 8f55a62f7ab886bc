package customers

import (
	"cmp"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/language"
)

// Texts is the part of language.Texts that the shared sentences need.
type Texts interface {
	Text(key string, nameValuePairs ...string) string
	Replaces(specific, general string) bool
}

// Why explains the reason of a block. A custom reason is meant for the staff, so it gets a general sentence.
func Why(t Texts, reason string) string { return cmp.Or(t.Text("why_"+reason), t.Text("why_other")) }

// Remedy says what the customer can do about a block with a reason.
func Remedy(t Texts, reason string) string { return cmp.Or(t.Text("do_"+reason), t.Text("do_other")) }

// Abuse says in a sentence what the VM with this name has done in an incident of a kind.
func Abuse(t Texts, kind, name string) string {
	return cmp.Or(t.Text("abuse_"+kind, "name", name), t.Text("abuse_"+Cause(kind), "name", name), t.Text("abuse_other", "name", name))
}

// Advice says what the customer has to do about abuse of a kind.
func Advice(t Texts, kind string) string {
	return cmp.Or(t.Text("advice_"+Cause(kind)), Remedy(t, fsm.ReasonAbuse))
}

// English returns the shipped sentences that notifications look up by keys of their own, and the tag under "language".
func English() map[string]string { return notificationWords(language.English) }

// Russian is like English.
func Russian() map[string]string { return notificationWords("ru") }

func notificationWords(tag string) map[string]string {
	t := language.For(nil, tag)
	words := map[string]string{"language": tag, "remove": t.Text("remove_pages"), "unless": t.Text("deadline")}
	for _, key := range []string{
		"why_unpaid", "why_abuse", "why_attack", "why_maintenance", "why_legal", "why_quota", "why_traffic",
		"restriction_follows", "nothing_follows",
	} {
		words[strings.ReplaceAll(key, "_", " ")] = t.Text(key)
	}
	return words
}
