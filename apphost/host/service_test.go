package host

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"os"
	"testing"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/hostapi/hostapitest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// savedAssignments returns empty assignments if there are none.
func savedAssignments(d dir) (a hostapi.Assignments) {
	text, _ := os.ReadFile(d.file("assignments.json"))
	_ = json.Unmarshal(text, &a)
	return a
}

func TestAnUpgradedHostFetchesTheFieldsThatItsEarlierBuildDropped(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	fleet, d, secret := hostapitest.New(t, l), dir(t.TempDir()), hostapi.NewSecret()
	fleet.Do(func() { fleet.Joined.Token, fleet.Want.Thumbprint = hostapi.SecretHash(secret), "a new field" })
	access := hostapi.Access{Nodes: fleet.Want.Nodes, Pins: fleet.Want.Pins, Token: secret}
	if err := errors.Join(
		d.save("membership.json", membership{Access: access, Role: hostapi.RoleBack, Ready: true}),
		d.save("assignments.json", hostapi.Assignments{Revision: fleet.Want.Revision}),
	); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- (&Service{Dir: string(d), Log: slog.New(slog.DiscardHandler)}).Run(ctx) }()
	defer func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	wait.Until(t, "the host has the field", func() bool { return savedAssignments(d).Thumbprint != "" })
}

func TestAnUnchangedAnswerDoesNotReplaceTheSavedFiles(t *testing.T) {
	d := dir(t.TempDir())
	s := &Service{Log: slog.New(slog.DiscardHandler), dir: d, images: &images{dir: d}, unsaved: true}
	s.want = hostapi.Assignments{Revision: "1", Backs: []hostapi.Back{{ID: "p1", ConfigFiles: []hostapi.ConfigFile{{Path: "/conf"}}}}}
	s.take(t.Context(), hostapi.Assignments{Revision: "1", Backs: []hostapi.Back{{ID: "p1"}}})
	if saved := savedAssignments(d); len(saved.Backs) != 1 || len(saved.Backs[0].ConfigFiles) != 1 {
		t.Errorf("the host has saved %+v", saved)
	}
}
