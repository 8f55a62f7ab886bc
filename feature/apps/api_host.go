package apps

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/metering"
	"github.com/palisade/palisade/feature/apps/internal/scheduler"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// tokenLife is how long a join token can be used.
const tokenLife = time.Hour

func (s *service) listHosts(ctx context.Context, f api.Fleet, _ *struct{}) (*feature.Output[apitypes.HostList], error) {
	p, used := s.contacts.Snapshot(ctx, state.ReadAll(f.View())), metering.Read(ctx, f, metering.Query{Month: s.month()})
	out := apitypes.HostList{Items: []apitypes.ListedHost{}}
	departures := askDepartures(ctx, f, p.Catalog)
	for _, h := range p.Hosts {
		listed := apitypes.ListedHost{
			ID: h.ID, Name: h.Name, Role: h.Role, State: h.State, Owner: h.Owner, Address: h.Address,
			Offer: p.Offer(h), Free: p.Left(h), Runtime: h.Runtime, Apps: []string{}, Own: h.Own,
			Usage: sum(used, func(u *apitypes.UsedThere) bool { return u.Host == h.ID }),
		}
		if heard := p.Contacts[h.ID].Heard; !heard.IsZero() {
			listed.Heard = &heard
		}
		listed.Free = hostapi.Offer{CPU: max(listed.Free.CPU, 0), Memory: max(listed.Free.Memory, 0), Disk: max(listed.Free.Disk, 0)}
		switch paused := p.Contacts[h.ID].Terms.Paused; {
		case h.State != state.Ready:
			listed.Reason = strings.Join(departures[h.ID], "; ")
		case !p.Heard(h.ID):
			listed.State = "silent"
		case paused != "":
			listed.State, listed.Reason = "paused", paused
		}
		for _, place := range p.OnHost[h.ID] {
			listed.Apps = append(listed.Apps, place.App)
		}
		out.Items = append(out.Items, listed)
	}
	slices.SortFunc(out.Items, func(a, b apitypes.ListedHost) int { return strings.Compare(a.ID, b.ID) })
	return &feature.Output[apitypes.HostList]{Body: out}, nil
}

// askDepartures returns what the leaving hosts wait for. It is empty if the leader does not answer.
func askDepartures(ctx context.Context, f api.Fleet, c *state.Catalog) map[string][]string {
	for _, h := range c.Hosts {
		if h.State != state.Leaving {
			continue
		}
		if all, err := api.AskOne(ctx, f, scheduler.AskDepartures, struct{}{}, f.Leader()); err == nil && all != nil {
			return *all
		}
		break
	}
	return nil
}

type inviteInput struct{ Body apitypes.Invitation }

func (s *service) invite(ctx context.Context, f api.Fleet, in *inviteInput) (*feature.Output[apitypes.Invited], error) {
	v := f.View()
	var c state.Catalog
	c.ReadNodes(v, s.cfg.endpoints())
	if len(c.Nodes) == 0 || len(c.Pins) == 0 {
		return nil, api.Refuse(wire.CodeConflict, "app hosts can't reach any node: set apps.listen in the config file of the nodes")
	}
	h := state.Host{Role: in.Body.Role, Owner: hostapi.CleanLine(in.Body.Owner), Address: in.Body.Address, State: state.Invited,
		Until: s.node.Now().Add(tokenLife).Truncate(time.Second)}
	if h.Role == state.AppHost && h.Address.IsValid() {
		return nil, api.RefuseField("body.address", h.Address, "is for entry hosts; an app host needs no public address, and its own is not stored")
	}
	id := state.NewID("h")
	token := hostapi.Token{Nodes: c.NodesFor(id), Pin: c.Pins[len(c.Pins)-1], Role: h.Role, Secret: hostapi.NewSecret()}
	h.Invitation = hostapi.SecretHash(token.Secret)
	_, err := s.node.Commit(ctx, f.Caller(ctx), state.Hosts.Put(id, h, nil),
		state.HostKeys.Put(state.KeyID(h.Invitation), state.HostKey{Host: id}, nil))
	if err != nil {
		return nil, problem(err)
	}
	return &feature.Output[apitypes.Invited]{Body: apitypes.Invited{ID: id, Token: token.Text(), Until: h.Until}}, nil
}

type removeHostInput struct {
	ID  string `path:"id" maxLength:"255"`
	Now bool   `query:"now" doc:"true: remove the host at once, without waiting until others have taken over its apps"`

	DeleteVolumes bool `query:"delete_volumes" doc:"true: with now, remove the host even if the volumes of apps are lost with it"`
}

type noOutput struct{}

func (s *service) removeHost(ctx context.Context, f api.Fleet, in *removeHostInput) (*noOutput, error) {
	o, known := state.Hosts.Object(f.View(), in.ID)
	if !known {
		return nil, api.Refuse(wire.CodeNotFound, "there is no host %s", api.Echo(in.ID))
	}
	h, _ := state.Hosts.Decode(o)
	if !in.Now && (h.State == state.Ready || h.State == state.Leaving) {
		return &noOutput{}, s.sendAway(ctx, f.Caller(ctx), in.ID)
	}
	if apps := state.ReadHost(f.View(), in.ID).VolumesOn(in.ID); len(apps) > 0 && !in.DeleteVolumes {
		return nil, api.Refuse(wire.CodeConflict, "the volumes of these apps would be lost with the app host: %s. Without --now, it "+
			"hands them over first; with --delete-volumes, they are deleted", strings.Join(apps, ", "))
	}
	ops := []fsm.Op{state.Hosts.Delete(in.ID, o.Revision),
		state.HostKeys.Delete(state.KeyID(h.Invitation), 0)}
	if h.Token != (hostapi.Hash{}) {
		ops = append(ops, state.HostKeys.Delete(state.KeyID(h.Token), 0))
	}
	_, err := s.node.Commit(ctx, f.Caller(ctx), ops...)
	return &noOutput{}, problem(err)
}

type setHostInput struct {
	api.WriteInput
	ID   string `path:"id" maxLength:"255"`
	Body apitypes.HostSettings
}

func (s *service) setHost(ctx context.Context, f api.Fleet, in *setHostInput) (*stopOutput, error) {
	v, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	stored, _ := state.Hosts.Object(v, in.ID)
	h, known := state.Hosts.Decode(stored)
	if !known {
		return nil, api.Refuse(wire.CodeNotFound, "there is no host %s", api.Echo(in.ID))
	}
	h.Own = in.Body.Own
	res, err := f.Propose(ctx, in.WriteInput, state.Hosts.Put(in.ID, h, stored), nil)
	if err != nil {
		return nil, err
	}
	return &stopOutput{api.Wrote(res, 0)}, nil
}
