package agent

import (
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/palisade/palisade/agent/internal/pagenet"
	"github.com/palisade/palisade/internal/linux/ufw"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/text"
)

// pageWatchInterval is how often a node that serves the page looks for new VRFs and for visitors without an answer.
const pageWatchInterval = 2 * time.Second

// watch keeps the page open in all VRFs, and records why visitors can't reach it, until ctx ends.
func (p *pager) watch(ctx context.Context, listeners []net.Listener, vrfs *pagenet.VRFListener) {
	defer p.stopWatching(ctx)
	for {
		problem := p.unanswered(ctx)
		if err := vrfs.Update(ctx, p.links.All()); err != nil {
			problem = err.Error()
		}
		if err := routingError(listeners); err != nil {
			problem = "visitors may not reach the suspension page, because its routes can't be restored: " + err.Error()
		}
		p.unreachable.Store(problem)
		if !loop.SleepUntilTick(ctx, pageWatchInterval) {
			return
		}
	}
}

// routingError returns an error if the last attempt to restore the page's routes has failed, for IPv4 or IPv6.
func routingError(listeners []net.Listener) error {
	for _, l := range listeners {
		if routed, ok := l.(interface{ RoutingError() error }); ok {
			if err := routed.RoutingError(); err != nil {
				return err
			}
		}
	}
	return nil
}

// stopWatching also works after ctx has ended.
func (p *pager) stopWatching(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pageRetry)
	defer cancel()
	p.unreachable.Store("")
	if err := p.handshakes.Stop(ctx); err != nil {
		p.log.Warn("can't remove the table that records visits to the page", "err", err)
	}
}

// unanswered names the redirected addresses whose visitors get no answer, or returns "".
func (p *pager) unanswered(ctx context.Context) string {
	addresses, err := p.handshakes.Unanswered(ctx)
	if err != nil {
		return "it is not known whether visitors reach the page of redirects: " + err.Error()
	}
	var redirected []string
	for _, a := range addresses {
		if _, ok := p.lookup(a); ok {
			redirected = append(redirected, a.String())
		}
	}
	if len(redirected) == 0 {
		return ""
	}
	const named = 3
	if ufw.Enabled(os.DirFS("/")) {
		return fmt.Sprintf("ufw probably keeps visitors of %s from the suspension page: %s",
			text.FirstFew(redirected, named, ", "), ufw.PageAdvice(p.port))
	}
	return fmt.Sprintf("visitors of %s do not get the page of their redirect: this node's firewall closes TCP port %d, "+
		"or the node has no route back to them", text.FirstFew(redirected, named, ", "), p.port)
}

// Problem returns why visitors do not get the page, "" if no reason is known.
func (p *pager) Problem() string {
	if warning := p.Warning(); warning != "" {
		return warning
	}
	problem, _ := p.unreachable.Load().(string)
	return problem
}
