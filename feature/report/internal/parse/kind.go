package parse

import (
	"regexp"
	"strings"
	"unicode"
)

// Kind is the kind of abuse that a report is about.
type Kind string

// The kinds of abuse. Other is for all that is not understood.
const (
	Guessing   Kind = "guessing"
	Mail       Kind = "mail"
	Scan       Kind = "scan"
	Flood      Kind = "flood"
	Phishing   Kind = "phishing"
	Malware    Kind = "malware"
	Copyright  Kind = "copyright"
	ChildAbuse Kind = "child_abuse"
	Other      Kind = "other"
)

// kindNamed returns the kind for a type of ARF or XARF.
func kindNamed(name string) Kind {
	words := strings.FieldsFunc(strings.ToLower(short(name)), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	switch strings.Join(words, "") {
	case "loginattack", "bruteforce":
		return Guessing
	case "abuse", "spam", "bulkmessaging":
		return Mail
	case "portscan", "scanner", "vulnerabilityscan":
		return Scan
	case "dos", "ddos":
		return Flood
	case "phishing", "fraud":
		return Phishing
	case "malware", "virus", "malwareattack", "infectedsystem":
		return Malware
	case "copyright", "p2p", "trademark":
		return Copyright
	case "childabuse", "csam", "csem":
		return ChildAbuse
	}
	return Other
}

var (
	guessingWords  = regexp.MustCompile(`(?i)brute.?forc|failed password|invalid user|authentication failure|login attempts?|\bsshd\b`)
	mailWords      = regexp.MustCompile(`(?i)\bspam\b|spamcop|complaint about message|unsolicited (bulk|commercial|e-?mail)`)
	scanWords      = regexp.MustCompile(`(?i)\b(port|net|network) ?scan`)
	floodWords     = regexp.MustCompile(`(?i)\bd?dos\b|\b(syn|udp|icmp).flood|denial.of.service`)
	phishingWords  = regexp.MustCompile(`(?i)phishing`)
	malwareWords   = regexp.MustCompile(`(?i)malware`)
	copyrightWords = regexp.MustCompile(`(?i)\bdmca\b|(copyright|claimed) infringement|<Infringement`)
)

// kindOfField returns the kind for the value of a field, which may be free text.
func kindOfField(value string) Kind {
	if kind := kindNamed(value); kind != Other {
		return kind
	}
	return kindIn(value)
}

// kindIn returns the kind of the first text whose words name exactly one, or Other.
func kindIn(texts ...string) Kind {
	for _, text := range texts {
		if kinds := kindsIn(text); len(kinds) == 1 {
			return kinds[0]
		}
	}
	return Other
}

func kindsIn(text string) (found []Kind) {
	for kind, words := range map[Kind]*regexp.Regexp{
		Guessing: guessingWords, Mail: mailWords, Scan: scanWords, Flood: floodWords, Phishing: phishingWords, Malware: malwareWords,
		Copyright: copyrightWords,
	} {
		if words.MatchString(text) {
			found = append(found, kind)
		}
	}
	return found
}
