package detect

import (
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/sense/count"
)

// Sizes in bytes. All but icmpQuote include the Ethernet header.
const (
	minDatagram   = 42
	maxFrame      = 1514 // on the internet
	maxTCPHeaders = 94   // a SYN over IPv6, with the usual options
	icmpQuote     = 48   // how much longer an ICMP error is than the packet that it quotes
)

// synAckTries is how often Linux sends a SYN/ACK that nobody answers.
const synAckTries = 6

// SplitAttack divides the public traffic of a VM that is under attack. It does not depend on the kind of the incident, because attacks mix
// kinds. Customers can attack their own VMs, so a flood of small packets must not turn the large packets of a transfer into attack traffic.
func SplitAttack(in, out *count.Direction) usage.Attack {
	tcpReplies := min(tcp(out), excess(out.Replies, out.ICMP))
	resets := excess(tcpReplies, in.TCPNew+in.Repeated) // the others may be SYN/ACKs
	segments := min(tcp(in), max(uint64(unused(in))+in.Strays, resets, uint64(oneWayTCP(in, tcp(out)-tcpReplies))))
	headers := min(maxTCPHeaders, excess(in.Bytes, in.DatagramBytes+in.TCPPayload)/max(1, tcp(in)))

	ownDatagrams := min(in.UDP, acknowledgedBy*out.UDP)
	datagrams := in.ICMP + in.UDP - ownDatagrams
	a := usage.Attack{
		TCP:       excess(in.TCPPayload, in.Acknowledged) + segments*headers,
		OwnTCP:    in.Acknowledged, // also payload of the second before, so late ACKs gain nothing
		Datagrams: min(datagrams*maxFrame, max(datagrams*minDatagram, excess(in.DatagramBytes, ownDatagrams*maxFrame))),
	}
	a.OwnDatagrams = excess(in.DatagramBytes, a.Datagrams)
	a.Replies = min(tcpReplies, synAckTries*segments)*maxTCPHeaders + min(out.ICMP, datagrams)*(a.Datagrams/max(1, datagrams)+icmpQuote)
	return a
}

// excess returns by how much a exceeds b, or 0.
func excess(a, b uint64) uint64 { return a - min(a, b) }
