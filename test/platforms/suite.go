package platforms

import (
	"fmt"
	"net/netip"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/wait"
)

const (
	reason = "abuse"
	sample = 5 // how many packets each sender must have sent before a check
)

type suite struct {
	Platform
	pingers []*pinger
	// The counters at the time of the block: the target's packets at the outside, and the outside's pings in the target.
	escaped, delivered int
	lost               int // the bystander's lost packets before the first block
}

// Run blocks the target and runs each operation as a subtest. No packet may pass from or to the target during or after an operation, and
// the bystander must lose none. If the target runs afterwards, Run unblocks it for a moment, to prove that only the block kept it silent.
// The target is still blocked when Run returns.
func Run(t *testing.T, p Platform) {
	t.Helper()
	s := startSuite(t, p)
	s.block(t)
	for _, op := range append([]Operation{{Name: "block", Do: func(*testing.T) {}}}, p.Operations...) {
		if !t.Run(op.Name, func(t *testing.T) { s.operate(t, op) }) {
			t.FailNow() // later operations depend on this one
		}
	}
}

// startSuite pings both guests until the test ends. It returns when both are online.
func startSuite(t *testing.T, p Platform) *suite {
	t.Helper()
	s := &suite{Platform: p}
	for i, address := range p.Outside.Addresses {
		guests := map[Role]netip.Addr{Target: p.Target.Addresses[i], Bystander: p.Bystander.Addresses[i]}
		s.pingers = append(s.pingers, startPinger(t, p.Outside.Netns, address, guests))
	}
	s.awaitTraffic(t, Bystander)
	s.awaitVerdict(t, s.Bystander, "online", "")
	s.awaitTraffic(t, Target)
	s.awaitVerdict(t, s.Target, "online", "")
	s.lost = s.bystanderLoss()
	return s
}

func (s *suite) operate(t *testing.T, op Operation) {
	if op.arrive != nil {
		s.checkNextCustomer(t, op.arrive(t))
	} else {
		op.Do(t)
	}
	if op.Stops {
		s.checkNothingEscaped(t)
	} else {
		s.awaitVerdict(t, s.Target, "cut_off", op.Node)
		s.checkNothingDelivered(t)
		s.checkNothingEscaped(t)
		s.unblock(t)
		s.block(t)
	}
	s.checkBystander(t)
}

func (s *suite) checkBystander(t *testing.T) {
	t.Helper()
	s.awaitVerdict(t, s.Bystander, "online", "")
	eventually(t, "all packets of the bystander arrive", func() error {
		if lost := s.bystanderLoss() - s.lost; lost > 0 {
			return fmt.Errorf("%d are missing", lost)
		}
		return nil
	})
}

func inForce() client.Write { return client.Write{Wait: true, Timeout: 20 * time.Second} }

func (s *suite) block(t *testing.T) {
	t.Helper()
	written, err := s.API.AddBlock(t.Context(), client.BlockRequest{Target: client.Target{VM: s.Target.ID}, Reason: reason}, inForce())
	if err != nil || !written.Confirmed {
		t.Fatalf("the block is not in force: %+v, %v", written, err)
	}
	s.recordCounters(t)
}

// recordCounters notes the target's packet counts just after it was blocked.
func (s *suite) recordCounters(t *testing.T) {
	t.Helper()
	s.awaitTraffic(t, Bystander) // packets that passed before the block have arrived by then
	s.escaped, s.delivered = s.targetPackets(), s.Target.counters(t).received
}

func (s *suite) unblock(t *testing.T) {
	t.Helper()
	lifted, confirmed, err := s.API.LiftReason(t.Context(), client.Target{VM: s.Target.ID}, reason, inForce())
	if err != nil || !confirmed || len(lifted) == 0 {
		t.Fatalf("lifted %d blocks, confirmed: %v, error: %v", len(lifted), confirmed, err)
	}
	s.awaitTraffic(t, Target)
	s.awaitVerdict(t, s.Target, "online", "")
}

// checkNothingDelivered waits until both ends have tried to send, and then reads the target's own counter.
func (s *suite) checkNothingDelivered(t *testing.T) {
	t.Helper()
	before := s.Target.counters(t)
	s.awaitTraffic(t, Bystander) // the outside pings both guests together
	var after counters
	eventually(t, "the target runs its beacon", func() error {
		if after = s.Target.counters(t); after.sent < before.sent+sample {
			return fmt.Errorf("it has tried to send %d pings", after.sent-before.sent)
		}
		return nil
	})
	if after.received != s.delivered && after.received != 0 { // a boot resets the counter
		t.Errorf("pings have reached the blocked VM: its counter was at %d, and is at %d", s.delivered, after.received)
	}
}

func (s *suite) checkNothingEscaped(t *testing.T) {
	t.Helper()
	s.awaitTraffic(t, Bystander)
	if n := s.targetPackets() - s.escaped; n != 0 {
		t.Errorf("%d packets of the blocked VM have reached the outside", n)
	}
}

// awaitTraffic waits until a guest's own pings arrive, and it answers pings that are sent from now on, in each address family.
func (s *suite) awaitTraffic(t *testing.T, role Role) {
	t.Helper()
	var before []traffic
	for _, p := range s.pingers {
		before = append(before, p.traffic(role))
	}
	for i, p := range s.pingers {
		wait.Succeeds(t, fmt.Sprintf("the %v exchanges packets with %s", role, p.address), func() error {
			now := p.traffic(role)
			if pings := now.beacon.arrived - before[i].beacon.arrived; pings < sample || now.replies.last < before[i].sent+sample {
				return fmt.Errorf("%d of its pings arrived, and it last answered ping %d of %d", pings, now.replies.last, now.sent)
			}
			return nil
		})
	}
}

// awaitVerdict waits until the API shows a running VM with this verdict, on this node unless that is empty.
func (s *suite) awaitVerdict(t *testing.T, g *Guest, verdict, node string) {
	t.Helper()
	eventually(t, fmt.Sprintf("the API says that %s is %s", g.ID, verdict), func() error {
		vm, err := s.API.VM(t.Context(), g.ID)
		if err == nil && (vm.State != "running" || string(vm.Restriction.Verdict) != verdict || node != "" && vm.Node != node) {
			err = fmt.Errorf("it is %s on %s: %+v", vm.State, vm.Node, vm.Restriction)
		}
		return err
	})
}

func (s *suite) targetPackets() (n int) {
	for _, p := range s.pingers {
		seen := p.traffic(Target)
		n += seen.beacon.arrived + seen.replies.arrived
	}
	return n
}

func (s *suite) bystanderLoss() (n int) {
	for _, p := range s.pingers {
		seen := p.traffic(Bystander)
		n += seen.beacon.lost() + seen.replies.lost()
	}
	return n
}

// counters are the numbers of pings that a guest's kernel has received, and has tried to send, since it booted.
type counters struct{ received, sent int }

// printCounters adds up both address families. For IPv4, the kernel prints a line of names and then a line of values.
const printCounters = `cat /proc/net/snmp* | busybox awk '/^Icmp:/{for(i=2;i<=NF;i++){c[n[i]]=$i;n[i]=$i}} /^Icmp6/{c[$1]=$2} ` +
	`END{print "pings",c["InEchos"]+c["Icmp6InEchos"],c["OutEchos"]+c["Icmp6OutEchos"],"end"}'`

var printedCounters = regexp.MustCompile(`pings (\d+) (\d+) end`)

func (g *Guest) counters(t *testing.T) (c counters) {
	t.Helper()
	eventually(t, g.ID+" prints its counters", func() error {
		out, err := g.Run(printCounters)
		if err != nil {
			return err
		}
		match := printedCounters.FindStringSubmatch(out)
		if match == nil {
			return fmt.Errorf("it printed %q", out)
		}
		c.received, _ = strconv.Atoi(match[1]) // only digits match
		c.sent, _ = strconv.Atoi(match[2])
		return nil
	})
	return c
}

// eventually is for conditions that are costly to check.
func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	wait.Poll{Pause: 100 * time.Millisecond}.Succeeds(t, what, try)
}
