package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestTheOnlyVoterReplacesACertificateFromTheFuture(t *testing.T) {
	t.Parallel()
	f := realFleet(t, 2).start().ready()
	voter := f.leader()
	other, own := f.nodes[1-slices.Index(f.nodes, voter)], voter.c.identity
	voter.stop()
	terms := pki.NodeTerms{Fleet: own.Fleet(), Node: voter.id, Serial: own.Certificate().Serial}
	leaf, err := f.born.authority.IssueNode(mustRequest(t, own.Key()), terms, time.Now().AddDate(0, 0, 400))
	if err != nil {
		t.Fatal(err)
	}
	future, err := identity.NewCredentials(own.Key(), f.born.authority.Chain(leaf))
	if err == nil {
		err = future.Save(own.Dir())
	}
	if err != nil {
		t.Fatal(err)
	}
	voter.start()
	f.await("the voter leads", voter.leads)
	if _, err := voter.c.helloTo(t.Context(), other.id); err == nil {
		t.Fatal("a certificate from the future was accepted")
	}
	if err := voter.c.finished.Err(); err != nil {
		t.Fatal("the voter takes itself for retired")
	}
	wait.Succeeds(t, "the voter renews its certificate", func() error { return renew(voter) })
}
