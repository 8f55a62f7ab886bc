package forms

import (
	"regexp"
	"strings"
	"unicode"
)

// What the names of columns and fields say about their content.
var (
	lengthName = regexp.MustCompile(`(?i)^((prefix|mask|cidr|net|subnet)[ _-]?)?(len|length|bits|size|mask|prefix|cidr)$`)
	reachName  = regexp.MustCompile(`(?i)len|bits|size|mask|prefix|cidr|net|count|value|num|addresses|hosts|range|` +
		`end|last|stop|high|max|broadcast|(^|[ _-])to($|[ _-])|toip|длин|маск|конец|послед`)
	startName = regexp.MustCompile(`(?i)start|first|begin|(^|[ _-]|ip)(from|low|min)($|[ _-]|ip)|начал|перв`)
	endName   = regexp.MustCompile(`(?i)last|stop|broadcast|(^|[ _-]|ip|range)(end|to|high|max)($|[ _-]|ip|addr)|конец|конеч|послед`)
	otherName = regexp.MustCompile(`(?i)(^|[ _-]|src|dst)port|score|confidence|hits|attacks|reports|ttl|time|^(id|asn?)$`)
	errorName = regexp.MustCompile(`(?i)^(err|errors?([ _-]?(code|message|msg|description))?|fault|exception)$`)
	// answerName matches the fields in which a server says why it sends no list.
	answerName = regexp.MustCompile(`(?i)^(message|msg|detail|title|status|(status[ _-]?)?code|(your|my)[ _-]?(ip|address))$`)
	// familyMark matches the parts by which the names for IPv4 and IPv6 differ: ip_prefix and ipv6_prefix.
	familyMark = regexp.MustCompile(`(?i)ip|v?[46]|[_-]`)
)

// columnName returns the name of a column, "" if it has none.
func (l *layout) columnName(i int) string {
	if i >= len(l.names) || !strings.ContainsFunc(l.names[i], unicode.IsLetter) {
		return ""
	}
	return l.names[i]
}

// contradicts reports whether a column's name suggests that it does not say where an entry ends, although its content looks that way.
// Netmasks are unambiguous, so their column's name is ignored.
func (l *layout) contradicts(i int, what reach) bool {
	name := l.columnName(i)
	return name != "" && what != netmask && (!reachName.MatchString(name) || otherName.MatchString(name))
}

// serverError returns the field in which an object reports an error, if it has one.
func serverError(fields []field) (field, bool) {
	for _, f := range fields {
		if errorName.MatchString(f.name) && f.value != "" && f.value != "0" {
			return f, true
		}
	}
	return field{}, false
}
