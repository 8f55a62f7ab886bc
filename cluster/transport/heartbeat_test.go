package transport

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/internal/util/wan"
)

// delayedTransport answers each message after the next of its delays.
type delayedTransport struct {
	raft.Transport
	delays []time.Duration
	sent   atomic.Int32
}

func (*delayedTransport) Consumer() <-chan raft.RPC { return nil }

func (d *delayedTransport) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, _ *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	time.Sleep(d.delays[d.sent.Add(1)-1])
	resp.Success = true
	return nil
}

func TestALateHeartbeatIsRepeated(t *testing.T) {
	for want, delays := range map[time.Duration][]time.Duration{
		time.Millisecond:              {time.Millisecond},
		wan.MaxRoundTrip:              {wan.MaxRoundTrip, wan.DialTimeout},
		hedgeAfter + wan.MaxRoundTrip: {wan.DialTimeout, wan.MaxRoundTrip},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir, err := members.New("n1", "", members.Roster{})
			if err != nil {
				t.Fatal(err)
			}
			inner := &delayedTransport{delays: delays}
			transport := New(inner, members.NewHeard(dir), time.Second)
			defer transport.Stop()
			inTerm1, _ := startScripted(t)
			transport.Raft.Store(inTerm1.Raft)
			var resp raft.AppendEntriesResponse
			began := time.Now()
			err = transport.AppendEntries("n2", "n2", &raft.AppendEntriesRequest{Term: 1}, &resp)
			if took := time.Since(began); err != nil || !resp.Success || took != want || int(inner.sent.Load()) != len(delays) {
				t.Errorf("delays %v: %v after %v and %d messages, want success after %v", delays, err, took, inner.sent.Load(), want)
			}
		})
	}
}
