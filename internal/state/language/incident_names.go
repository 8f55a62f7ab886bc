package language

import (
	"cmp"

	"github.com/palisade/palisade/internal/state/incident"
)

// IncidentName returns the name of a kind of incident in a built-in language. The files texts/*/incidents.toml are the source of these
// names for customers, notifications, commands and the web page. Without a translation, it returns the English name. For an unknown
// kind, it returns the code.
func IncidentName(tag, kind string) string {
	if tag == "ru" && kind == incident.Reported+"child_abuse" { // customers never learn of this kind, so their texts lack it
		return "жалоба на насилие над детьми"
	}
	return cmp.Or(shipped()[tag]["kind_"+kind], incident.KindOf(kind).Name)
}

// Interactive reports whether a person reads the output of a command's console.Terminal.
func Interactive(terminal any) bool {
	t, ok := terminal.(interface{ Interactive() bool })
	return ok && t.Interactive()
}

// IncidentNameOn returns the name of a kind if a person reads the terminal. Otherwise it returns piped, the text that scripts expect.
func IncidentNameOn(terminal any, kind, piped string) string {
	if !Interactive(terminal) {
		return piped
	}
	return IncidentName(English, kind)
}
