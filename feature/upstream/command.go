package upstream

import (
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type commands struct {
	Upstream upstreamCmd `cmd:"" help:"Show what routers outside of the fleet are asked to discard. They help when an uplink is full."`
}

type upstreamCmd struct {
	Ls    lsCmd    `cmd:"" default:"1" aliases:"list" list:"" help:"List the routers, and the routes that were sent to them."`
	Limit limitCmd `cmd:"" help:"Set how many routes are announced at most."`
}

type lsCmd struct{}

func (*lsCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, "/v1/upstream", nil, func(u *Upstream) error { return list(t, u) })
}

type limitCmd struct {
	Routes int `arg:"" sets:"max_routes" help:"1 to 1000."`
}

func (c *limitCmd) Run(ctx context.Context, t console.Terminal) error {
	var u Upstream
	if err := t.Put(ctx, "/v1/upstream", UpstreamLimit{c.Routes}, &u); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(u)
	}
	return list(t, &u)
}

func list(t console.Terminal, u *Upstream) error {
	var rows [][]string
	for _, n := range u.Nodes {
		session := n.Why
		if session == "" {
			session = "since " + text.Time(n.Since)
		}
		rows = append(rows, []string{n.Node, n.Peer, strconv.FormatUint(uint64(n.PeerAS), 10), session, "", ""})
		for _, r := range n.Routes {
			state := r.Why
			if !r.At.IsZero() {
				state = "sent at " + text.Time(r.At)
			}
			rows = append(rows, []string{"", "", "", state, r.Route, strings.Join(r.By, ", ")})
		}
	}
	if err := t.PrintTable([]string{"NODE", "ROUTER", "AS", "SESSION", "ROUTE", "FOR"}, rows); err != nil {
		return err
	}
	t.Note("At most %d routes are announced. BGP does not say whether a router accepts them: look there.\n", u.MaxRoutes)
	return nil
}

// describe says in "palisade vm show" which routes were sent for the VM.
func describe(document json.RawMessage, date func(time.Time) string) (facts []feature.Fact) {
	var of VMRoutes
	if json.Unmarshal(document, &of) != nil {
		return nil
	}
	for _, r := range of.Routes {
		text := fmt.Sprintf("router %s was not sent %s: %s", r.Peer, r.Route, r.Why)
		if !r.At.IsZero() {
			text = fmt.Sprintf("router %s was sent %s at %s", r.Peer, r.Route, date(r.At))
		}
		facts = append(facts, feature.Fact{Name: "upstream", Text: text})
	}
	return facts
}
