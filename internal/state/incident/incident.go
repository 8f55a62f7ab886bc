// Package incident describes the incidents in the replicated state: abuse by VMs and attacks on them. feature/sense writes them; other
// features read them.
package incident

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/palisade/palisade/fsm"
)

// Object is the kind of the objects that hold incidents. Their ids begin with the time, so they are walked from the oldest to the newest.
const Object = "incident"

// Incident is abuse by a VM or an attack on one. It is stored in the replicated state, so that it can be read after its node has failed,
// and continues when the VM migrates. The object also has the evidence, which feature/sense adds.
type Incident struct {
	VM      string     `json:"vm" doc:"Its id; empty if it is about all VMs of the owner or the network together"`
	Network string     `json:"network,omitempty" doc:"Of the kind spread_in: the prefix whose VMs are attacked"`
	Name    string     `json:"name" doc:"Of the VM when the incident began"`
	Owner   string     `json:"owner,omitempty" doc:"Of the VM when the incident began"`
	Node    string     `json:"node" doc:"Where it was seen last"`
	Kind    string     `json:"kind" enum:"reflection,syn_flood,fragments,icmp_flood,udp_flood,flood_in,volume_in,spread_in,mail,guessing,reflection_out,syn_flood_out,scan,fragments_out,icmp_flood_out,udp_flood_out,flood_out,volume_out,traffic_day,traffic_month,quota_near,quota_used,report_guessing,report_mail,report_scan,report_flood,report_phishing,report_malware,report_copyright,report_child_abuse,report_other"`
	Began   time.Time  `json:"began"`
	Ended   *time.Time `json:"ended,omitempty" doc:"Missing while it is open"`
	Peak    float64    `json:"peak" doc:"The highest value so far"`
	Ceiling float64    `json:"ceiling" doc:"The value at which traffic becomes an incident: the threshold, or less for a VM that never has such traffic"`
	Case    *Case      `json:"case,omitempty" doc:"Only of the kinds that begin with report_"`

	Flood string `json:"flood,omitempty" doc:"Of the kind spread_in: the kind of flood that its VMs get, such as udp_flood"`
	VMs   int    `json:"vms,omitempty" doc:"Of the kind spread_in: how many VMs it has hit so far"`

	EndReason EndReason `json:"end_reason,omitempty" enum:"quiet,expected,threshold,port_closed,vm_stopped,vm_gone,period_over,quota_reset,quota_changed,quota_used,closed,unconfirmed" doc:"Why it ended; missing if that was not recorded"`

	Sustained      int              `json:"sustained,omitempty" doc:"For how many seconds its traffic has kept up, at least. Unlike the time until its end, this leaves out the minute for which a burst still counts"`
	BelowThreshold bool             `json:"below_threshold,omitempty" doc:"It ended because the threshold was raised above its peak, or switched off"`
	Expected       *ExpectedTraffic `json:"expected,omitempty" doc:"Staff have marked its traffic as expected"`
}

// ExpectedTraffic records that staff have marked an incident as expected, and the exemption as they granted it.
type ExpectedTraffic struct {
	By          string    `json:"by"`
	At          time.Time `json:"at"`
	Rate        float64   `json:"rate" doc:"Up to this value, in the unit of the peak"`
	Destination string    `json:"destination,omitempty" doc:"Only traffic with this prefix"`
	Until       time.Time `json:"until,omitzero" doc:"Missing if the exemption does not expire"`

	MeasuringUntil time.Time `json:"measuring_until,omitzero" doc:"The peak was too low to go by. If the traffic returns before this time, it passes for two minutes, and the rate rises to twice their peak"`
}

// ID returns an id that begins with the time, so that incidents are stored in the order in which they began.
func ID(at time.Time, vm, kind string) string {
	h := fnv.New32a()
	_, _ = h.Write([]byte(vm + "\x00" + kind)) // never fails
	return fmt.Sprintf("%s-%08x", at.UTC().Format("20060102-150405"), h.Sum32())
}

// SetVM sets the name and owner that the VM has when the incident begins.
func (i *Incident) SetVM(vm *fsm.VM) { i.Name, i.Owner = vm.Name, vm.Owner }

// Whom names the VM, account or network that the incident is about.
func (i *Incident) Whom() string {
	if i.VM == "" {
		return cmp.Or(i.Network, "account "+i.Owner)
	}
	return cmp.Or(i.Name, i.VM)
}

// Figure formats a peak or a threshold. Values below 10 keep three significant digits, so that a small quota does not read as 0 GB.
func Figure(v float64) string {
	if v < 10 {
		v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', 3, 64), 64) // it parses what it has formatted
	} else {
		v = math.Round(v)
	}
	return strconv.FormatFloat(v, 'f', -1, 64)
}

// Share is the percentage of packets that have an address, or a protocol and port, in common.
type Share struct {
	Of      string `json:"of" doc:"An address, a network of sources, or a protocol and port"`
	Percent int    `json:"percent"`
	Proven  bool   `json:"proven,omitempty" doc:"Of a source: its own requests alone are a flood, and acknowledge what the VM sent, so the address is not forged"`
}

// The widest networks whose addresses count as one source. A customer usually has a whole /64, and can send from any address in it.
const (
	SourceBits4 = 24
	SourceBits6 = 64
)

// Source reads the address or network in the share of a source.
func Source(text string) (p netip.Prefix, ok bool) {
	if a, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()), true
	}
	p, err := netip.ParsePrefix(text)
	return p, err == nil && (p.Addr().Is4() && p.Bits() >= SourceBits4 || p.Addr().Is6() && p.Bits() == SourceBits6)
}

// MainShare is the lowest percentage at which a share counts as a main one. A source with a main share is examined, and its packets can be
// dropped. A destination address or port with a main share counts as attacked.
const MainShare = 10

// Summary says who sent the packets of a capture, and to where.
type Summary struct {
	Packets      int     `json:"packets" doc:"How many were looked at"`
	OneOf        int     `json:"one_of" doc:"They were chosen at random, one of so many"`
	Sources      []Share `json:"sources" nullable:"false" doc:"The main source addresses; those of a flood may be forged"`
	AllSources   int     `json:"all_sources" doc:"How many different ones were seen"`
	Destinations []Share `json:"destinations" nullable:"false"`
	AllTargets   int     `json:"all_destinations"`
	FromPorts    []Share `json:"from_ports" nullable:"false" doc:"The main source ports"`
	ToPorts      []Share `json:"to_ports" nullable:"false" doc:"The main destination ports"`
	Length       int     `json:"length" doc:"Average length of a packet, in bytes"`
}

// Packets returns the summary of the packets that were captured during an incident. known is false until there is one.
func Packets(o *fsm.Object) (seen Summary, known bool) {
	var data struct {
		Seen *Summary `json:"seen"`
	}
	if json.Unmarshal([]byte(o.Data), &data) != nil || data.Seen == nil {
		return seen, false
	}
	return *data.Seen, true
}

// Kind describes a kind of incident.
type Kind struct {
	ID     string
	Name   string // in stored notes and piped output, so it never changes; people read language.IncidentName
	Unit   string // of Incident.Peak and Ceiling, as text that follows the value
	FromVM bool   // abuse by the VM; else an attack on it
}

// Kinds returns the kinds that Palisade finds by itself, attacks first, each group from special to general.
func Kinds() []Kind {
	return []Kind{
		{"reflection", "reflected flood", "answers a second that it never asked for", false},
		{"syn_flood", "SYN flood", "connections to it a second that come to nothing", false},
		{"fragments", "flood of fragments", "fragments a second to it", false},
		{"icmp_flood", "ICMP flood", "ICMP packets a second to it", false},
		{"udp_flood", "UDP flood", "UDP packets a second that it does not answer", false},
		{"flood_in", "many packets to it", "packets a second to it", false},
		{"volume_in", "much traffic to it", "Mbit/s to it that it does not acknowledge", false},
		{Spread, "carpet bombing", "percent of a threshold that its VMs get together", false},
		{"mail", "mass mailing", "connections to mail servers a minute", true},
		{"guessing", "brute force", "connections to SSH and RDP a minute", true},
		{"reflection_out", "attackers use it as a reflector", "answers a second that are far larger than the questions", true},
		{"syn_flood_out", "SYN flood from it", "connections a second to few addresses that come to nothing", true},
		{"scan", "port scan", "connections a second that nobody answers", true},
		{"fragments_out", "flood of fragments from it", "fragments a second from it", true},
		{"icmp_flood_out", "ICMP flood from it", "ICMP packets a second from it", true},
		{"udp_flood_out", "UDP flood from it", "UDP packets a second to few addresses that nobody answers", true},
		{"flood_out", "many packets from it", "packets a second from it", true},
		{"volume_out", "much traffic from it", "Mbit/s to few addresses that nobody acknowledges", true},
		{TrafficDay, "daily traffic above its threshold", "GB in a day", true},
		{TrafficMonth, "monthly traffic above its threshold", "GB in a month", true},
		{QuotaNear, "80 % of the traffic quota is used", "GB", true},
		{QuotaUsed, "the traffic quota is used up", "GB", true},
	}
}

// Kinds of incidents that say that a VM, or all VMs of an account together, had more traffic in a day or a month than it should.
const (
	TrafficDay   = "traffic_day"
	TrafficMonth = "traffic_month"
)

// Kinds of incidents that say that a VM or an account has used most of its traffic quota, or all of it. feature/quota writes them.
const (
	QuotaNear = "quota_near"
	QuotaUsed = "quota_used"
)

// Spread is the kind of an attack on many VMs of one network, which stays below the ceiling of each.
const Spread = "spread_in"

// IsQuota reports whether incidents of a kind go on until the day or month is over. Nothing is wrong with the network meanwhile.
func IsQuota(kind string) bool {
	return slices.Contains([]string{TrafficDay, TrafficMonth, QuotaNear, QuotaUsed}, kind)
}

// Provable reports whether packets of an attack of this kind can prove their source address. Packets of established connections can,
// because they acknowledge answers that only this address received.
func Provable(kind string) bool { return kind == "flood_in" }

// KindOf returns a kind by its id. A kind that only a newer build knows has no unit, and its id as the name.
func KindOf(id string) Kind {
	all := AllKinds()
	if i := slices.IndexFunc(all, func(k Kind) bool { return k.ID == id }); i >= 0 {
		return all[i]
	}
	return Kind{ID: id, Name: id}
}
