package agent

import (
	"crypto/tls"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestAFeatureHasAListenerForItsCallers(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	busy, plain := &api.Callers{Kind: "host"}, &api.Callers{Kind: "guest"}
	w, address := &wiring{}, taken.Addr().String()
	all := w.listenCallers(t.Context(), []callersOf{{busy, "apps", address}, {plain, "guests", ""}}, &tls.Config{})
	if len(all) != 2 || busy.Listener == nil || plain.Listener != nil {
		t.Fatalf("%v", all)
	}
	go func() { _ = w.optional.run(t.Context()) }()
	problem := func() string { return w.optional.problem().Look(time.Now()) }
	wait.Until(t, "the busy port is reported", func() bool { return strings.HasPrefix(problem(), "apps.listen does not work: ") })
	_ = taken.Close()
	wait.Until(t, "the port is bound", func() bool { return problem() == "" })
	client, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := busy.Listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	w.plan.discard()
	if _, err := busy.Listener.Accept(); err == nil {
		t.Error("the listener is still open")
	}
}
