package parse

import "regexp"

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

// kindNamed returns the kind for a type of ARF or XARF, given in lower case and without separators.
func kindNamed(name string) Kind {
	switch name {
	case "loginattack":
		return Guessing
	case "abuse", "spam", "bulkmessaging":
		return Mail
	case "portscan", "vulnerabilityscan":
		return Scan
	case "dos", "ddos":
		return Flood
	case "phishing", "fraud":
		return Phishing
	case "malware", "virus":
		return Malware
	case "copyright", "p2p", "trademark":
		return Copyright
	case "childabuse", "csam", "csem":
		return ChildAbuse
	}
	return Other
}

var (
	children = regexp.MustCompile(`(?i)\bcs[ae]m\b|child[ _-]?(sexual|abuse|porn|exploit)|kinderporno|детск\S+ порно`)

	guessingWords  = regexp.MustCompile(`(?i)brute.?forc|failed password|invalid user|authentication failure|login attempts?|\bsshd\b`)
	mailWords      = regexp.MustCompile(`(?i)\bspam\b|unsolicited (bulk|commercial|e-?mail)`)
	scanWords      = regexp.MustCompile(`(?i)\b(port|net|network) ?scan`)
	floodWords     = regexp.MustCompile(`(?i)\bd?dos\b|\b(syn|udp|icmp).flood|denial.of.service`)
	phishingWords  = regexp.MustCompile(`(?i)phishing`)
	malwareWords   = regexp.MustCompile(`(?i)malware`)
	copyrightWords = regexp.MustCompile(`(?i)\bdmca\b|copyright infringement`)
)

func aboutChildren(text string) bool { return children.MatchString(text) }

// kindIn returns the kind that the words of a text name, or Other if they name none or several.
func kindIn(text string) Kind {
	found := Other
	for kind, words := range map[Kind]*regexp.Regexp{
		Guessing: guessingWords, Mail: mailWords, Scan: scanWords, Flood: floodWords, Phishing: phishingWords, Malware: malwareWords,
		Copyright: copyrightWords,
	} {
		if !words.MatchString(text) {
			continue
		}
		if found != Other {
			return Other
		}
		found = kind
	}
	return found
}
