package cluster

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestSlowAllCertificatesEndWhileTheFleetIsOff: no node could renew its certificate in time. After the start, the nodes accept each other's
// expired certificates, and renew their own.
func TestSlowAllCertificatesEndWhileTheFleetIsOff(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 3, func(_ string, o *Options) { o.seams.leaderless = 500 * time.Millisecond })
	f.start().ready()
	f.stop()
	var end time.Time
	for _, n := range f.nodes {
		identity, err := LoadIdentity(filepath.Dir(n.dir()))
		if err != nil {
			t.Fatal(err)
		}
		short := f.born.issue(identity.Key(), n.id, identity.Certificate().Serial, 3*time.Second)
		if err := short.Save(identity.Dir()); err != nil {
			t.Fatal(err)
		}
		end = short.Member.NotAfter
	}
	time.Sleep(time.Until(end.Add(time.Second)))
	first := f.nodes[0].start() // it calls the others while they start
	f.await("the first node to run", func() bool { return first.c.running.Load() != nil })
	for _, n := range f.nodes[1:] {
		n.start()
	}
	f.ready()
	for _, n := range f.nodes {
		if err := n.c.Renew(within(t, wait.Patience)); err != nil {
			t.Errorf("%s: %v", n.id, err)
		}
		if m := n.c.Certificate(); !m.NotAfter.After(time.Now().Add(pki.LeafLifetime / 2)) {
			t.Errorf("%s has a certificate until %s", n.id, m.NotAfter)
		}
	}
}
