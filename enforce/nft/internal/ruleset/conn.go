package ruleset

import "github.com/palisade/palisade/enforce/nft/internal/nfnetlink"

// Conn is a netlink socket with the methods that read our tables.
type Conn struct {
	*nfnetlink.Conn
	Dormant func() bool // whether the tables are dormant on purpose; may be nil
}

// Dial opens a socket in a network namespace; 0 is that of the caller.
func Dial(netNS, bufferBytes int) (*Conn, error) {
	conn, err := nfnetlink.Dial(netNS, bufferBytes)
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: conn}, nil
}
