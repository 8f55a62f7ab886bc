package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/httpapi/wire"
)

// nodeOf is the node with this id in a fleet whose leader is n1, or that has no leader.
type nodeOf struct {
	*apitest.Fleet
	id string
}

func (n nodeOf) Status() fsm.Status {
	st := n.Fleet.Status()
	st.Node = n.id
	return st
}

// TestTriesCountForTheFleet: three nodes give a guesser no more tries than one, and a node without a leader still counts.
func TestTriesCountForTheFleet(t *testing.T) {
	f := apitest.New(t, "n2", "n3")
	f.Apply(fsm.PutUser{Name: "ann", Scope: fsm.ScopeAdmin, Password: walkPassword()})
	var nodes []*Server
	for _, id := range []string{"n1", "n2", "n3"} {
		nodes = append(nodes, newServer(t, f, func(o *api.Options) { o.Backend = nodeOf{f, id} }))
	}
	topic, answer := login.AskTries.By(nodes[0].CountTries)
	f.Set(func() { f.Peers["n1"].Answers = map[string]fsm.Answerer{topic: answer} })
	guess := func(from string, s *Server) int {
		b := newBrowser(s)
		b.from = from
		return b.login(t, "ann", "guess after guess").StatusCode
	}
	tried := 0
	for i := range 30 {
		if guess("198.51.100.1:1", nodes[i%3]) == http.StatusUnauthorized {
			tried++
		}
	}
	if tried != 5 {
		t.Errorf("one source has %d tries on three nodes", tried)
	}
	for i := range 20 { // successful logins do not count, and other callers are not locked out
		decode[wire.Whoami](t, newBrowser(nodes[i%3]).login(t, "ann", rightPassword), 200)
	}
	f.Set(func() { f.Standing.Leader = "" })
	tried = 0
	for range 10 {
		if guess("198.51.100.2:1", nodes[2]) == http.StatusUnauthorized {
			tried++
		}
	}
	if tried != 5 {
		t.Errorf("one source has %d tries on a node without a leader", tried)
	}
}

// TestTheLeaderHearsNoNames: the leader counts tries without learning the names that were typed, because one may be a password.
func TestTheLeaderHearsNoNames(t *testing.T) {
	f := apitest.New(t, "n2")
	s := newServer(t, f, func(o *api.Options) { o.Backend = nodeOf{f, "n2"} })
	newBrowser(s).login(t, "CANARY", "x")
	q := apitest.Asked(login.AskTries, f.Peers["n1"].LastAsk)
	if q == nil || len(q.Limits) != 2 {
		t.Fatalf("the leader was asked %+v", q)
	}
	if text := fmt.Sprint(q); strings.Contains(text, "CANARY") || strings.Contains(text, "192.0.2") {
		t.Errorf("the leader was told %s", text)
	}
}
