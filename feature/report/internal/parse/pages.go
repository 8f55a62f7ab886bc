package parse

import (
	"encoding/base64"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

const maxPages, maxPageBytes = 5, 300

var (
	link      = regexp.MustCompile(`(?i)\bh[tx]{2}ps?\[?:\]?//[^\s<>"']+`)
	pageLabel = regexp.MustCompile(`(?i)^\W*(?:ur[li]s?|source|download-link)\W*$|\b(?:phishing|malware|malicious|infringing|fraudulent|abusive|reported)` +
		`(?:[ _-](?:ur[li]|page|site|website|link|content|material|file|attack|is|are|hosted|located|found|at)s?)+(?:\(s\))?\W*$`)
	otherLabel = regexp.MustCompile(`(?i)\b(?:original|legitimate|genuine|official|authori[sz]ed|copyrighted|contact|` +
		`imitat\w+|impersonat\w+|target\w*)\b`)
	ownLabel    = regexp.MustCompile(`(?i)\b(?:real|our|my|about)\b`)
	base64Word  = regexp.MustCompile(`[A-Za-z0-9]{8,}`)
	mailAddress = regexp.MustCompile(`\w@[\w-]+\.\w`)
	// personal matches a segment of a path that has an e-mail address or looks like a token.
	personal = regexp.MustCompile(`@|%40|=|[A-Za-z0-9]{20,}|[0-9a-f-]{32,}`)
)

// findPages sets the pages that a report calls abusive: those in its fields, or else the labelled and defanged links of its text.
func (r *Report) findPages() {
	fields := r.Pages
	r.Pages = nil
	if r.Kind != Phishing && r.Kind != Malware && r.Kind != Copyright || r.Table { // a table is about several customers
		return
	}
	if suspects := slices.DeleteFunc(slices.Clone(r.Mentions), func(m Mention) bool { return m.Victim }); len(suspects) > 1 {
		return // nothing says which page is on which address
	}
	for _, field := range fields {
		r.addPage(field)
	}
	if len(r.Pages) > 0 {
		return
	}
	text, label, previous := withoutFooter(r.Text), "", 0
	var excluded bool
	for _, at := range link.FindAllStringIndex(text, 1000) {
		if gap := strings.TrimRight(text[max(previous, at[0]-200):at[0]], " \t\n-*.,)0123456789"); gap != "" { // else a list goes on
			label = gap[strings.LastIndex(gap, "\n")+1:]
			bare := len(strings.TrimSpace(label)) < 12 // such as "URL:", which belongs to the heading above it
			excluded = otherLabel.MatchString(label) || ownLabel.MatchString(label) || bare && otherLabel.MatchString(gap)
		}
		written := text[at[0]:at[1]]
		defanged := strings.EqualFold(written[:3], "hxx") || defangedDot.MatchString(written)
		if !excluded && (defanged || pageLabel.MatchString(label)) {
			r.addPage(written)
		}
		previous = at[1]
	}
}

func (r *Report) addPage(written string) {
	if written = link.FindString(written); written == "" || len(r.Pages) >= maxPages {
		return
	}
	written = strings.Replace(defangedDot.ReplaceAllString(written, "."), "[:]", ":", 1)
	u, err := url.Parse("http" + strings.TrimRight(written[len("http"):], ".,;)]"))
	if err != nil || u.Host == "" {
		return
	}
	host, reporter := "."+strings.ToLower(u.Hostname()), "."+strings.ToLower(r.Sender[strings.LastIndex(r.Sender, "@")+1:])
	if strings.HasSuffix(host, reporter) || strings.HasSuffix(reporter, strings.TrimPrefix(host, ".www")) {
		return
	}
	segments := strings.SplitAfter(u.Path, "/")
	if i := slices.IndexFunc(segments, r.identifies); i >= 0 {
		segments = segments[:i]
	}
	page := (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: strings.Join(segments, "")}).String()
	if len(page) <= maxPageBytes && !slices.Contains(r.Pages, page) {
		r.Pages = append(r.Pages, page)
	}
}

// identifies reports whether a segment of a path may reveal the reporter.
func (r *Report) identifies(segment string) bool {
	for _, word := range base64Word.FindAllString(segment, -1) {
		if decoded, _ := base64.RawStdEncoding.DecodeString(word); mailAddress.Match(decoded) { // after an error, it is the valid part
			return true
		}
	}
	local, _, _ := strings.Cut(strings.ToLower(r.Sender), "@")
	local, _, _ = strings.Cut(local, "+")
	const shortestName = 3 // fewer letters are in many paths by chance
	return personal.MatchString(segment) || len(local) >= shortestName && strings.Contains(strings.ToLower(segment), local)
}
