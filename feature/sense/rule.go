package sense

import (
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/feature/sense/count"
)

// moment has the measured traffic by which a VM is judged.
type moment struct {
	whole  bool         // false: of second, only Packets and Bytes are known
	at     spot         // where most of its packets pass
	second count.Counts // in the last second
	mail   uint64       // connections to mail servers that it began in the last minute
	logins uint64       // the same to SSH and RDP
	// unanswered is how many of all its connections in the last minute got no answer.
	unanswered uint64
}

// rule detects one kind of abuse or attack: an incident begins when the measured value reaches the ceiling, or sooner if the VM never has
// such traffic.
type rule struct {
	incident.Kind

	ceiling float64
	// sudden is the least value that can begin an incident below the ceiling, if it is unusual for the VM; 0: only the ceiling counts. See
	// habit.
	sudden  float64
	measure func(m *moment) float64
	with    func(m *moment) float64 // packets that come with such a flood beside the measured ones; nil: none
	whole   bool                    // needs moments that are whole
	minute  bool                    // the value counts a whole minute, not a second
	mbit    bool                    // the value is in Mbit/s, else in packets or connections
	// streams reports whether the packets could be those of a video or a speed test. If so, it takes four times as many for a sudden change.
	// nil: they never are.
	streams func(m *moment) bool
}

// rules returns all rules with their default ceilings, which are meant to be above what a busy server, a backup or a download reaches.
// Kinds of one direction are in the order from special to general: a flood is named by the first kind that explains most of it.
func rules() []rule {
	return []rule{
		{Kind: incident.KindOf("reflection"), ceiling: 10_000, sudden: 1_000, whole: true, measure: func(m *moment) float64 {
			return beyond(m.second.In.Reflected, m.second.Out.Queries) + beyond(m.second.In.Strays, m.second.Out.TCPNew)
		}, with: func(m *moment) float64 { return float64(m.second.In.Fragments) }},
		{Kind: incident.KindOf("syn_flood"), ceiling: 2_000, sudden: 1_000, whole: true, measure: func(m *moment) float64 {
			return unused(&m.second.In) - min(unused(&m.second.In), impatient, float64(m.second.In.Repeated))
		}},
		{Kind: incident.KindOf("fragments"), ceiling: 50_000, sudden: 5_000, whole: true, measure: func(m *moment) float64 {
			return beyond(m.second.In.Fragments, m.second.Out.UDP)
		}},
		{Kind: incident.KindOf("icmp_flood"), ceiling: 10_000, sudden: 2_000, whole: true, measure: func(m *moment) float64 {
			return float64(m.second.In.ICMP)
		}},
		{Kind: incident.KindOf("udp_flood"), ceiling: 100_000, sudden: 30_000, whole: true, measure: func(m *moment) float64 {
			return oneWay(m.second.In.UDP, m.second.Out.UDP)
		}},
		{Kind: incident.KindOf("flood_in"), ceiling: 300_000, measure: func(m *moment) float64 {
			return small(m, &m.second.In, &m.second.Out)
		}},
		{Kind: incident.KindOf("volume_in"), ceiling: 250, whole: true, mbit: true, measure: func(m *moment) float64 {
			return unacknowledged(&m.second.In, &m.second.Out)
		}},

		{Kind: incident.KindOf("mail"), ceiling: 100, whole: true, minute: true, measure: func(m *moment) float64 { return float64(m.mail) }},
		{Kind: incident.KindOf("guessing"), ceiling: 300, whole: true, minute: true, measure: func(m *moment) float64 {
			return float64(m.logins)
		}},
		{Kind: incident.KindOf("reflection_out"), ceiling: 10_000, sudden: 2_000, whole: true,
			measure: func(m *moment) float64 {
				if m.second.Out.Bytes < amplified*m.second.In.Bytes {
					return 0 // a DNS server's answers are two to six times as long as the questions
				}
				return float64(m.second.Out.Reflected)
			}, with: func(m *moment) float64 { return float64(m.second.Out.Fragments) }},
		{Kind: incident.KindOf("syn_flood_out"), ceiling: 2_000, whole: true, measure: func(m *moment) float64 {
			if m.second.Out.Remotes > fewRemotes {
				return max(0, unused(&m.second.Out)-scanned(m)) // the subtracted ones count as a scan
			}
			return unused(&m.second.Out)
		}},
		{Kind: incident.KindOf("scan"), ceiling: 200, whole: true, measure: scanned},
		{Kind: incident.KindOf("fragments_out"), ceiling: 50_000, sudden: 5_000, whole: true, measure: func(m *moment) float64 {
			// An answer by UDP can have 45 fragments. A ping and its answer have equally many.
			return max(0, oneWay(m.second.Out.Fragments, m.second.In.UDP)-float64(m.second.In.Fragments))
		}},
		{Kind: incident.KindOf("icmp_flood_out"), ceiling: 10_000, sudden: 2_000, whole: true, measure: func(m *moment) float64 {
			return float64(m.second.Out.ICMP - min(m.second.Out.ICMP, replies(m)))
		}},
		{Kind: incident.KindOf("udp_flood_out"), ceiling: 100_000, sudden: 5_000, whole: true,
			measure: func(m *moment) float64 {
				if m.second.Out.UDP < streamed*m.second.Out.Remotes {
					return 0 // video, games and calls go to many addresses, with fewer packets for each
				}
				return oneWay(m.second.Out.UDP, m.second.In.UDP)
			}, streams: func(m *moment) bool { return m.second.Out.Bytes >= fullFrame*m.second.Out.Packets }},
		{Kind: incident.KindOf("flood_out"), ceiling: 150_000, measure: func(m *moment) float64 {
			return max(0, small(m, &m.second.Out, &m.second.In)-float64(replies(m)+served(m)))
		}},
		{Kind: incident.KindOf("volume_out"), ceiling: 1_000, whole: true, mbit: true, measure: func(m *moment) float64 {
			if m.second.Out.Packets < streamed*m.second.Out.Remotes {
				return 0
			}
			return unasked(m)
		}},
	}
}

const (
	// answeredBy is the largest number of packets for which only one goes the other way, in a service with requests and answers.
	answeredBy = 10
	// acknowledgedBy is the largest number of packets of a UDP transfer for which only one packet comes back. QUIC acknowledges every
	// tenth. A tunnel passes on the acknowledgements of the TCP inside it: one for 44 packets where the receiver's kernel joins packets to
	// 64 KiB.
	acknowledgedBy = 50
	// amplified is how many times more bytes a reflector sends than it receives. NTP, memcached and DNS answers made for attacks reach 30 and
	// far more.
	amplified = 10
	// fewRemotes is the number of addresses up to which connections without an answer are a flood, not a scan.
	fewRemotes = 50
	// streamed is the number of packets a second that a stream to one address may have: 20 Mbit/s with full packets.
	streamed = 2_000
	// fullFrame is the least length of the packets of a large transfer by TCP or QUIC.
	fullFrame = 1_200
	// backlog is the number of connections that a kernel keeps half open. It repeats its answers to them for a minute after a SYN flood.
	backlog = 5_000
	// impatient is the largest number of clients a second that count as real although an overloaded server does not answer them. Their kernels
	// repeat the SYN, which forged addresses do not. Without the limit, an attacker could hide a flood by sending all of it twice.
	impatient = 5_000
)

// beyond returns how many packets are too many for a service with requests and answers. answers is the number of packets that go the other
// way.
func beyond(packets, answers uint64) float64 {
	return float64(packets - min(packets, answeredBy*answers))
}

// oneWay returns how many UDP packets do not belong to a transfer. In a transfer, packets come back.
func oneWay(packets, back uint64) float64 {
	return float64(packets - min(packets, acknowledgedBy*back))
}

// replies returns how many packets a VM has sent only as answers. A VM that is flooded answers, but is not an attacker.
func replies(m *moment) uint64 { return min(m.second.Out.Replies, m.second.In.Packets+backlog) }

// served returns how many packets of a VM can be its programs' answers, on any port. Strangers decide how many there are. What comes back
// to a flood from the VM, resets and errors, asks for no answer.
func served(m *moment) uint64 {
	in, out := &m.second.In, &m.second.Out
	if !m.whole {
		return min(out.Packets, answeredBy*in.Packets)
	}
	requests := tcp(in) - min(tcp(in), in.Replies-min(in.Replies, in.ICMP))
	return min(out.UDP, answeredBy*in.UDP) + min(tcp(out), answeredBy*requests)
}

// unasked returns how many Mbit/s a VM sends that are neither acknowledged nor answers. Unlike in unacknowledged, resets prove nothing:
// anybody can send them to the VM.
func unasked(m *moment) float64 {
	in, out := &m.second.In, &m.second.Out
	if out.Packets == 0 {
		return 0
	}
	resets := min(in.Replies, tcp(in))
	packets := oneWay(out.UDP, in.UDP) + float64(out.ICMP) + oneWay(tcp(out), tcp(in)-resets)
	packets -= min(packets, float64(replies(m)))
	return float64(out.Bytes) * 8 / 1e6 * min(1, packets/float64(out.Packets))
}

// scanned returns how many addresses and ports the VM has tried that do not answer. A dead service that it tries all the time counts once.
func scanned(m *moment) float64 { return float64(min(m.second.Out.Targets, m.second.Out.Unanswered)) }

// unacknowledged returns how many Mbit/s go one way without being acknowledged. Resets do not count as acknowledgements: a kernel sends
// them for packets that belong to no connection.
func unacknowledged(d, back *count.Direction) float64 {
	if d.Packets == 0 {
		return 0
	}
	resets := min(back.Replies, tcp(back))
	packets := oneWay(d.UDP, back.UDP) + float64(d.ICMP) + max(float64(min(resets, tcp(d))), oneWay(tcp(d), tcp(back)-resets))
	return float64(d.Bytes) * 8 / 1e6 * min(1, packets/float64(d.Packets))
}

// unused returns how many new connections got no answer, or were not used after the answer: a VM that defends itself with SYN cookies
// answers every SYN. A connection that is used has at least two more packets in its direction.
func unused(d *count.Direction) float64 {
	later := (tcp(d) - min(tcp(d), d.TCPNew+d.Repeated)) / 2
	return float64(max(d.Unanswered, d.TCPNew-min(d.TCPNew, later)))
}

func tcp(d *count.Direction) uint64 { return d.Packets - min(d.Packets, d.UDP+d.ICMP) }

// small returns the packets of one direction without large transfers (a backup, a download, video) and without the acknowledgements of
// those that go the other way. If only packets and bytes are known, it returns all packets.
func small(m *moment, d, back *count.Direction) float64 {
	if !m.whole {
		return float64(d.Packets)
	}
	return float64(d.Packets - min(d.Packets, transferred(d, back)+transferred(back, d)))
}

// transferred returns how many packets belong to large transfers: full packets of TCP, and of UDP that is answered.
func transferred(d, back *count.Direction) uint64 {
	return min(tcp(d)+min(d.UDP, acknowledgedBy*back.UDP), d.Bytes/fullFrame)
}
