package nics

// The names of the kinds. Except for Block, they are those of their tables; see restrict.Names.
const (
	Block        = "block"
	ClosedPort   = "allvms"
	PublicLimit  = "traffic"
	Gate         = "gate"
	AntiSpoofing = "source"
	Attackers    = "peers"
)

// The terms that tests must give to the restrictions.
const (
	Port = 137 // of UDP, closed in both directions
	Rate = 1   // packets a second, of limits and gates
)

// Kind is a kind of restriction.
type Kind struct {
	Name    string
	stopped []packet
	spared  []packet // pass although the VM is restricted
	limited bool     // stopped packets pass at Rate
}

// Kinds returns all kinds. A test of cmd/palisade fails if a feature has another one.
func Kinds() []Kind {
	out, in := packet{port: 4000}, packet{port: 4000, toVM: true}
	both := []packet{out, in}
	return []Kind{
		{Name: Block, stopped: both},
		{Name: ClosedPort, stopped: []packet{{port: Port}, {port: Port, toVM: true}}, spared: both},
		{Name: PublicLimit, stopped: both, limited: true},
		{Name: Gate, stopped: []packet{{port: 4001, toVM: true}}, spared: both, limited: true},
		{Name: AntiSpoofing, stopped: []packet{{port: 4000, forged: true}}, spared: both},
		{Name: Attackers, stopped: []packet{{port: 80, tcp: true, toVM: true}}, spared: []packet{{port: 80, tcp: true}}},
	}
}
