package wire

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/internal/util/configtype"
)

// Rate is what a block of kind limit or gate lets pass in one direction: exactly one field is set.
type Rate struct {
	BitsPerSecond    uint64 `json:"bits_per_second,omitempty" doc:"Counted with the network header"`
	PacketsPerSecond uint64 `json:"packets_per_second,omitempty"`
}

// rateForm takes "Mbps", too, but not "MBps", which are bytes.
var rateForm = regexp.MustCompile(`^([0-9]+)(?:\.([0-9]{1,9}))? ?([kKmMgG])?((?i:bits?|bit/s|pps|packets/s)|bps)$`)

// ParseRate reads a rate as people type it: "10mbit", "1.5 Gbit/s", "5000pps". A rate of 0 is refused: a block with it would drop
// everything.
func ParseRate(s string) (Rate, error) {
	m := rateForm.FindStringSubmatch(s)
	if m == nil {
		return Rate{}, fmt.Errorf(`%q is not a valid rate: want for example "10mbit", "512kbit" or "5000pps"`, s)
	}
	power := map[string]int{"": 0, "k": 3, "m": 6, "g": 9}[strings.ToLower(m[3])]
	digits := strings.TrimRight(m[2], "0")
	if len(digits) > power {
		return Rate{}, fmt.Errorf("%q is not a whole number a second", s)
	}
	n, err := strconv.ParseUint(m[1]+digits+strings.Repeat("0", power-len(digits)), 10, 64)
	switch {
	case err != nil:
		return Rate{}, fmt.Errorf("%q is too large", s)
	case n == 0:
		return Rate{}, fmt.Errorf("%q lets nothing pass: for that, leave out the rate", s)
	case strings.HasPrefix(strings.ToLower(m[4]), "p"):
		return Rate{PacketsPerSecond: n}, nil
	}
	return Rate{BitsPerSecond: n}, nil
}

// String returns the rate in the form that ParseRate reads.
func (r Rate) String() string {
	n, unit := r.BitsPerSecond, "bit"
	if n == 0 {
		n, unit = r.PacketsPerSecond, "pps"
	}
	prefix := ""
	for _, p := range []string{"k", "m", "g"} {
		if n == 0 || n%1000 != 0 {
			break
		}
		n, prefix = n/1000, p
	}
	return strconv.FormatUint(n, 10) + prefix + unit
}

// Port is a protocol and a range of its destination ports. Its numbers may be out of range, so check them after decoding.
type Port struct {
	Protocol string `json:"protocol" maxLength:"16" example:"tcp" doc:"tcp, udp, sctp, icmp, icmpv6, gre, esp, or an IP protocol number"`
	From     int    `json:"from,omitempty" example:"25" doc:"First port; absent: every packet of the protocol"`
	To       int    `json:"to,omitempty" example:"25" doc:"Last port; from if absent"`
}

// PortPattern is a regular expression of the short form of a Port.
const PortPattern = `^[A-Za-z0-9]{1,16}(/[0-9]{1,5}(-[0-9]{1,5})?)?$`

var portForm = regexp.MustCompile(PortPattern)

// services are TCP ports that people call by name.
func services() map[string]string {
	return map[string]string{
		"ftp": "21", "ssh": "22", "telnet": "23", "smtp": "25", "http": "80", "pop3": "110", "imap": "143", "https": "443", "smtps": "465",
		"submission": "587", "imaps": "993", "pop3s": "995", "mysql": "3306", "rdp": "3389", "dns": "53",
	}
}

// ParsePort reads the short form: "tcp/25", "udp/1000-2000", "icmp". A number alone, or the name of a service, is a TCP port. ParsePort
// does not check that the protocol is known, or that the ports are in range.
func ParsePort(s string) (Port, error) {
	short := strings.ToLower(s)
	if number, ok := services()[short]; ok {
		short = number
	}
	if !portForm.MatchString(short) {
		return Port{}, fmt.Errorf(`%q is not a valid port: want for example "tcp/25", "udp/1000-2000" or "icmp"`, s)
	}
	protocol, ports, some := strings.Cut(short, "/")
	if _, err := strconv.Atoi(protocol); err == nil && !some {
		protocol, ports, some = "tcp", short, true
	}
	p := Port{Protocol: protocol}
	if !some {
		return p, nil
	}
	from, to, isRange := strings.Cut(ports, "-")
	if !isRange {
		to = from
	}
	// Atoi can't fail: portForm admits at most five digits for each port.
	p.From, _ = strconv.Atoi(from)
	p.To, _ = strconv.Atoi(to)
	if p.From == 0 || p.To == 0 {
		return Port{}, fmt.Errorf("%q: ports start at 1", s)
	}
	return p, nil
}

// String returns the short form.
func (p Port) String() string {
	switch {
	case p.From == 0 && p.To == 0 && strings.Trim(p.Protocol, "0123456789") == "":
		return "protocol " + p.Protocol // ParsePort reads a number alone as a port
	case p.From == 0 && p.To == 0:
		return p.Protocol
	case p.From == p.To || p.To == 0:
		return fmt.Sprintf("%s/%d", p.Protocol, p.From)
	}
	return fmt.Sprintf("%s/%d-%d", p.Protocol, p.From, p.To)
}

// UnmarshalJSON takes an object or the short form.
func (p *Port) UnmarshalJSON(b []byte) error {
	if len(b) > 0 && b[0] == '"' {
		var s string
		if err := json.Unmarshal(b, &s); err != nil {
			return err
		}
		var err error
		*p, err = ParsePort(s)
		return err
	}
	type plain Port
	return json.Unmarshal(b, (*plain)(p))
}

// ParseDuration reads a positive duration: "90s", "72h", "1d12h", "1w", "2 days".
func ParseDuration(s string) (time.Duration, error) {
	return configtype.ParseDuration(s)
}
