package parse

import (
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

var (
	addressLike = regexp.MustCompile(`[\w:.-]+`)
	prefixBits  = regexp.MustCompile(`^/(\d{1,3})(?:$|[^\w/.]|\.\s|\.$)`)
	rangeLike   = regexp.MustCompile(`\b(\d+\.\d+\.\d+\.\d+) ?- ?(\d+\.\d+\.\d+\.\d+)\b`)
	defangedDot = regexp.MustCompile(`[\[(](?:\.|dot)[\])]`)
)

// occurrence is an address in a line.
type occurrence struct {
	address netip.Addr
	port    uint16
	prefix  netip.Prefix // valid if the address only stands for a range
	before  string       // the last words since the previous address
}

func portOf(s string) uint16 {
	n, err := strconv.ParseUint(s, 10, 16)
	if err != nil {
		return 0
	}
	return uint16(n)
}

// endpoint reads 192.0.2.7, IP:192.0.2.7:4711, and tcpdump's 192.0.2.7.4711 and 192.0.2.7.ssh.
func endpoint(word string, tcpdump bool) (a netip.Addr, label, port string) {
	word = strings.TrimPrefix(strings.TrimRight(word, ".-"), "IPv6:")
	if !strings.HasSuffix(word, "::") {
		word = strings.TrimSuffix(word, ":")
	}
	if a, err := netip.ParseAddr(word); err == nil {
		return a, "", ""
	}
	if dot := strings.LastIndex(word, "."); tcpdump && dot > 0 {
		if a, err := netip.ParseAddr(word[:dot]); err == nil {
			return a, "", word[dot+1:]
		}
	}
	for part := range strings.SplitSeq(word, ":") {
		if a, err := netip.ParseAddr(part); err == nil {
			label, port, _ = strings.Cut(word, part)
			return a, label, strings.TrimPrefix(port, ":")
		}
	}
	return a, "", ""
}

// occurrencesIn returns the addresses in a line, also those written as 192[.]0[.]2[.]7. Parts of host names do not count.
func occurrencesIn(line string) (all []occurrence) {
	line = rangeLike.ReplaceAllStringFunc(defangedDot.ReplaceAllString(line, "."), asPrefix)
	tcpdump, previous := strings.Contains(line, " > "), 0
	for _, at := range addressLike.FindAllStringIndex(line, -1) {
		a, label, port := endpoint(line[at[0]:at[1]], tcpdump)
		if !a.IsGlobalUnicast() {
			continue
		}
		o := occurrence{address: a.Unmap(), port: portOf(port), before: line[max(previous, at[0]-60):at[0]] + label}
		bits := prefixBits.FindStringSubmatch(line[at[1]:min(len(line), at[1]+8)])
		if bits != nil && number(bits[1]) < o.address.BitLen() && !strings.HasSuffix(o.before, "//") {
			o.prefix = netip.PrefixFrom(o.address, number(bits[1])).Masked()
		}
		all, previous = append(all, o), at[1]
	}
	return all
}

// asPrefix rewrites "FIRST - LAST" as the smallest prefix that has both, unless they are too far apart for a range.
func asPrefix(written string) string {
	ends := rangeLike.FindStringSubmatch(written)
	first, _ := netip.ParseAddr(ends[1]) // an invalid address is in no prefix
	last, _ := netip.ParseAddr(ends[2])
	for bits := 32; bits >= 8; bits-- {
		if p := netip.PrefixFrom(first, bits); p.Contains(last) {
			return p.String()
		}
	}
	return written
}

func addressesIn(line string) (all []netip.Addr) {
	for _, o := range occurrencesIn(line) {
		all = append(all, o.address)
	}
	return all
}
