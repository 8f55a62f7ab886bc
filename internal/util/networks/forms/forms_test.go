package forms

import (
	"bufio"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"go4.org/netipx"
	"pgregory.net/rapid"

	"github.com/palisade/palisade/internal/testutil/proptest"
)

// record is a List that stores entries as "192.0.2.0/24", exceptions as "not 192.0.2.7/32", and refused lines as "3: LINE: REASON".
type record struct{ entries, refused []string }

func (r *record) Add(line int, text string, prefixes []netip.Prefix) error {
	if prefixes == nil {
		return r.Refuse(line, text, "")
	}
	for _, p := range prefixes {
		r.entries = append(r.entries, p.String())
	}
	return nil
}

func (r *record) Except(_ int, _ string, prefixes []netip.Prefix) error {
	for _, p := range prefixes {
		r.entries = append(r.entries, "not "+p.String())
	}
	return nil
}

func (r *record) Refuse(line int, text, why string) error {
	r.refused = append(r.refused, fmt.Sprintf("%d: %s: %s", line, text, why))
	return nil
}

func (r *record) Comment(int, string) {}

func read(t *testing.T, text, column string) *record {
	t.Helper()
	r := &record{}
	if err := Read(strings.NewReader(text), column, r); err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return r
}

func TestForms(t *testing.T) {
	const two = "192.0.2.0/24 198.51.100.0/25"
	for name, c := range map[string]struct{ text, want string }{
		"plain":         {"# feed\n192.0.2.0/24\n\n198.51.100.0/25 # two\n", two},
		"Spamhaus DROP": {"; DROP List\n; Expires: never\n192.0.2.0/24 ; SBL1\n198.51.100.0/25 ; SBL2\n", two},
		"Spamhaus DROP, JSON": {`{"cidr":"192.0.2.0/24","sblid":"SBL1","rir":"arin"}` + "\n" +
			`{"cidr":"198.51.100.0/25","sblid":"SBL2","rir":"arin"}` + "\n" +
			`{"type":"metadata","timestamp":1,"size":2,"records":2,"copyright":"(c) Example"}`, two},
		"DShield":                 {"#  Block List\n#\nStart\tEnd\tNetblock\tAttacks\tName\tCountry\temail\n192.0.2.0\t192.0.2.255\t24\t31\tEXAMPLE No.31,Some Street\tZZ\ta@b.example\n198.51.100.0\t198.51.100.127\t25\t12\tB\tZZ\t\n", two},
		"ranges":                  {"192.0.2.0-192.0.2.255\n198.51.100.0 - 198.51.100.127 # two\n", two},
		"P2P":                     {"# list\nExample, Inc. #1; 203.0.113.1:192.0.2.0-192.0.2.255\nB:198.51.100.0-198.51.100.127\n", two},
		"netmasks":                {"192.0.2.0 255.255.255.0\n198.51.100.0/255.255.255.128\n", two},
		"netmasks after a tab":    {"192.0.2.0\t255.255.255.0\n198.51.100.0\t255.255.255.128\n", two},
		"ipset":                   {"create blk hash:net family inet hashsize 1024 maxelem 65536\nadd blk 192.0.2.0/24 timeout 300\nadd blk 192.0.2.7 nomatch\nadd blk 198.51.100.0/25 comment \"nomatch\"\n", "192.0.2.0/24 not 192.0.2.7/32 198.51.100.0/25"},
		"nft list set":            {"table inet f {\n\tset b {\n\t\ttype ipv4_addr\n\t\tflags interval\n\t\telements = { 192.0.2.0/24 timeout 5m expires 3m,\n\t\t\t     198.51.100.0-198.51.100.127 comment \"a, } b\" }\n\t}\n}\n", two},
		"RouterOS":                {"# 2026-12-22 by RouterOS 7.16\n/ip firewall address-list\nadd address=192.0.2.0/24 comment=\"spam, list=x\" list=blk\nadd address=192.0.3.7 disabled=yes list=blk\nadd address=198.51.100.0/25 comment=\\\n    \"a long one\" list=blk\n", two},
		"counts of addresses":     {"ripencc,DE,ipv4,192.0.2.0,256,20100712,allocated,aaaa\nripencc,DE,ipv4,198.51.100.0,128,20110915,assigned,bbbb\n", two},
		"a registry's file":       {"2|ripencc|1785|3|1983|2026|+0100\nripencc|*|ipv4|*|2|summary\nripencc|DE|ipv4|192.0.2.0|256|20100712|allocated\nripencc|DE|ipv4|198.51.100.0|128|20110915|assigned\nripencc|DE|ipv6|2001:db8::|32|20110915|assigned\n", two + " 2001:db8::/32"},
		"lengths of spreadsheets": {"network,prefix_length,country\n192.0.2.0,24.0,DE\n198.51.100.0,25.0,DE\n", two},
		"asterisks":               {"192.0.2.*\n10.1.*.*\n", "192.0.2.0/24 10.1.0.0/16"},
		"visits, mostly one":      {"ip,hits\n192.0.2.7,1\n192.0.2.8,1\n198.51.100.0,24\n", "192.0.2.7/32 192.0.2.8/32 198.51.100.0/32"},
		"semicolons, ranges":      {"192.0.2.0;192.0.2.255;AU;x\n198.51.100.0;198.51.100.127;CN;y\n", two},
		"semicolons, lengths":     {"192.0.2.0;24;spam\n198.51.100.0;25;spam\n", two},
		"commas, lengths":         {"network,prefix\n192.0.2.0,/24\n198.51.100.0,/25\n", two},
		"a title and names":       {"Blocked 24.12.2026 09:05:03,,\n,,\nReason,Network,Since\nspam,192.0.2.0/24,2026\n\"spam, twice\",198.51.100.0/25,2026\n,,\n", two},
		"one column with a name":  {"Network\n192.0.2.0/24\n198.51.100.0/25\n", two},
		"all in quotation marks":  {"\"192.0.2.0/24\"\n\"198.51.100.0/25\"\n", two},
		"cells with line breaks":  {"\"Network\n(CIDR)\",Reason\n192.0.2.0/24,\"see\n192.0.3.1\n\"\"x\"\", y\"\n198.51.100.0/25,\"a\n\"\n", two},
		"bare quotes and breaks":  {"name,notes,ip\nA,b,192.0.2.0/24\n5\" disk,\"Street 1\nBerlin\",198.51.100.0/25\n", two},
		"an open quotation mark":  {"192.0.2.0/24,\"5 inch\n198.51.100.0/25,\"see 12\n", two},
		"an empty first column":   {"Nr;Network\n1;192.0.2.0/24\n;198.51.100.0/25\n", two},
		"counts, not lengths":     {"ip,hits\n192.0.2.7,24\n198.51.100.0,24\n", "192.0.2.7/32 198.51.100.0/32"},
		"a netmask in the last":   {"192.0.2.0;255.255.255.0\n198.51.100.0;255.255.255.128\n", two},
		"a range of many parts":   {"192.0.2.1-192.0.2.6\n", "192.0.2.1/32 192.0.2.2/31 192.0.2.4/31 192.0.2.6/32"},
		"the whole of a family":   {"::-ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff\n0.0.0.0-255.255.255.255", "::/0 0.0.0.0/0"},
		"a commented-out range":   {"192.0.2.1 # was:1.2.3.4-1.2.3.9\n# x:1.2.3.4-1.2.3.9\n", "192.0.2.1/32"},
		"a comment after a colon": {"192.0.2.1 ; see ticket 1, 2\n", "192.0.2.1/32"},
	} {
		r := read(t, c.text, "")
		if got := strings.Join(r.entries, " "); got != c.want || len(r.refused) > 0 {
			t.Errorf("%s: %s, refused %q, want %s", name, got, r.refused, c.want)
		}
	}
}

// A line that can't be read, or can be read in two ways, is refused. It must not become another address.
func TestLinesAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"192.0.2.1\nnonsense":                           "2: nonsense",
		"/192.0.2.1\n192.0.2.2":                         "1: /192.0.2.1",
		"192.0.2.x\n192.0.2.1":                          "1: 192.0.2.x",
		"mail.example\n192.0.2.1":                       "1: mail.example",
		"ip,why\n192.0.2.1,a\n192.0.2.300,b":            "3: 192.0.2.300,b",
		"why,ip\n\"a\nb\",192.0.2.1\nb,192.0.2.300":     "4: b,192.0.2.300",
		"192.0.2.x,a\n192.0.2.1,b":                      "1: 192.0.2.x,a",
		"Service unavailable":                           "1: Service unavailable",
		"192.0.2.9-192.0.2.1":                           "before it begins",
		"192.0.2.1/24":                                  "1: 192.0.2.1/24",
		"192.0.2.1/255.255.255.0":                       "the network is 192.0.2.0/24",
		"192.0.2.0 0.0.0.255":                           "not a netmask",
		"192.0.2.1-2001:db8::1":                         "IPv6",
		"192.0.2.0;192.0.2.255\n198.51.100.0;":          "2: 198.51.100.0;",
		"192.0.2.1,a\n192.0.2.2,b\n1.0.0.0;1.0.0.255":   "3: 1.0.0.0;1.0.0.255: has other separators",
		"add a 192.0.2.1,tcp:80":                        "port",
		"{\"asn\":64500}":                               "has no address",
		"{\"cidr\":\"192.0.2.0/24\"":                    "JSON",
		`{"cidr":"192.0.2.0/24"}{"cidr":"10.1.0.0/24"}`: "JSON",
		"192.0.2.0;24;a\n198.51.100.0;24\n10.1.1.1;8":   "the prefix is 10.0.0.0/8",
	} {
		if r := read(t, text, ""); len(r.refused) != 1 || !strings.Contains(r.refused[0], want) {
			t.Errorf("%q: refused %q, want %q", text, r.refused, want)
		}
	}
}

func TestAnAmbiguousColumnIsChosen(t *testing.T) {
	const flows = "src,dst,port\n192.0.2.7,198.51.100.1,25\n192.0.2.9,198.51.100.4,25\n"
	err := Read(strings.NewReader(flows), "", &record{})
	if columns, ok := errors.AsType[*ColumnError](err); !ok ||
		!strings.Contains(columns.Detail, `column 1 "src" (192.0.2.7) and column 2 "dst" (198.51.100.1)`) ||
		!strings.Contains(columns.Detail, "column=src") {
		t.Errorf("%v", err)
	}
	for column, want := range map[string]string{"dst": "198.51.100.1/32 198.51.100.4/32", "1": "192.0.2.7/32 192.0.2.9/32"} {
		if r := read(t, flows, column); strings.Join(r.entries, " ") != want || len(r.refused) > 0 {
			t.Errorf("column %s: %+v", column, r)
		}
	}
	if r := read(t, "192.0.2.10;192.0.2.11\n192.0.2.12;192.0.2.12", "1,2"); strings.Join(r.entries, " ") != "192.0.2.10/31 192.0.2.12/32" {
		t.Errorf("two columns: %+v", r)
	}
	if r := read(t, `{"from":"192.0.2.10","to":"192.0.2.11"}`, "from,to"); strings.Join(r.entries, " ") != "192.0.2.10/31" {
		t.Errorf("two names of JSON: %+v", r)
	}
	for text, column := range map[string]string{
		flows: "source", "192.0.2.10;192.0.2.19": "", "192.0.2.8;29": "", "192.0.2.0;spam;24": "", `{"from":"192.0.2.10","to":"192.0.2.11"}`: "",
		"192.0.2.1, 192.0.2.5, 192.0.2.9": "",
	} {
		if _, ok := errors.AsType[*ColumnError](Read(strings.NewReader(text), column, &record{})); !ok {
			t.Errorf("%q with column %q is read", text, column)
		}
	}
	if err := Read(strings.NewReader("add allowed 192.0.2.1 x\nadd blocked 192.0.2.2 x"), "", &record{}); err == nil {
		t.Error("two sets become one list")
	}
}

// Only the beginning of a text is searched for a table at first. A row that comes much later must still be read as a range, not as a single
// address.
func TestARangeBelowALongList(t *testing.T) {
	r := read(t, "Blocked\n"+strings.Repeat("192.0.2.1\n", 20_000)+"1.0.0.0;1.0.0.255\n", "")
	if got := r.entries[len(r.entries)-1]; got != "1.0.0.0/24" || len(r.refused) > 0 {
		t.Errorf("the last entry is %s, refused %q", got, r.refused)
	}
}

func TestALineWithoutEnd(t *testing.T) {
	err := Read(strings.NewReader("192.0.2.1\n"+strings.Repeat("x", 100_000)), "", &record{})
	if err == nil || !strings.Contains(err.Error(), "line 2") {
		t.Error(err)
	}
}

// The same networks are read from each format.
func TestNetworksInEveryForm(t *testing.T) {
	forms := map[string]func(p netip.Prefix) string{
		"CIDR":  netip.Prefix.String,
		"range": func(p netip.Prefix) string { return p.Addr().String() + "-" + netipx.PrefixLastIP(p).String() },
		"P2P": func(p netip.Prefix) string {
			return "a, b; c:" + p.Addr().String() + "-" + netipx.PrefixLastIP(p).String()
		},
		"DROP":    func(p netip.Prefix) string { return p.String() + " ; SBL1" },
		"JSON":    func(p netip.Prefix) string { return fmt.Sprintf(`{"cidr":%q}`, p) },
		"ipset":   func(p netip.Prefix) string { return "add x " + p.String() + " timeout 0" },
		"ends":    func(p netip.Prefix) string { return "a;" + p.Addr().String() + ";" + netipx.PrefixLastIP(p).String() },
		"lengths": func(p netip.Prefix) string { return fmt.Sprintf("%s\t%d\tx", p.Addr(), p.Bits()) },
		"quoted":  func(p netip.Prefix) string { return fmt.Sprintf(`"a ""b"", c","%s",1`, p) },
	}
	proptest.Check(t, func(t *rapid.T) {
		var want []string
		text := map[string]string{}
		for range rapid.IntRange(1, 20).Draw(t, "n") {
			a := netip.AddrFrom4([4]byte(rapid.SliceOfN(rapid.Byte(), 4, 4).Draw(t, "address")))
			p, _ := a.Prefix(rapid.IntRange(8, 24).Draw(t, "bits"))
			want = append(want, p.String())
			for name, write := range forms {
				text[name] += write(p) + "\n"
			}
		}
		for name := range forms {
			r := &record{}
			if err := Read(strings.NewReader(text[name]), "", r); err != nil || strings.Join(r.entries, " ") != strings.Join(want, " ") {
				t.Fatalf("%s: %v, %+v, want %v\n%s", name, err, r, want, text[name])
			}
		}
	})
}

func FuzzRead(f *testing.F) {
	for _, s := range []string{"192.0.2.0/24 # x\n2001:db8::1\nbad", "a;b\n192.0.2.0;192.0.2.255\n", `{"a":"192.0.2.1"}`,
		"add a 192.0.2.1 nomatch", "x:192.0.2.1-192.0.2.9", "\"192.0.2.0\"\t\"24\"", "a,\"\n192.0.2.1\n\"\n192.0.2.2,\"b\n",
		"192.0.2.0 255.0.0.0"} {
		f.Add(s, "")
		f.Add(s, "1,2")
	}
	f.Fuzz(func(t *testing.T, text, column string) {
		r := &record{}
		_ = Read(strings.NewReader(text), column, r)
		for _, e := range r.entries {
			if p, err := netip.ParsePrefix(strings.TrimPrefix(e, "not ")); err != nil || p != p.Masked() {
				t.Fatalf("%q has the entry %s", text, e)
			}
		}
	})
}

func TestDocuments(t *testing.T) {
	const two = "192.0.2.0/24 198.51.100.0/25"
	for name, c := range map[string]struct{ text, want string }{
		"Google": {`{"syncToken":"1","prefixes":[{"ipv4Prefix":"192.0.2.0/24"},{"ipv6Prefix":"2001:db8::/32"}]}`,
			"192.0.2.0/24 2001:db8::/32"},
		"AWS":             {"{\n \"syncToken\": \"1\",\n \"prefixes\": [{\"ip_prefix\": \"192.0.2.0/24\", \"region\": \"eu\"}],\n \"ipv6_prefixes\": []\n}", "192.0.2.0/24"},
		"Azure":           {`{"changeNumber":7,"values":[{"name":"x","properties":{"region":"","addressPrefixes":["192.0.2.0/24","198.51.100.0/25"]}}]}`, two},
		"GitHub":          {`{"ssh_keys":["ssh-ed25519 AAAA"],"hooks":["192.0.2.0/24","198.51.100.0/25"],"domains":{"website":["*.example.com"]}}`, two},
		"AbuseIPDB":       {`{"meta":{"generatedAt":"2026-12-01T00:00:00+00:00"},"data":[{"ipAddress":"192.0.2.7","abuseConfidenceScore":100,"lastReportedAt":"x"}]}`, "192.0.2.7/32"},
		"nested lines":    {`{"ip":"192.0.2.0/24","tags":["scan"]}` + "\n" + `{"ip":"198.51.100.0/25","geo":{"country":"DE"}}` + "\n", two},
		"an array":        {"[\"192.0.2.0/24\",\n\"198.51.100.0/25\"]", two},
		"nft -j list set": {`{"nftables":[{"metainfo":{"version":"1.0.6"}},{"set":{"family":"inet","name":"b","table":"f","type":"ipv4_addr","elem":["192.0.2.7",{"prefix":{"addr":"198.51.100.128","len":25}},{"range":["192.0.2.10","192.0.2.11"]},{"elem":{"val":"192.0.2.9","timeout":60}}]}}]}`, "192.0.2.7/32 198.51.100.128/25 192.0.2.10/31 192.0.2.9/32"},
	} {
		r := &record{}
		if in := bufio.NewReader(strings.NewReader(c.text)); !IsDocument(in) {
			t.Errorf("%s is not a document", name)
		} else if err := ReadDocument(in, "", r); err != nil || strings.Join(r.entries, " ") != c.want || len(r.refused) > 0 {
			t.Errorf("%s: %v, %s, refused %q, want %s", name, err, r.entries, r.refused, c.want)
		}
	}
	for text, want := range map[string]string{
		`{"nftables":[{"set":{"name":"a","elem":["192.0.2.1"]}},{"set":{"name":"b","elem":["192.0.2.2"]}}]}`: "two sets, a and b",
		`[{"src":"192.0.2.7","dst":"198.51.100.1"}]`:                                                         `"src"`,
		`{"a":["192.0.2.1"`:     "EOF",
		strings.Repeat("[", 40): "deeper than 32",
		`{"a":["192.0.2.1"]} ]`: "more after",
	} {
		err := ReadDocument(strings.NewReader(text), "", &record{})
		const truncated = "unexpected end of JSON input" // Go 1.27 says this instead of EOF
		if err == nil || !strings.Contains(strings.Replace(err.Error(), truncated, "EOF", 1), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
	for text, mistyped := range map[string]int{
		`["192.0.2.1","192.0.2.300","a","b","c","d","e"]`:            6,
		"[" + strings.Repeat(`"192.0.2.300",`, 200) + `"192.0.2.1"]`: 200,
	} {
		r := &record{}
		if err := ReadDocument(strings.NewReader(text), "", r); err != nil || len(r.refused) != mistyped {
			t.Errorf("%s: %v, refused %q", text, err, r.refused)
		}
	}
	if IsDocument(bufio.NewReader(strings.NewReader("{\"cidr\":\"192.0.2.0/24\"}\n{\"cidr\":\"198.51.100.0/25\"}"))) {
		t.Error("lines of JSON are one document")
	}
}

// readAny reads a text as a list does.
func readAny(text, column string) (string, error) {
	r, in := &record{}, bufio.NewReader(strings.NewReader(text))
	read := Read
	if IsDocument(in) {
		read = ReadDocument
	}
	err := read(in, column, r)
	return strings.Join(slices.Concat(r.entries, r.refused), " "), err
}

// Each text is refused with a question. With the column, it gives the entries.
func TestWhatCanBeReadInTwoWaysIsAskedAbout(t *testing.T) {
	const two = `{"blocklist":["198.51.100.0/24"],"allowlist":["192.0.2.0/24"]}`
	for _, c := range []struct{ text, asks, column, want string }{
		{two, `under "blocklist", "allowlist"`, "blocklist", "198.51.100.0/24"},
		{two, "column=*", "*", "198.51.100.0/24 192.0.2.0/24"},
		{`{"deny":["198.51.100.7"],"allow":["2001:db8::1"]}`, "column=deny", "deny", "198.51.100.7/32"},
		{`{"you":"192.0.2.1","data":[{"ip":"198.51.100.7"}]}`, `"data.ip", "you"`, "data.ip", "198.51.100.7/32"},
		{`{"bad":[{"ip":"198.51.100.7"}],"good":[{"ip":"192.0.2.1"}]}`, `"bad.ip", "good.ip"`, "bad", "198.51.100.7/32"},
		{`{"message":"Forbidden","ip":"192.0.2.1"}`, "a message of the server", "ip", "192.0.2.1/32"},
		{"ip,port\n198.51.100.0,22\n203.0.113.0,25\n", `column 2 "port"`, "ip", "198.51.100.0/32 203.0.113.0/32"},
		{"src,dst\n198.51.100.0,198.51.100.255\n", `column 2 "dst"`, "src,dst", "198.51.100.0/24"},
		{"24,198.51.100.0\n25,203.0.113.0\n", "column=2,1", "2,1", "198.51.100.0/24 203.0.113.0/25"},
		{`{"len":24,"ip":"198.51.100.0"}`, "column=ip,len", "ip,len", "198.51.100.0/24"},
		{"net,len,attacker\n192.0.2.0,24,198.51.100.7\n", `column 3 "attacker"`, "attacker", "198.51.100.7/32"},
		{"ip,prefix_length\n198.51.100.7,24\n", `"prefix_length"`, "ip", "198.51.100.7/32"},
	} {
		got, err := readAny(c.text, "")
		if _, asks := errors.AsType[*ColumnError](err); !asks || !strings.Contains(err.Error(), c.asks) {
			t.Errorf("%s gives %s, %v", c.text, got, err)
		}
		if got, err := readAny(c.text, c.column); got != c.want || err != nil {
			t.Errorf("%s with the column %s gives %s, %v", c.text, c.column, got, err)
		}
	}
}

func TestAnErrorOfTheServerIsNotAList(t *testing.T) {
	for _, text := range []string{
		`{"error":"rate limit exceeded","your_ip":"192.0.2.1"}`,
		"{\n \"error\": \"rate limit exceeded\",\n \"ip\": \"192.0.2.1\"\n}",
		`{"errors":[{"detail":"denied","source":"192.0.2.1"}]}`,
		`{"ip":"198.51.100.7"}` + "\n" + `{"error":"the database has gone"}`,
	} {
		if got, err := readAny(text, ""); err == nil || !strings.Contains(err.Error(), "message") {
			t.Errorf("%s gives %s, %v", text, got, err)
		}
	}
	for text, want := range map[string]string{
		`{"result":{"ipv4_cidrs":["192.0.2.0/24"],"ipv6_cidrs":["2001:db8::/32"]},"errors":[]}`:         "192.0.2.0/24 2001:db8::/32",
		`{"prefixes":[{"ip_prefix":"192.0.2.0/24"}],"ipv6_prefixes":[{"ipv6_prefix":"2001:db8::/32"}]}`: "192.0.2.0/24 2001:db8::/32",
		`{"data":[{"ip":"192.0.2.0","port":24}],"error":0}`:                                             "192.0.2.0/32",
	} {
		if got, err := readAny(text, ""); got != want || err != nil {
			t.Errorf("%s gives %s, %v", text, got, err)
		}
	}
}

func TestAMissingSizeDoesNotTurnNetworksIntoAddresses(t *testing.T) {
	for _, text := range []string{"192.0.2.0,24\n198.51.100.0,n/a\n", "ip,size\n192.0.2.0,256\n198.51.100.0,n/a\n"} {
		if r := read(t, text, ""); len(r.refused) != 1 || !strings.Contains(r.refused[0], "198.51.100.0,n/a") {
			t.Errorf("%q: refused %q", text, r.refused)
		}
	}
	got, err := readAny("192.0.2.16,28\n192.0.2.64,26\n198.51.100.8,n/a\n", "")
	if _, asks := errors.AsType[*ColumnError](err); !asks {
		t.Errorf("small networks give %s, %v", got, err)
	}
}

func TestOneColumnDoesNotCutRangesDownToAnAddress(t *testing.T) {
	const ranges = "start,end\n192.0.2.10,192.0.2.19\n"
	for _, c := range []struct{ text, column, asks string }{
		{ranges, "start", "column=start,end"},
		{ranges, "end", "column=end,end"},
		{"ip_from;ip_to\n192.0.2.7;192.0.2.7\n192.0.2.10;192.0.2.19\n", "1", "column=ip_from,ip_to"},
		{"192.0.2.0;192.0.2.255\n", "1", "column=1,2"},
		{"network,why,netmask\n192.0.2.0,spam,255.255.255.0\n", "network", "column=network,netmask"},
		{"network,prefix_length\n192.0.2.0,24\n", "network", "column=network,prefix_length"},
		{`[{"startIp":"192.0.2.10","endIp":"192.0.2.19"}]`, "startIp", "column=startIp,endIp"},
		{`{"len":24,"ip":"192.0.2.0"}`, "ip", "column=ip,len"},
	} {
		got, err := readAny(c.text, c.column)
		if _, asks := errors.AsType[*ColumnError](err); !asks || !strings.Contains(err.Error(), c.asks) {
			t.Errorf("%s with the column %s gives %s, %v", c.text, c.column, got, err)
		}
	}
	for _, c := range []struct{ text, column, want string }{
		{ranges, "start,start", "192.0.2.10/32"},
		{"start,end\n192.0.2.7,192.0.2.7\n", "start", "192.0.2.7/32"},
		{"ip,start,end\n192.0.2.7,2026-01-01,2026-02-01\n", "ip", "192.0.2.7/32"},
		{"start,end,cidr\n192.0.2.0,192.0.2.255,192.0.2.0/24\n", "cidr", "192.0.2.0/24"},
		{"start,end,mask,gateway\n192.0.2.0,192.0.2.255,255.255.255.0,192.0.2.1\n", "", "192.0.2.0/24"},
		{`{"ip":"192.0.2.0","count":24}`, "ip", "192.0.2.0/32"},
	} {
		if got, err := readAny(c.text, c.column); got != c.want || err != nil {
			t.Errorf("%s with the column %s gives %s, %v", c.text, c.column, got, err)
		}
	}
}

func TestARefusalNamesAWrongEncoding(t *testing.T) {
	for _, text := range []string{
		"192.0.2.1\n192.0.2.2\xa0\n", "ip,name\n192.0.2.1,M\xfcller\n192.0.2.2\xa0,Ann\n", "192.0.2.1\n192.0.2.2\x96192.0.2.9\n",
	} {
		if r := read(t, text, ""); len(r.entries) != 1 || len(r.refused) != 1 || !strings.Contains(r.refused[0], "UTF-8") {
			t.Errorf("%q: it reads %v, and refuses %q", text, r.entries, r.refused)
		}
	}
}
