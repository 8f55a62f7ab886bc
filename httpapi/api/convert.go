package api

import (
	"cmp"
	"crypto/x509"
	"encoding/hex"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/receipts"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/state/retention"
	"github.com/palisade/palisade/internal/state/sealed"
	"github.com/palisade/palisade/internal/util/ipproto"
)

// Each converts all elements of a list.
func Each[E, T any](list []E, convert func(E) T) []T {
	out := make([]T, 0, len(list))
	for _, e := range list {
		out = append(out, convert(e))
	}
	return out
}

// PrefixText returns the text of a prefix, for a single address without the prefix length.
func PrefixText(p netip.Prefix) string {
	if p.IsSingleIP() {
		return p.Addr().String()
	}
	return p.String()
}

// WireTerms converts the terms of a block for the API.
func WireTerms(t fsm.Terms) wire.Terms {
	out := wire.Terms{
		Kind: string(t.Kind), Direction: string(t.Direction), Ports: WirePorts(t.Ports), PublicOnly: t.PublicOnly, NewOnly: t.NewOnly,
		From: wireSenders(t.From), ExceptFrom: wireSenders(t.ExceptFrom),
	}
	if t.Rate != (fsm.Rate{}) {
		out.Rate = &wire.Rate{BitsPerSecond: t.Rate.Bits, PacketsPerSecond: t.Rate.Packets}
	}
	if t.RedirectTo.IsValid() {
		out.RedirectTo = t.RedirectTo.String()
	}
	return out
}

// WirePorts converts ports for the API.
func WirePorts(ports []fsm.PortRange) []wire.Port { return Each(ports, wirePort) }

// WireBlock converts a block for the API. It takes the name of the VM from the view.
func WireBlock(v *fsm.View, b *fsm.Block) wire.Block {
	out := wire.Block{
		ID: b.ID, Reason: b.Reason, Note: b.Note, PublicNote: b.PublicNote, MailCustomer: b.MailCustomer, Actor: b.Actor,
		Target: WireTarget(b.Target), Paused: b.Paused(), GraceUntil: b.GraceUntil(), Forced: b.Forced,
		Shape: wire.Shape(b.Shape()), Protects: b.Protects(), EndsOnResale: b.EndsOnResale, BySupport: b.BySupport,
		Terms: WireTerms(b.Terms), State: string(b.State), Index: b.Index, Revision: b.Revision,
		CreatedAt: b.CreatedAt, StartsAt: b.StartsAt, EndsAt: b.EndsAt, ConfirmBy: b.ConfirmBy,
		StartedAt: b.StartedAt, LiftedAt: b.LiftedAt, LiftedBy: b.LiftedBy, Holder: wireHolder(b.Holder), UnblockNote: b.UnblockNote,
	}
	if b.Override != nil {
		out.OverriddenAt = b.Override.At
	}
	for _, e := range b.Exceptions() {
		shown := wire.BlockException{Target: WireTarget(e.Target), EndsAt: e.EndsAt, Actor: e.Actor}
		if vm, ok := v.VM(e.Target.VM); ok {
			shown.VMName = vm.Name
		}
		out.Exceptions = append(out.Exceptions, shown)
	}
	out.TargetLabel = AccountLabel(v, b.Target.Receiver().Account)
	if vm, ok := v.VM(b.Target.Receiver().VM); ok {
		out.VMName, out.TargetLabel = vm.Name, vm.Label
	}
	out.TargetGone = TargetGone(v, b)
	if receipts.Begun(b) {
		out.Since = b.Since()
	}
	return out
}

// WireTarget converts a target for the API.
func WireTarget(t fsm.Target) wire.Target {
	out := wire.Target{VM: t.VM, Account: t.Account, List: t.List, AllVMs: t.AllVMs, ToVM: t.ToVM, ToAccount: t.ToAccount}
	if t.Prefix.IsValid() {
		out.Prefix = PrefixText(t.Prefix)
	}
	return out
}

// TargetGone reports whether a block is on a VM that its hypervisor no longer has, or that was forgotten.
func TargetGone(v *fsm.View, b *fsm.Block) bool {
	id := b.Target.Receiver().VM
	if id == "" {
		return false
	}
	vm, ok := v.VM(id)
	return !ok || vm.State == fsm.VMGone
}

// WireVM converts a VM for callers with the scope, with the blocks that apply to it in the view. members has a reply for each member, see
// Unasked.
func (s *Shared) WireVM(v *fsm.View, vm *fsm.VM, scope fsm.Scope, members []*receipts.Reply) wire.VM {
	out := wire.VM{
		ID: vm.ID, Name: vm.Name, Kind: vm.Kind, Node: vm.Node, Destination: vm.Destination,
		Owner: vm.ConfirmedOwner(), DoNotBlockUntil: vm.DoNotBlockUntil, SourceGuard: cmp.Or(string(vm.SourceGuard), string(fsm.SourceReset)),
		State: string(vm.State), GoneAt: vm.GoneAt, Epoch: vm.Epoch, Revision: vm.Revision,
		ArchivedAt: vm.ArchivedAt, Life: vm.Life, OriginalID: vm.OriginalID, OwnerUnconfirmed: vm.Predecessor != nil,
		NICs:     make([]wire.NIC, 0, len(vm.NICs)),
		Declared: Each(vm.Declared, PrefixText),
		Blocks:   []string{},
		Absent:   retention.Absent(v, vm, s.Opts.Now()),
	}
	if m := vm.Migration; m != nil {
		out.Migration = &wire.Migration{Phase: string(m.Phase), From: m.From, To: m.To, Cold: m.Cold,
			StartedAt: m.StartedAt, ChangedAt: m.ChangedAt}
	}
	for _, d := range vm.Devices {
		out.Devices = append(out.Devices, wire.Device{
			Name: d.Name, Type: d.Type, Listen: d.Listen, Enforceable: d.Unenforceable == "", Why: d.Unenforceable,
		})
	}
	out.Label, out.OwnerLabel = vm.Label, vm.OwnerLabel
	trusted := vm.TrustedAddresses()
	for _, a := range vm.Assignments {
		if a.Source != fsm.SourceTrustedBilling {
			out.Assignments = append(out.Assignments, wire.AssignedAddress{
				Address: PrefixText(a.Prefix), Source: a.Source, Use: string(a.Use),
				Trusted: a.Source == fsm.SourceBilling && slices.Contains(trusted, a.Prefix),
			})
		}
	}
	for _, o := range vm.Overruled {
		out.Overruled = append(out.Overruled, PrefixText(o.Prefix))
	}
	all := vm.AllAddresses()
	for _, n := range vm.NICs {
		nic := wire.NIC{MAC: n.MAC.String(), Tap: n.Tap, Network: n.Network, Enforceable: n.Enforceable(),
			Addresses: make([]string, 0, len(n.Addresses))}
		for _, a := range n.Addresses {
			nic.Addresses = append(nic.Addresses, a.String())
		}
		if !n.Hinted() {
			out.NICs = append(out.NICs, nic)
		}
	}
	slices.SortFunc(all, netip.Prefix.Compare)
	out.Addresses = Each(slices.Compact(all), PrefixText)
	r := v.Restriction(vm)
	out.Blocked = len(r.Effects) > 0
	for _, e := range r.Effects {
		if MayRead(scope, e.Block) {
			out.Blocks = append(out.Blocks, e.Block.ID)
		}
	}
	out.OtherReasons, out.KeptBlocks = len(out.Blocks) < len(r.Effects), keptBlocks(v, vm, scope)
	out.Restriction = s.verdict(&Question{View: v, Target: fsm.Target{VM: vm.ID}, Scope: scope, Members: members}, r, []*fsm.VM{vm})
	if st, ok := s.Opts.Backend.Sighting(vm.ID); ok && st.Epoch > vm.Epoch && st.Node != vm.Node {
		out.Sighting = &wire.Sighting{Node: st.Node, Phase: string(st.Phase), Epoch: st.Epoch, At: st.At}
	}
	return out
}

// WireProtected converts a protected prefix or VM for the API.
func WireProtected(g *fsm.Protected) wire.Guard {
	out := wire.Guard{VM: g.VM, Note: g.Note, Actor: g.Actor, Revision: g.Revision, Removed: g.Revision == 0}
	if g.VM == "" {
		out.Prefix = PrefixText(g.Prefix)
	}
	return out
}

// ShowList returns a list as the API shows it, without the outcome of its last load.
func ShowList(v *fsm.View, l *fsm.List) wire.List {
	out := wire.List{
		Name: l.Name, Owner: l.Owner, Note: l.Note, Origin: sealed.ShowFeed(l.Origin), Size: l.Size, Hash: l.Hash,
		LoadedAt: l.LoadedAt, Actor: l.Actor, Revision: l.Revision, Blocks: []string{},
	}
	restricts := false
	for _, b := range v.BlocksUsingList(l.Name) {
		out.Blocks = append(out.Blocks, b.ID)
		if b.State == fsm.BlockActive {
			out.Blocked, restricts = true, restricts || !b.Protects()
		}
	}
	out.OnlyProtects = out.Blocked && !restricts
	if l.Source != (fsm.ListSource{}) {
		out.Source = &wire.ListSource{URL: sealed.ShowFeed(l.Source.URL), Interval: l.Source.Interval.String(), MaxBytes: l.Source.MaxBytes,
			Column: l.Source.Column, AllowShrink: l.Source.AllowShrink, OutsideOnly: l.Source.OutsideOnly}
		if l.Source.HeaderName != "" {
			out.Source.Header = l.Source.HeaderName + ": xxxxx"
		}
	}
	return out
}

// WireAccount converts an account for callers with the scope.
func WireAccount(v *fsm.View, a *fsm.Account, scope fsm.Scope) wire.Account {
	out := wire.Account{
		ID: a.ID, DoNotBlockUntil: a.DoNotBlockUntil, Note: a.Note, Actor: a.Actor, Revision: a.Revision, Blocks: []string{},
		Label: AccountLabel(v, a.ID),
	}
	for vm := range v.VMsOf(a.ID) {
		if !vm.Archived() {
			out.VMs++
		}
	}
	for b := range v.ActiveOn(fsm.Target{Account: a.ID}) {
		if MayRead(scope, b) {
			out.Blocks = append(out.Blocks, b.ID)
		} else {
			out.OtherReasons = true
		}
	}
	return out
}

// WireNode combines what a node registered (nil if it never did), how the cluster sees it (nil if it is not a member), and what it
// answered.
func (s *Shared) WireNode(n *fsm.Node, m *fsm.Member, r *receipts.Reply) wire.Node {
	out := wire.Node{Role: "follower", Addresses: []string{}}
	if n != nil {
		out.ID, out.Name, out.Version, out.Format, out.Revision = n.ID, n.Name, n.Version, n.Format, n.Revision
		out.Addresses = Each(n.Addresses, netip.Addr.String)
		for _, scope := range n.IDScopes {
			out.IDScopes = append(out.IDScopes, wire.IDScope(scope))
		}
		out.Membership = wire.Membership{
			Address: n.Address, Gossip: n.Gossip, API: n.API, Zone: n.Zone, Remote: n.Remote, State: string(n.State), JoinedAt: n.JoinedAt,
		}
		if n.Serial != 0 {
			out.Certificate = &wire.Certificate{Serial: n.Serial, NotAfter: n.NotAfter, Confirmed: n.Confirmed == n.Serial}
		}
	}
	if n != nil && !n.Member() {
		out.Problem = "retired"
		return out
	}
	if m == nil {
		out.Problem = "not a member of the cluster"
		return out
	}
	out.ID = m.ID
	out.Name = cmp.Or(out.Name, m.Name)
	out.Voter, out.Leader, out.LastHeard = m.Voter, m.Leader, m.LastHeard
	if m.Alive {
		out.RoundTripMS = float64(m.RoundTrip.Microseconds()) / 1e3
	}
	switch {
	case m.Leader:
		out.Role = "leader"
	case m.Voter:
		out.Role = "voter"
	}
	if r == nil { // for events, members are not asked
		return out
	}
	known := s.Tracker.ProgressOf(m.ID)
	out.AppliedIndex, out.EnforcedIndex = known.Applied, known.Enforced
	switch {
	case r.Ok:
		out.Version = r.Report.Version
		out.Problem = cmp.Or(r.Report.Problem, r.Report.Warning)
		out.Healthy = r.Report.Problem == "" && (m.Alive || m.Self)
		for _, p := range r.Report.Problems {
			if p.Code == "state_behind" {
				what, _, _ := strings.Cut(p.Text, ". ") // without the advice
				out.Healthy, out.Problem = false, cmp.Or(r.Report.Problem, what)
			}
		}
		if r.Report.ClockKnown {
			out.ClockOffsetMS = new(float64(r.Report.ClockOffset.Microseconds()) / 1e3)
		}
	case !m.Alive:
		out.Problem = "no contact"
	default:
		out.Problem = fanout.NoAnswer(r.Err)
	}
	return out
}

// FirstLine returns the first line of an error's text.
func FirstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// WireToken converts a token for the API, without its hash.
func WireToken(t *fsm.Token, now time.Time) wire.Token {
	return wire.Token{
		Name: t.Name, Scope: string(t.Scope), ExpiresAt: t.ExpiresAt, Expired: t.Expired(now),
		CreatedAt: t.CreatedAt, Actor: t.Actor, Revision: t.Revision, From: Each(t.Sources, netip.Prefix.String),
		LastUsed: t.LastUsed, LastFrom: t.LastFrom, RotatedAt: t.RotatedAt, RotatedBy: t.RotatedBy,
		OldSecrets: Each(t.OldSecrets, func(s fsm.OldSecret) wire.OldSecret {
			return wire.OldSecret{ExpiresAt: s.ExpiresAt, Expired: s.Expired(now), LastUsed: s.LastUsed, LastFrom: s.LastFrom}
		}),
	}
}

// WireUser converts a user for the API, without secrets.
func WireUser(u *fsm.User) wire.User {
	return wire.User{
		Name: u.Name, Scope: string(u.Scope), CreatedAt: u.CreatedAt, Actor: u.Actor, Revision: u.Revision,
		ChangePassword: u.ChangePassword, CodesSince: u.Codes.Since, LastLogin: u.LastLogin, LastFrom: u.LastFrom,
	}
}

// WireSession converts a session for the API, without its hash.
func WireSession(s *fsm.Session, now time.Time) wire.Session {
	return wire.Session{
		ID: s.ID, User: s.User, Scope: string(s.Scope), From: s.From, CreatedAt: s.CreatedAt, LastUsed: s.LastUsed,
		ExpiresAt: s.ExpiresAt, Idle: s.Idle.String(), Expired: s.Expired(now), Factor: s.Factor, DisplayName: s.DisplayName,
	}
}

func wirePort(r fsm.PortRange) wire.Port {
	return wire.Port{Protocol: cmp.Or(ipproto.Name(r.Protocol), strconv.Itoa(int(r.Protocol))), From: int(r.First), To: int(r.Last)}
}

// WireJoinToken converts a join token for the API, without its hash.
func WireJoinToken(t *fsm.JoinToken, now time.Time) wire.JoinToken {
	state := "open"
	switch {
	case t.UsedBy != "":
		state = "used"
	case !now.Before(t.ExpiresAt):
		state = "expired"
	}
	return wire.JoinToken{
		ID: t.ID, Node: t.Node, Zone: t.Zone, Again: t.Again, State: state, CreatedAt: t.CreatedAt, ExpiresAt: t.ExpiresAt,
		Actor: t.Actor, UsedBy: t.UsedBy, UsedAt: t.UsedAt, Remote: t.Remote,
	}
}

// WireFleet converts the fleet's authorities and keys for the API, without secrets.
func WireFleet(v *fsm.View, f *fsm.Fleet) wire.Fleet {
	out := wire.Fleet{
		ID: f.ID, Epoch: f.Epoch, FormedAt: f.FormedAt, Revision: f.Revision,
		Authorities: []wire.Authority{}, Awaiting: append([]string{}, v.AwaitingCA()...),
		GossipKeys: Each(f.GossipKeys, func(k fsm.GossipKey) wire.GossipKey { return wire.GossipKey{ID: k.ID, State: string(k.State)} }),
	}
	if f.Since.Index != 0 {
		out.Since = &wire.Epoch{At: f.Since.At, Node: f.Since.Node, How: string(f.Since.How), Settled: f.Since.Settled >= f.Epoch}
	}
	for _, ca := range f.CAs {
		a := wire.Authority{SHA256: ca.ID, State: string(ca.State), Certificate: string(pki.EncodeChain([][]byte{ca.Certificate}))}
		if cert, err := x509.ParseCertificate(ca.Certificate); err == nil {
			h := pki.KeyHash(cert)
			a.SHA256, a.NotAfter = hex.EncodeToString(h[:]), cert.NotAfter
			if len(ca.Cross) > 0 {
				a.RotatedAt = cert.NotAfter.Add(-pki.AuthorityLifetime)
			}
		}
		out.Authorities = append(out.Authorities, a)
	}
	return out
}

// WireSettings converts the fleet's settings for the API.
func WireSettings(s *fsm.Settings) wire.Settings {
	idle, lifetime := s.SessionTimes()
	return wire.Settings{
		SettingsRequest: wire.SettingsRequest{
			MaxVMs: s.MaxVMs, MaxAddresses: s.MaxAddresses,
			Redirect: wire.RedirectPage{Title: s.RedirectTitle, Text: s.RedirectText, Link: s.RedirectLink},
			Voters:   s.WantedVoters(), ReplaceVoterAfter: s.VoterPatience().String(), SourceGuard: string(s.SourceMode()),
			ForgetVMsAfter: s.KeepsGoneVMs().String(),
			MinListShare:   s.ListShare(),
			BillingGrace:   s.BillingPostpones().String(),
			OperatorGrace:  cmp.Or(s.OperatorGrace, fsm.DefaultOperatorGrace).String(),
			SessionIdle:    idle.String(), SessionLifetime: lifetime.String(), AdminCodes: onOff(s.AdminCodes),
		},
		Revision: s.Revision,
	}
}

// WireImpact converts the impact of a block for the API. The block with the given id does not count as an overlap.
func WireImpact(v *fsm.View, i *fsm.Impact, block string) *wire.Impact {
	out := &wire.Impact{
		VMs: append([]string{}, i.VMs...), CountVMs: i.CountVMs, Nodes: append([]string{}, i.Nodes...), Addresses: i.Addresses,
		Guards: Each(i.Guards, func(g fsm.ProtectedPrefix) wire.Guarded {
			return wire.Guarded{Prefix: PrefixText(g.Prefix), Why: g.Why}
		}),
		Overlaps: []wire.Block{}, Holder: wireHolder(i.Holder),
	}
	for _, id := range out.VMs {
		name := id
		if vm, known := v.VM(id); known {
			name = cmp.Or(vm.Name, id)
		}
		out.Names = append(out.Names, name)
	}
	for _, b := range i.Overlaps {
		if b.ID != block {
			out.Overlaps = append(out.Overlaps, WireBlock(v, b))
		}
	}
	return out
}

func wireHolder(h *fsm.Holder) *wire.Target {
	if h == nil {
		return nil
	}
	return &wire.Target{Account: h.Account, VM: h.VM}
}

func onOff(on bool) string {
	if on {
		return string(fsm.SourceOn)
	}
	return string(fsm.SourceOff)
}
