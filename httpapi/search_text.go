package httpapi

import (
	"context"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

// Limits of one answer.
const (
	maxNamed   = 5_000
	maxUnknown = 1_000
)

type searchTextInput struct {
	ReadInput
	Body wire.Text
}

// searchText returns the VMs, accounts and addresses that a text names, so that a person can paste a mail or a column
// of a table instead of typing each of them.
func (s *Server) searchText(ctx context.Context, in *searchTextInput) (*stateOutput[wire.Named], error) {
	v, h, err := s.knownView(ctx, in.ReadInput)
	if err != nil {
		return nil, err
	}
	n := naming{s: s, v: v, scope: callerOf(ctx).scope, members: s.silence(), seen: map[wire.Target]bool{}, meant: map[string]bool{}}
	n.out = wire.Named{Items: []wire.NamedThing{}, Unknown: []string{}}
	found := map[mention]bool{} // a log repeats the same address in each line
	for _, m := range mentionsIn(in.Body.Text) {
		if len(n.out.Items) >= maxNamed {
			break
		}
		if !found[m] {
			found[m] = true
			n.look(m)
		}
	}
	n.doubtAccounts()
	return &stateOutput[wire.Named]{ReadHeaders: h, Body: n.out}, nil
}

// naming looks up what the mentions in a text refer to.
type naming struct {
	s       *Server
	v       *fsm.View
	scope   Scope
	members []*reply // see silence
	seen    map[wire.Target]bool
	meant   map[string]bool // accounts that are entries of a column
	out     wire.Named
}

func (n *naming) look(m mention) {
	switch {
	case m.mac != fsm.MAC{}:
		if restricted(n.scope) || !n.addVMs(m, slices.Collect(n.v.VMsWithHardware(m.mac))) {
			n.unknown(m)
		}
	case m.prefix.IsValid():
		n.address(m)
	default:
		n.word(m)
	}
}

func (n *naming) address(m mention) {
	vms := slices.Collect(n.v.VMsWithin(m.prefix))
	if m.prefix.IsSingleIP() && n.addVMs(m, vms) {
		return
	}
	if !readsAll(n.scope) { // the scope billing can block only VMs and accounts
		n.unknown(m)
		return
	}
	found := foundAddress(n.v, m.prefix)
	n.add(wire.NamedThing{Text: m.text, Target: wire.Target{Prefix: found.Prefix}, VMs: len(vms), Blocked: len(found.Blocks) > 0})
}

// word finds an account or a VM with exactly this id or name.
func (n *naming) word(m mention) {
	sure := m.alone || strings.ContainsAny(m.text, "0123456789-_.")
	a := wireAccount(n.v, &fsm.Account{ID: m.text}, n.scope)
	if _, known := n.v.Account(m.text); known || a.VMs > 0 {
		n.meant[m.text] = n.meant[m.text] || m.alone
		n.add(wire.NamedThing{Text: m.text, Target: wire.Target{Account: m.text}, VMs: a.VMs, Blocked: len(a.Blocks) > 0, Sure: sure})
		return
	}
	if vm, refused := n.v.ResolveVM("text", m.text); refused == nil {
		n.addVM(m, vm, sure)
		return
	}
	// Several VMs have the name, so a person must choose.
	several := slices.Collect(n.v.VMsNamed(m.text))
	for _, vm := range several {
		n.addVM(m, vm, false)
	}
	if len(several) == 0 && m.alone {
		n.unknown(m)
	}
}

func (n *naming) addVMs(m mention, vms []*fsm.VM) bool {
	for _, vm := range vms {
		n.addVM(m, vm, !m.prefix.IsValid() || !n.v.Private(m.prefix)) // a private address in a log can be anybody's
	}
	return len(vms) > 0
}

func (n *naming) addVM(m mention, vm *fsm.VM, sure bool) {
	shown := n.s.wireVM(n.v, vm, n.scope, n.members)
	n.add(wire.NamedThing{
		Text: m.text, Target: wire.Target{VM: vm.ID}, Name: shown.Name, Owner: shown.Owner, VMs: 1, Blocked: shown.Blocked, Sure: sure,
	})
}

func (n *naming) add(thing wire.NamedThing) {
	if !n.seen[thing.Target] {
		n.seen[thing.Target] = true
		n.out.Items = append(n.out.Items, thing)
	}
}

func (n *naming) unknown(m mention) {
	if len(n.out.Unknown) < maxUnknown && !slices.Contains(n.out.Unknown, m.text) {
		n.out.Unknown = append(n.out.Unknown, m.text)
	}
}

// doubtAccounts marks accounts as not sure if the text also names one of their VMs: "guest3 of acct-7 sends spam" is about one VM, not
// about all of the account.
func (n *naming) doubtAccounts() {
	owners := map[string]bool{}
	for _, i := range n.out.Items {
		owners[i.Owner] = i.Owner != ""
	}
	for i := range n.out.Items {
		if account := n.out.Items[i].Target.Account; owners[account] && !n.meant[account] {
			n.out.Items[i].Sure = false
		}
	}
}

// mention is a part of a text that may name something: a hardware address, an address or a network, or else a word.
type mention struct {
	text   string
	mac    fsm.MAC
	prefix netip.Prefix
	alone  bool // a whole entry of a column or of a list with commas, so it is surely meant as a name
}

// harmless matches the signs of defanged addresses, which are written so that nobody opens them by mistake: 192[.]0[.]2[.]7,
// hxxp://192.0.2(dot)7.
var harmless = regexp.MustCompile(`(?i)[\[({](\.|:|dot)[\])}]`)

// addresses finds what may be a hardware address, an IPv6 address or an IPv4 address, with a length if it is a network.
var addresses = regexp.MustCompile(`(?i)\b(?:[0-9a-f]{2}[:-]){5}[0-9a-f]{2}\b|\b[0-9a-f]{4}\.[0-9a-f]{4}\.[0-9a-f]{4}\b|` +
	`(?:[0-9a-f]{1,4}:|::)[0-9a-f:]*(?:[0-9]{1,3}(?:\.[0-9]{1,3}){3})?(?:/[0-9]{1,3})?|\b[0-9]{1,3}(?:\.[0-9]{1,3}){3}(?:/[0-9]{1,2})?\b`)

// mentionsIn returns the parts of a text that may name something. In a text that is mostly a column or a list, every entry counts; in
// sentences, words only count if something has them as its name.
func mentionsIn(text string) (out []mention) {
	text = harmless.ReplaceAllStringFunc(text, func(s string) string {
		if strings.Contains(s, ":") {
			return ":"
		}
		return "."
	})
	entries := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune("\r\n\t,;", r) })
	entries = slices.DeleteFunc(entries, func(e string) bool { return strings.TrimSpace(e) == "" })
	single := 0
	for _, e := range entries {
		if len(strings.Fields(e)) == 1 {
			single++
		}
	}
	list := 4*single >= 3*len(entries)
	for _, e := range entries {
		alone := list && len(strings.Fields(e)) == 1
		rest := 0
		for _, at := range addresses.FindAllStringIndex(e, -1) {
			m := readAddress(e[at[0]:at[1]])
			if m.text == "" {
				continue
			}
			out = append(out, wordsIn(e[rest:at[0]], false)...)
			out = append(out, m)
			rest = at[1]
		}
		out = append(out, wordsIn(e[rest:], alone && rest == 0)...)
	}
	return out
}

// readAddress returns the hardware address, address or network that s is. If s only looks like one, such as 12:30:05 or 1.2.3.400, the
// mention has no text.
func readAddress(s string) mention {
	if mac, err := net.ParseMAC(s); err == nil && len(mac) == len(fsm.MAC{}) {
		return mention{text: s, mac: fsm.MAC(mac)}
	}
	s = strings.TrimSuffix(s, ":") // "2001:db8::7: spam"
	if p := searchPrefix(s); p.IsValid() && p.Bits() > 0 {
		return mention{text: s, prefix: p}
	}
	return mention{}
}

// wordsIn returns the words of a text without the punctuation around them. A word that stands alone is not split at punctuation, because a
// name may have any sign.
func wordsIn(s string, alone bool) (out []mention) {
	const signs = `"'<>()[]{}|=!?:*` + "`"
	for _, w := range strings.FieldsFunc(s, func(r rune) bool { return r == ' ' || !alone && strings.ContainsRune(signs, r) }) {
		if w = strings.Trim(w, signs+"./\\"); len(w) > 1 && len(w) <= fsm.MaxNameBytes {
			out = append(out, mention{text: w, alone: alone})
		}
	}
	return out
}
