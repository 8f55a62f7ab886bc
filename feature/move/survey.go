package move

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/palisade/palisade/feature/move/internal/ether"
	"github.com/palisade/palisade/feature/move/internal/protocol"
	"github.com/palisade/palisade/feature/move/internal/state"
	"github.com/palisade/palisade/feature/move/internal/topology"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/links"
)

// answerSurvey answers protocol.AskSurvey.
func (m *mover) answerSurvey(_ context.Context, q protocol.SurveyQuestion) *protocol.Survey {
	s, err := m.survey(q)
	if err != nil {
		return &protocol.Survey{Why: err.Error()}
	}
	return &s
}

// surveyAt returns the survey of another node. known is false if the node's version has no surveys.
func (m *mover) surveyAt(ctx context.Context, node string, q protocol.SurveyQuestion) (s protocol.Survey, known bool, err error) {
	answer, err := ask(ctx, m, node, protocol.AskSurvey, q)
	switch {
	case errors.Is(err, protocol.ErrUnknownQuestion):
		return s, false, nil
	case err != nil:
		return s, false, err
	case answer.Why != "":
		return s, false, fmt.Errorf("%s: %s", node, answer.Why)
	}
	return *answer, true, nil
}

// survey looks at a place of this node. The survey is empty if there is no such place.
func (m *mover) survey(q protocol.SurveyQuestion) (s protocol.Survey, err error) {
	existing, err := m.lookAtVLANs()
	if err != nil || !existing.HasPlace(q.Place) {
		return s, err
	}
	uplinks := existing.Uplinks(q.Place, maps.Collect(m.node.Guests()))
	s.Exists, s.Wiring, s.Uplink = true, wiringOf(uplinks), slices.ContainsFunc(uplinks, links.Link.HasCarrier)
	asked := q.Routers
	if bridge, vlan := topology.SplitPlace(q.Place); vlan == 0 {
		if s.Own, err = m.kernel.Addresses(bridge); err != nil {
			return s, err
		}
		if gateway, index := m.kernel.DefaultGateway(); q.Search && index == existing.Named[bridge].Index {
			asked = append(slices.Clone(asked), ether.Neighbour{Address: gateway})
		}
	}
	if q.Search {
		asked = slices.Concat(asked, usualGateways(q.Addresses))
	}
	if s.Uplink && len(asked) > 0 {
		s.Routers, err = existing.WhoAnswers(q.Place, uplinks, asked)
	}
	return s, err
}

// wiringOf names the uplinks of a place, so that it can be seen later whether an admin has replaced them. It is "" if there are none.
func wiringOf(uplinks []links.Link) string {
	const limit = 8
	var ports []string
	for _, l := range uplinks[:min(len(uplinks), limit)] {
		ports = append(ports, l.Name)
	}
	return strings.Join(ports, " ")
}

// rewired reports whether none of the earlier uplinks of a place is left. Single ports may be containers that come and go.
func rewired(before, now string) bool {
	return before != "" && !slices.ContainsFunc(strings.Fields(before), func(port string) bool {
		return slices.Contains(strings.Fields(now), port)
	})
}

// usualGateways returns the first and the last host of the subnets of usual sizes in which these addresses could be.
func usualGateways(addresses []netip.Addr) (gateways []ether.Neighbour) {
	const maxAddresses = 4
	own := slices.DeleteFunc(slices.Clone(addresses), func(a netip.Addr) bool { return !a.Is4() })
	for _, a := range own[:min(len(own), maxAddresses)] {
		for _, bits := range []int{24, 25, 26, 27, 28, 29, 23, 22, 21, 20, 16} {
			network := netip.PrefixFrom(a, bits).Masked().Addr()
			var last [4]byte
			binary.BigEndian.PutUint32(last[:], binary.BigEndian.Uint32(network.AsSlice())+1<<(32-bits)-2)
			for _, host := range []ether.Neighbour{{Address: network.Next()}, {Address: netip.AddrFrom4(last)}} {
				if !slices.Contains(own, host.Address) && !slices.Contains(gateways, host) {
					gateways = append(gateways, host)
				}
			}
		}
	}
	return gateways
}

// sharedRouter returns a router that is in both lists with the same IP and MAC address.
func sharedRouter(a, b []ether.Neighbour) (router ether.Neighbour, found bool) {
	i := slices.IndexFunc(a, func(r ether.Neighbour) bool { return slices.Contains(b, r) })
	if i < 0 {
		return router, false
	}
	return a[i], true
}

// withoutVMs returns the routers that are not VMs of the fleet. A VM that is silent may only be stopped, so it proves nothing.
func withoutVMs(view *fsm.View, routers []ether.Neighbour) []ether.Neighbour {
	return slices.DeleteFunc(slices.Clone(routers), func(r ether.Neighbour) bool { return len(state.VMsWithMAC(view, r.MAC)) > 0 })
}
