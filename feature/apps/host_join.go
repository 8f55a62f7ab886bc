package apps

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

func (s *service) join(ctx context.Context, f api.Fleet, _ *struct{}, w http.ResponseWriter, r *http.Request) error {
	id, ok := strings.CutPrefix(f.CallerID(ctx), invitation)
	if !ok {
		return api.Refuse(wire.CodeConflict, "this is the key of a host that has joined already, not that of a join token")
	}
	var q hostapi.JoinRequest
	if err := read(r, &q); err != nil {
		return err
	}
	v := s.node.View()
	o, known := state.Hosts.Object(v, id)
	if !known {
		return api.Refuse(wire.CodeUnauthorized, "this token was withdrawn; ask for a new one")
	}
	h, _ := state.Hosts.Decode(o)
	_, taken := state.HostKeys.Object(v, state.KeyID(q.Token))
	switch {
	case h.Token != hostapi.Hash{} && h.Token == q.Token: // the first answer was lost
		return write(w, s.admitted(id, h.Role))
	case h.State != state.Invited || !s.node.Now().Before(h.Until):
		return api.Refuse(wire.CodeUnauthorized, "this token was used already, or its hour is over; ask for a new one")
	case q.Token == hostapi.Hash{} || q.Key == hostapi.Key{} || taken:
		return api.Refuse(wire.CodeInvalid, "the request has no key of this host, or that of another one")
	}
	if why := offerFault(h.Role, q); why != "" {
		return api.Refuse(wire.CodeInvalid, "%s", why)
	}
	h.State, h.Token, h.Key, h.Offer = state.Ready, q.Token, q.Key, q.Offer
	h.Name, h.Arch, h.Kernel, h.Runtime = short(q.Name), short(q.Arch), short(q.Kernel), short(q.Runtime)
	if h.Role == state.EntryHost && !h.Address.IsValid() {
		h.Address = addressOf(r)
	}
	if a := q.IPv6; h.Role == state.EntryHost && a.Is6() && a.Zone() == "" && a.IsGlobalUnicast() && !a.IsPrivate() {
		h.Address6 = a
	}
	_, err := s.node.Commit(ctx, "host:"+id, state.Hosts.Put(id, h, o),
		state.HostKeys.Put(state.KeyID(q.Token), state.HostKey{Host: id}, nil))
	if err != nil {
		return problem(err)
	}
	s.contacts.NoteCall(id, addressOf(r), nil)
	return write(w, s.admitted(id, h.Role))
}

// admitted returns the answer for a host that has joined. A back also gets the addresses of some fronts, to measure its connection to
// them.
func (s *service) admitted(id string, role state.Role) hostapi.JoinAnswer {
	const maxMeasured = 3
	a := hostapi.JoinAnswer{Host: id, Role: role}
	c := s.catalogs.Now()
	for _, other := range slices.Sorted(maps.Keys(c.Hosts)) {
		if h := c.Hosts[other]; role == state.AppHost && h.Role == state.EntryHost && h.State == state.Ready && h.Address.IsValid() &&
			len(a.Fronts) < maxMeasured {
			a.Fronts = append(a.Fronts, h.Address)
		}
	}
	return a
}

// offerFault says why a host's offer is of no use, or "".
func offerFault(role state.Role, q hostapi.JoinRequest) string {
	switch {
	case q.Arch == "":
		return "arch is missing: the type of the processor"
	case role == state.EntryHost:
		return ""
	case !q.Offer.Usable():
		return "offer: lend a part of a core, 32 MiB of memory and 64 MiB of disk at least"
	}
	return ""
}

// short cleans and shortens a name that the machine of a stranger has sent.
func short(s string) string {
	s = hostapi.CleanLine(s)
	if len(s) > 64 {
		s = strings.ToValidUTF8(s[:64], "")
	}
	return s
}

// keyPause is how long a host must wait after a change of a place before it can replace the key of the place's tunnel. Otherwise a host
// could fill the raft log with new keys.
const keyPause = time.Minute

func (s *service) report(ctx context.Context, f api.Fleet, _ *struct{}, w http.ResponseWriter, r *http.Request) error {
	host, err := caller(ctx, f)
	if err != nil {
		return err
	}
	var q hostapi.Report
	if err := read(r, &q); err != nil {
		return err
	}
	if err := q.Clean(); err != nil {
		return api.Refuse(wire.CodeInvalid, "%s", err)
	}
	c := s.catalogs.Now()
	now := s.node.Now()
	places := map[string]hostapi.Place{}
	name := host
	if h := c.Hosts[host]; h != nil && h.Name != "" {
		name = h.Name
	}
	for _, p := range q.Places {
		place := c.Places[p.ID]
		if place == nil || place.Host != host { // the place was removed a moment ago, or belongs to another host
			continue
		}
		if err := s.logs.Add(place.App, place.ID, name, p.Log, now); err != nil {
			s.node.Log.Warn("the output of an app can't be stored", "app", place.App, "error", err)
		}
		if p.Key != place.Key {
			if err := s.learnKey(ctx, c, host, p); err != nil {
				s.node.Log.Info("a host's new key is not stored yet", "host", host, "place", place.ID, "error", err) // the next report brings it again
			}
		}
		p.Log = nil
		p.Backs, p.Domains = knownBacks(c, place, p.Backs), knownDomains(c, place, p.Domains)
		places[p.ID] = p
	}
	s.contacts.NoteHost(host, q.Level, q.Terms)
	s.contacts.NoteCall(host, addressOf(r), places)
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// knownBacks returns what a front reported about backs, without those of other apps.
func knownBacks(c *state.Catalog, front *state.Placement, reported []hostapi.BackState) (backs []hostapi.BackState) {
	if !front.Front {
		return nil
	}
	for _, b := range reported {
		if p := c.Places[b.ID]; p != nil && p.App == front.App && !p.Front && len(backs) < state.MaxBacks*2 {
			backs = append(backs, b)
		}
	}
	return backs
}

// learnKey stores the public key of a place's tunnel. A key that another place has is refused: with it, a host could take that place's
// packets.
func (s *service) learnKey(ctx context.Context, c *state.Catalog, host string, p hostapi.Place) error {
	o, known := state.Placements.Object(s.node.View(), p.ID)
	if !known || p.Key == (hostapi.Key{}) {
		return nil
	}
	place, _ := state.Placements.Decode(o)
	holder := c.Holder[p.Key]
	switch {
	case place.Host != host || place.Key == p.Key:
		return nil
	case holder != "" && holder != p.ID:
		return api.Refuse(wire.CodeConflict, "another replica has this key")
	case place.Key != hostapi.Key{} && s.node.Now().Sub(o.ChangedAt) < keyPause:
		return api.Refuse(wire.CodeConflict, "the key was changed a moment ago")
	}
	place.Key = p.Key
	_, err := s.node.Commit(ctx, "host:"+host, state.Placements.Put(p.ID, place, o))
	return err
}

// knownDomains returns what a front reported about host names, without those that its app does not have.
func knownDomains(c *state.Catalog, front *state.Placement, reported []hostapi.DomainState) (domains []hostapi.DomainState) {
	a := c.Apps[front.App]
	if !front.Front || a == nil {
		return nil
	}
	names := c.Names(a)
	for _, d := range reported {
		if slices.Contains(names, d.Name) && len(domains) < len(names) {
			domains = append(domains, d)
		}
	}
	return domains
}
