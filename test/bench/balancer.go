package main

import (
	"context"
	"net/netip"
	"os"
	"strings"

	"github.com/palisade/palisade/apphost/entryhost"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/deploy/fleet"
	tuning "github.com/palisade/palisade/internal/util/memory"
)

// balancerAlone starts the balancer of a front on another machine, in the same position as NGINX alone: no tunnel leads to the backs.
func (b *bench) balancerAlone(ctx context.Context, running *daemons, backs []fleet.Lent) (*site, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	m, err := b.fleet.Lend(ctx, "balancer", false)
	if err != nil {
		return nil, err
	}
	var addresses []string
	for _, back := range backs {
		addresses = append(addresses, back.Address.String()+":8080")
	}
	if err := running.start(ctx, b.fleet, m, self, "--balance", strings.Join(addresses, ",")); err != nil {
		return nil, err
	}
	s := newSite("the balancer alone", m.Name, "http://"+m.Address.String()+"/")
	return s, b.answers(ctx, s.url)
}

// balance passes requests from port 80 to backs until ctx ends, with the code and the tuning of a front. The addresses of the backs are
// separated by commas.
func balance(ctx context.Context, addresses string) error {
	var backs []entryhost.Replica
	for text := range strings.SplitSeq(addresses, ",") {
		address, err := netip.ParseAddrPort(text)
		if err != nil {
			return err
		}
		backs = append(backs, entryhost.Replica{ID: text, Address: address})
	}
	balancer := entryhost.New()
	balancer.Set(backs)
	var sites entryhost.Sites
	failed := sites.Set([]entryhost.Site{{Listen: ":80", Handler: balancer}}) //nolint:contextcheck // the site ends with this process
	if len(failed) > 0 {
		return failed[0]
	}
	go placement.TuneCores(ctx)
	tuning.TuneSmall(ctx)
	return nil
}
