package test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/testutil/probe"
	"github.com/palisade/palisade/test/rig"
)

// putList replaces a list through a node, and waits until every running kernel has it.
func putList(t *testing.T, c *client.Client, lines ...string) {
	t.Helper()
	r, err := c.PutList(t.Context(), "feed", strings.NewReader(strings.Join(lines, "\n")),
		client.ListPut{Wait: true, Timeout: rig.InForce().Timeout})
	if err != nil || len(r.Unconfirmed) > 0 {
		t.Fatalf("put the list: unconfirmed by %v, %v", r.Unconfirmed, err)
	}
}

// blockList blocks the list that putList has made. When the test ends, the block and the list are removed.
func (l *lab) blockList(t *testing.T, node, direction string) client.Block {
	t.Helper()
	api := l.Clients[node]
	w, err := api.AddBlock(t.Context(), client.BlockRequest{Target: client.Target{List: "feed"}, Direction: direction, Force: true},
		rig.InForce())
	if err != nil || !w.Confirmed {
		t.Fatalf("block the list: %+v, %v", w.Block, err)
	}
	t.Cleanup(func() {
		ctx := context.Background()
		b, err := api.Block(ctx, w.Block.ID)
		if err == nil && b.State == "active" {
			_, err = api.LiftBlock(ctx, b.ID, rig.InForce())
		}
		if err = errors.Join(err, api.DeleteList(ctx, "feed", client.Write{})); err != nil {
			t.Error(err)
		}
	})
	return w.Block
}

// silent checks that no packet that is sent from now on arrives.
func silent(f *rig.Flows, flows []*probe.Flow) {
	f.Silent(flows, time.Now())
}

// TestAListCutsItsPrefixesOnEveryNode blocks a list with a guest's addresses, replaces and patches the list, and kills an agent. Packets of
// listed addresses never pass, and other addresses never lose a packet.
func TestAListCutsItsPrefixesOnEveryNode(t *testing.T) {
	l := sharedLab(t)
	f := l.Flows(t)
	v4, v6 := l.Ends(t, "guest1")
	o4, o6 := l.Ends(t, "guest2")
	node, _ := l.follower(t)
	api := l.Clients[node]
	var in4, out4, in6, unblocked []*probe.Flow
	for _, peer := range []string{"guest3", "guest7", fleet.Outside} {
		p4, p6 := l.Ends(t, peer)
		out4 = append(out4, f.One("guest1", peer, v4, p4))
		in4 = append(in4, f.One(peer, "guest1", p4, v4))
		in6 = append(in6, f.One("guest1", peer, v6, p6), f.One(peer, "guest1", p6, v6))
		unblocked = append(unblocked, f.One("guest2", peer, o4, p4), f.One(peer, "guest2", p6, o6))
	}
	f.Passing(append(append(append(append([]*probe.Flow{}, in4...), out4...), in6...), unblocked...))

	began := time.Now()
	putList(t, api, "198.51.100.0/24", v4.Addr.String())
	block := l.blockList(t, node, "out")
	silent(f, out4)
	l.Eventually(t, "what the list dropped is counted", func() error {
		b, err := api.Block(t.Context(), block.ID)
		if err == nil && (b.Counters == nil || b.Counters.Packets == 0) {
			err = errors.New("nothing is")
		}
		return err
	})
	f.Passing(in4) // only packets from listed addresses are dropped
	f.Passing(in6)

	// The new content also has the guest's addresses. It is so large that it is loaded beside the old one.
	lines := []string{v4.Addr.String(), v6.Addr.String()}
	for i := range 20_000 {
		lines = append(lines, fmt.Sprintf("20.%d.%d.%d/%d", i>>13, i>>5&255, i<<3&255, 32-i%3))
	}
	putList(t, api, lines...)
	silent(f, out4)
	silent(f, in6[:1])
	f.Passing(in4)

	// A download that fails or breaks off unblocks nothing.
	for _, broken := range []string{"", "# moved\n", "192.0.2.1\n"} {
		if _, err := api.PutList(t.Context(), "feed", strings.NewReader(broken), client.ListPut{Wait: true}); err == nil {
			t.Fatalf("%q replaced a list that is blocked", broken)
		}
	}
	silent(f, out4)
	silent(f, in6[:1])

	// When an agent is killed, its kernel keeps the rules. The agent confirms them again when it is back.
	if err := l.KillAgent(t.Context(), "node-1", syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	silent(f, out4)
	if err := l.StartAgent(t.Context(), "node-1"); err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, "the agent confirms the block again", func() error {
		b, err := api.Block(t.Context(), block.ID)
		if err == nil && len(b.Receipts) != len(l.Clients) {
			err = errors.New("it does not")
		}
		return err
	})
	silent(f, out4)

	r, err := api.PatchList(t.Context(), "feed", client.ListPatchRequest{Remove: []string{v4.Addr.String()}}, client.ListPatch{},
		rig.InForce())
	if err != nil || len(r.Unconfirmed) > 0 {
		t.Fatalf("patch: unconfirmed by %v, %v", r.Unconfirmed, err)
	}
	f.Passing(out4)
	silent(f, in6[:1])
	if _, err := api.LiftBlock(t.Context(), block.ID, rig.InForce()); err != nil {
		t.Fatal(err)
	}
	f.Passing(in6)
	f.Lossless(unblocked)

	// Each node says when the address was cut off, also the one whose agent was killed.
	for name, c := range l.Clients {
		l.Eventually(t, name+" has the address's history", func() error {
			history, err := c.History(t.Context(), v4.Addr.String(), began)
			var got []string
			for _, m := range history.Items {
				if m.Target != nil && m.Target.List == "feed" && m.At.After(began) {
					got = append(got, m.Type)
				}
			}
			if err == nil && (strings.Join(got, " ") != "list_left block_set list_entered" || len(history.ListGaps) > 0) {
				err = fmt.Errorf("it is %q, with the gaps %v", got, history.ListGaps)
			}
			return err
		})
	}
}
