// Package ipproto has the names by which the API and the command line call IP protocols.
package ipproto

//nolint:gochecknoglobals // a constant table
var numbers = map[string]uint8{"icmp": 1, "tcp": 6, "udp": 17, "gre": 47, "esp": 50, "icmpv6": 58, "sctp": 132}

// Number returns the number of the protocol with a name.
func Number(name string) (number uint8, known bool) {
	number, known = numbers[name]
	return number, known
}

// Name returns the name of a protocol, "" if it has only a number.
func Name(number uint8) string {
	for name, n := range numbers {
		if n == number {
			return name
		}
	}
	return ""
}
