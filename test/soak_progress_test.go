package test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
)

// progressLimit is the time after a fault within which a new block must work, or a problem must name the faulty node.
const progressLimit = time.Minute

// progressProblems say that a node may lack blocks. Others, such as a busy CPU, must not satisfy checkProgress.
var progressProblems = []string{"node_silent", "no_quorum", "state_behind", "kernel_behind"}

// progressChecks gives each check another sender, because a faulty node may have missed the end of the last block.
var progressChecks atomic.Uint32

// checkProgress blocks a new sender through a healthy node, while another node has had a fault since the given time. The block must work
// on the healthy node. On the faulty one, it must work too, or the healthy node's status must name that node.
func (l *lab) checkProgress(t *testing.T, faulty string, since time.Time) {
	t.Helper()
	healthy := l.but(faulty)[0]
	api, f := l.Clients[healthy], l.Flows(t)
	sender, _ := l.Ends(t, fleet.Outside)
	sender.Addr = netip.AddrFrom4([4]byte{192, 0, 2, byte(160 + progressChecks.Add(1)%32)})
	prefix := sender.Addr.String() + "/32"
	l.run(t, fleet.Outside, "ip", "address", "replace", prefix, "dev", "lo")
	flowTo := func(node string) *probe.Flow { // no other node is on its path, so only this node's kernel can stop it
		receiver, _ := l.Ends(t, node)
		return f.One(fleet.Outside, node, sender, receiver)
	}
	toHealthy, toFaulty := flowTo(healthy), flowTo(faulty)
	f.Passing([]*probe.Flow{toHealthy, toFaulty})
	blocked := func(flow *probe.Flow) error {
		from := time.Now()
		f.Try([]*probe.Flow{flow})
		r, err := flow.Report()
		return errors.Join(err, errorUnless(r.After(from) == 0, flow.Name+" passes"))
	}

	var id string
	request := client.BlockRequest{Target: client.Target{Prefix: prefix}, Reason: "attack"}
	l.inTime(t, since, healthy+" accepts a block", func(ctx context.Context) error {
		written, err := api.AddBlock(ctx, request, client.Write{Key: fmt.Sprint("progress-", since.UnixNano())})
		if err == nil {
			id = written.Block.ID
		}
		return err
	})
	l.inTime(t, since, "the block works on "+healthy, func(context.Context) error { return blocked(toHealthy) })
	l.inTime(t, since, "the block works on "+faulty+", or a problem names that node", func(ctx context.Context) error {
		if blocked(toFaulty) == nil {
			return nil
		}
		return l.problemNames(ctx, t, healthy, faulty)
	})
	l.Eventually(t, "the block is lifted", func() error {
		_, err := api.LiftBlock(t.Context(), id, client.Write{Key: "lift-" + id})
		return err
	})
}

// inTime waits for a condition until progressLimit after a fault.
func (l *lab) inTime(t *testing.T, since time.Time, what string, ok func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithDeadline(t.Context(), since.Add(progressLimit))
	defer cancel()
	l.Within(t, progressLimit, what, func() error {
		err := ok(ctx)
		if ctx.Err() != nil {
			t.Fatalf("not within %s of the fault: %s: %v", progressLimit, what, err)
		}
		return err
	})
	t.Logf("after %.1f s: %s", time.Since(since).Seconds(), what)
}

// problemNames returns an error unless a node's status says that the faulty node may lack blocks.
func (l *lab) problemNames(ctx context.Context, t *testing.T, asked, faulty string) error {
	t.Helper()
	status, err := l.Clients[asked].Status(ctx)
	if err != nil {
		return err
	}
	for _, p := range status.Problems {
		namedByLeader := p.Code == "peers_behind" && strings.Contains(p.Text, faulty)
		if namedByLeader || p.Node == faulty && slices.Contains(progressProblems, p.Code) {
			t.Logf("%s has the problem %s: %s", p.Node, p.Code, p.Text)
			return nil
		}
	}
	return fmt.Errorf("the problems are %+v", status.Problems)
}
