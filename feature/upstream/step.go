package upstream

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/upstream/speaker"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/manual"
)

// stepKind is the kind of the step that this feature adds to policies.
const stepKind = "upstream"

func (k *announcer) step() feature.Step {
	return feature.Step{
		Kind: stepKind,
		Help: "routers outside of the fleet discard what comes to the attacked address: all of it, or the ports in the parameter, as in udp/53",
		Check: func(parameter string) error {
			_, err := parsePorts(parameter)
			return err
		},
		Take: k.take,
	}
}

// take checks whether the step is possible. The routes follow from the state, see claims.
func (k *announcer) take(ctx context.Context, id, vm, parameter string) error {
	view := k.node.View()
	found, known := shared.Incidents.Get(view, id)
	target := fsm.Target{VM: vm}
	switch {
	case !known || incident.KindOf(found.Kind).FromVM:
		return errors.New("it is only possible for attacks on a VM")
	case len(addressesOf(view, target)) == 0:
		return errors.New("the VM has no address that may be blocked")
	}
	if why := view.LeftToPeople(fsm.AddBlock{Target: target, Terms: fsm.Terms{Kind: fsm.Drop}}); why != "" {
		return errors.New("it is left to people: " + why)
	}
	ports, err := parsePorts(parameter)
	if err != nil {
		return err
	}
	announced := first(wanted(view))
	to := attacked(view, id, vm)
	more := len(to) == 0 || slices.ContainsFunc(to, func(a netip.Addr) bool {
		return slices.ContainsFunc(narrowed(a, ports), func(r speaker.Route) bool { return announced[r] == nil })
	})
	if limit := maxRoutes(view); more && len(announced) >= limit {
		return fmt.Errorf("there are %d routes, which is the limit", limit)
	}
	if !k.anySpeaker(ctx) {
		return errNoSpeaker
	}
	return nil
}

func first[A, B any](a A, _ B) A { return a }

var errNoSpeaker = errors.New(manual.Locate("no node that answers speaks BGP with a router; see docs/guides/upstream.md"))

// askWait is how long the leader waits for the other nodes before a step.
const askWait = time.Second

// anySpeaker reports whether a node that answers has a router.
func (k *announcer) anySpeaker(ctx context.Context) bool {
	// A silent node does not count: the step must not claim a route that perhaps no node announces.
	answers, _ := fanout.Ask(ctx, fanout.Members(k.node.View(), k.node.Ask, k.node.Distance.Call(askWait)), askState, struct{}{})
	for _, a := range answers {
		if a.Answer.Peer != "" {
			return true
		}
	}
	return false
}

// parsePorts reads the parameter of a step: "udp,tcp/80", or "" for everything.
func parsePorts(text string) ([]fsm.PortRange, error) {
	if text == "" {
		return nil, nil
	}
	request := wire.BlockRequest{Target: wire.Target{VM: "any"}, Kind: string(fsm.Ports)}
	for one := range strings.SplitSeq(text, ",") {
		port, err := wire.ParsePort(strings.TrimSpace(one))
		if err != nil {
			return nil, err
		}
		request.Ports = append(request.Ports, port)
	}
	op, refused := api.BlockOp(&request)
	if refused != nil {
		return nil, refused
	}
	return op.Ports, nil
}
