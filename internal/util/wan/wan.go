// Package wan derives the timeouts of calls between nodes from one bound: a fleet works with round trips of up to MaxRoundTrip and 1 %
// packet loss, without any setting.
//
// Where a dead node would hold up a user or another task, use the methods of Distance, which keep a short timeout on a LAN. Elsewhere,
// give a call at least CallTimeout.
package wan

import "time"

const (
	// MaxRoundTrip is the longest supported round-trip time between two nodes.
	MaxRoundTrip = 400 * time.Millisecond
	// lanRoundTrip is the round-trip time up to which a path counts as a LAN, which loses no packets.
	lanRoundTrip = 5 * time.Millisecond
	// lossRecovery is how long TCP may take to repeat a lost packet. A lost SYN costs a second at any distance.
	lossRecovery = 3 * MaxRoundTrip
	// callRoundTrips is the cost of the slowest call: three for TCP, TLS and the request, three for the call back with which a peer checks
	// a restarted node, and one in which a leader asks its followers.
	callRoundTrips = 7

	// DialTimeout covers a TCP handshake at MaxRoundTrip.
	DialTimeout = lossRecovery + MaxRoundTrip
	// CallTimeout covers one call over a new connection at MaxRoundTrip.
	CallTimeout = lossRecovery + callRoundTrips*MaxRoundTrip

	// ArrivalRoundTrips is how many round trips in a row a node may need to prepare for a migrating VM.
	ArrivalRoundTrips = 20
	// ArrivalTimeout covers that preparation at MaxRoundTrip.
	ArrivalTimeout = CallTimeout + ArrivalRoundTrips*MaxRoundTrip
)

// Timeout returns the timeout of one call to a node with the given round-trip time, which is 0 if unknown. lan is the timeout on a LAN,
// and the minimum.
func Timeout(lan, roundTrip time.Duration) time.Duration {
	return max(lan, networkTime(callRoundTrips, roundTrip))
}

func networkTime(roundTrips int, each time.Duration) time.Duration {
	if each <= lanRoundTrip {
		return 0
	}
	return lossRecovery + time.Duration(roundTrips)*min(each, MaxRoundTrip)
}

// Distance returns the measured round-trip time to the farthest node of the fleet. nil stands for a LAN.
type Distance func() time.Duration

// RoundTrip calls d unless it is nil.
func (d Distance) RoundTrip() time.Duration {
	if d == nil {
		return 0
	}
	return d()
}

// Call returns the timeout of one call to any node. lan is the timeout on a LAN.
func (d Distance) Call(lan time.Duration) time.Duration { return Timeout(lan, d.RoundTrip()) }

// Dial is like Call, for a TCP handshake.
func (d Distance) Dial(lan time.Duration) time.Duration {
	return max(lan, networkTime(1, d.RoundTrip()))
}

// Sequence is like Call, for a task that needs further round trips after its first call.
func (d Distance) Sequence(lan time.Duration, roundTrips int) time.Duration {
	return lan + networkTime(callRoundTrips+roundTrips, d.RoundTrip())
}
