package wording

import (
	"io/fs"
	"regexp"
	"strings"
	"testing"
)

// standardTerms maps patterns of words that we avoid to the terms to use. A word with an everyday meaning, such as "copy" or "link", is
// matched only in the phrases in which it would name one of our concepts.
var standardTerms = map[string]string{
	`cards?`:                                "NIC",
	`ceilings?|norms?`:                      "threshold",
	`fronts|(a|the|each|every) front`:       "entry host",
	`backs|(a|each|every) back`:             "app host",
	`cop(y|ies) of (an|the) app`:            "replica",
	`(gets?|got|needs?) (a|no) link`:        "tunnel, private connection or signed URL",
	`test messages?|(add|delete) a gateway`: "notification, channel",
	`password guessing`:                     "brute force",
	`spread floods?`:                        "carpet bombing",
	`sums`:                                  "totals",
	`scopes? (admin|operator|support|billing|auditor|viewer|metrics|reporter|blocker)`: "role",
	`(certificate|token)s? (has |have )?(ends|ended)`:                                  "expires",

	`mass mailings?|массов\pL+ рассылк\pL+`: "spam",
	`floods? of fragments`:                  "fragment flood",
	`(many packets|much traffic) (to|from) it|high (incoming|outgoing) (packet rate|bandwidth)`: "packet flood, bandwidth flood",
	`reflection attacks?`:      "reflected flood",
	`inbound|outbound`:         "incoming, outgoing",
	`["“] suspended ["”] page`: "suspension page",
	`status pages?|customer ['’] s page|customers ['’] pages?`: "customer page",
	`fleet default(s| :)`:    "block on all VMs",
	`known clients only`:     "gate",
	`hosts? for apps`:        "app host",
	`blocks? with peers`:     "filter",
	`(from|but) these peers`: "senders",

	`(is|are|was|were) away`: "is unreachable",
	`judged`:                 "filtered",
	`mend(s|ed)?`:            "fix",
	`time line`:              "timeline",
	`for good|for ever`:      "permanently",
	`he|his|him|himself`:     "they, their",
	`guarded|source guard`:   "protected, anti-spoofing",
	`потол(ок|к\pL+)`:        "порог",
	`(фронт|бэк)[аеиуы]?`:    "входной хост, хост приложений",
}

var (
	wholeFile      = regexp.MustCompile(`(?s)(.+)`)
	apiDescription = regexp.MustCompile(`"(?:description|summary)": "(.*)"`)
	scriptString   = regexp.MustCompile("(?m)^\\s*/[/*].*|'([^'\n]*)'|`([^`\n]*)`")
	configComment  = regexp.MustCompile(`(?m)^# (.*)`)
	// notProse matches code, the targets of links, and placeholders. Original names may appear there.
	notProse = regexp.MustCompile("(?s)```.*?```|`[^`]*`|\\]\\([^)]*\\)|\\$\\{[^}]*\\}")
)

// The help and the API's descriptions are checked in docs/reference/commands.md and docs/openapi.json, which other tests keep current.
func TestTextsUseStandardTerms(t *testing.T) {
	avoided := map[*regexp.Regexp]string{}
	for pattern, term := range standardTerms {
		avoided[regexp.MustCompile(` (`+pattern+`) `)] = term
	}
	for files, texts := range map[string]*regexp.Regexp{
		"README.md":                   wholeFile,
		"SECURITY.md":                 wholeFile,
		"docs/*.md":                   wholeFile,
		"docs/*/*.md":                 wholeFile,
		"docs/openapi.json":           apiDescription,
		"deploy/debian/palisade.toml": configComment,
		"internal/state/language/texts/*/incidents.toml": wholeFile,
		"web/ui/src/texts/*.ts":                          scriptString,
		"web/ui/src/features/*/??.ts":                    scriptString,
		"web/ui/src/features/*/texts.ts":                 scriptString,
	} {
		paths, err := fs.Glob(repository, files)
		if err != nil || len(paths) == 0 {
			t.Fatalf("no file matches %s: %v", files, err)
		}
		for _, path := range paths {
			text, _, _ := strings.Cut(read(t, path), "export const kindsInNotes") // these names are stored data
			words := proseOf(text, texts)
			for pattern, term := range avoided {
				for _, at := range pattern.FindAllStringIndex(words, -1) {
					context := words[max(0, at[0]-30):min(len(words), at[1]+30)]
					t.Errorf("%s: instead of %q, write %s: %q", path, strings.TrimSpace(words[at[0]:at[1]]), term, context)
				}
			}
		}
	}
}

var wordOrPunctuation = regexp.MustCompile(`[\pL\d_/-]+|\S`)

// proseOf returns the texts in the groups of a pattern, in lower case and with one space on each side of every word.
func proseOf(file string, texts *regexp.Regexp) string {
	var words []string
	seen := map[string]bool{}
	for _, match := range texts.FindAllStringSubmatch(file, -1) {
		if text := strings.Join(match[1:], ""); !seen[text] {
			seen[text] = true
			words = append(words, wordOrPunctuation.FindAllString(notProse.ReplaceAllString(text, "…")+"|", -1)...)
		}
	}
	return " " + strings.ToLower(strings.Join(words, " ")) + " "
}
