package parse

import (
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"time"
)

var (
	addressLike = regexp.MustCompile(`[\w:.-]+`)
	victimPort  = regexp.MustCompile(`(?i)\b(?:DPT=|(?:dst|destination|target)[ _-]?port[ :=]+)(\d{1,5})\b`)
)

// addressesIn returns the addresses in a line. They may have a port, or be written as 192[.]0[.]2[.]7. Parts of host names do not count.
func addressesIn(line string) (all []netip.Addr) {
	for _, word := range addressLike.FindAllString(strings.ReplaceAll(line, "[.]", "."), -1) {
		word = strings.TrimPrefix(strings.TrimRight(word, ".-"), "IPv6:")
		a, err := netip.ParseAddr(word)
		for part := range strings.SplitSeq(word, ":") { // IP:192.0.2.7:4711
			if err != nil {
				a, err = netip.ParseAddr(part)
			}
		}
		if err == nil && a.IsGlobalUnicast() {
			all = append(all, a.Unmap())
		}
	}
	return all
}

// readPlain reads a text. An address has the times of the lines that it is in. If none of them has one, it gets those of all lines without
// an address, as in a form with "IP:" in one line and "Date:" in another.
func readPlain(subject, text string, now time.Time) Report {
	r := Report{Format: Plain, Subject: subject, Text: text, Kind: kindIn(subject), Port: portIn(text)}
	if r.Kind == Other {
		r.Kind = kindIn(text)
	}
	offset, stated := zoneStatedIn(text)
	places, elsewhere := map[netip.Addr]int{}, Mention{}
	for line := range strings.Lines(subject + "\n" + text) {
		s, timed := stampIn(line, now)
		if timed && !s.zoned && stated {
			s = stamp{s.at.Add(-offset), true}
		}
		addresses := addressesIn(line)
		if timed && len(addresses) == 0 {
			elsewhere.add(s)
		}
		for _, a := range addresses {
			if _, known := places[a]; !known && len(r.Mentions) < maxMentions {
				places[a], r.Mentions = len(r.Mentions), append(r.Mentions, Mention{Address: a})
			}
			if i, known := places[a]; known && timed {
				r.Mentions[i].add(s)
			}
		}
	}
	for i := range r.Mentions {
		if m := &r.Mentions[i]; m.First.IsZero() {
			m.First, m.Last, m.NoZone = elsewhere.First, elsewhere.Last, elsewhere.NoZone
		}
	}
	return r
}

// portIn returns the victim's port, if a text names exactly one.
func portIn(text string) (port uint16) {
	for _, match := range victimPort.FindAllStringSubmatch(text, -1) {
		n, err := strconv.ParseUint(match[1], 10, 16)
		if err != nil || port != 0 && uint16(n) != port {
			return 0
		}
		port = uint16(n)
	}
	return port
}
