package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/node/backup"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"palisade": main})
}

type fleetKey struct{}

// TestScripts runs the command line against an API over a real state machine. Besides the usual commands, scripts have "exits CODE palisade
// ARGS...", which runs a command and compares its exit code, and "fleet ACTION", which changes the fleet behind the API, for example to one
// without quorum.
func TestScripts(t *testing.T) {
	testscript.Run(t, testscript.Params{
		Dir:   "testdata/script",
		Setup: func(e *testscript.Env) error { return setUpScript(t, e) },
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits": exits,
			"keep":  keep,
			"put":   put,
			"fleet": breakFleet,
		},
	})
}

func setUpScript(t *testing.T, e *testscript.Env) error {
	f := apitest.New(t, "n2", "n3")
	f.RunVM("vm-1", "web", "n1", "192.0.2.7", "2001:db8::7")
	f.RunVM("vm-02", "twin", "n2", "192.0.2.8")
	f.RunVM("vm-003", "twin", "n3", "192.0.2.9")
	socket, url := listen(t, f)
	e.Values[fleetKey{}] = f
	e.Setenv("UID", strconv.Itoa(os.Getuid()))
	e.Setenv("PALISADE_SOCKET", socket)
	e.Setenv("URL", url)
	e.Setenv("TOKEN", apitest.Tokens()["root"])
	for name, text := range map[string]string{"admin": apitest.Tokens()["root"], "operator": apitest.Tokens()["staff"],
		"viewer": apitest.Tokens()["look"], "wrong": "wrong"} {
		if err := os.WriteFile(filepath.Join(e.WorkDir, name+".token"), []byte(text+"\n"), 0o600); err != nil {
			return err
		}
	}
	e.Setenv("TZ", "UTC")
	return nil
}

// stateBackups makes backups of a scripted fleet.
type stateBackups struct{ f *apitest.Fleet }

func (b stateBackups) Backup(recipients []string) (func(io.Writer) error, error) {
	to, err := backup.ParseRecipients(recipients)
	if err != nil {
		return nil, &fsm.Error{Code: fsm.CodeInvalid, Field: "recipient", Detail: err.Error()}
	}
	h := backup.Header{Fleet: "0123456789abcdef", Epoch: 1, At: time.Unix(1_700_000_000, 0), Node: "n1", Build: "test"}
	from := backup.Source{Header: h, SealKey: []byte("seal"), View: b.f.View()}
	return func(w io.Writer) error { return from.Write(w, to) }, nil
}

// listen serves the API of a fleet on a Unix socket and a TCP address until the test ends.
func listen(t *testing.T, f *apitest.Fleet) (socket, url string) {
	t.Helper()
	s, err := httpapi.New(withFeatures(t, api.Options{
		Backups: stateBackups{f}, Backend: f, Version: "v1.2.3", AskTimeout: 100 * time.Millisecond, ShutdownTimeout: 100 * time.Millisecond,
	}))
	if err != nil {
		t.Fatal(err)
	}
	socket = filepath.Join(t.TempDir(), "s")
	sock, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Serve(ctx, []net.Listener{tcp}, sock) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return socket, "http://" + tcp.Addr().String()
}

func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE COMMAND ARGS...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	got := 0
	var exit *exec.ExitError
	if err := ts.Exec(args[1], args[2:]...); errors.As(err, &exit) {
		got = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	if got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
}

// put sends a request to the API, for a field that no command sets.
func put(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: put PATH JSON")
	}
	api, err := client.New(client.Options{Socket: ts.Getenv("PALISADE_SOCKET")})
	ts.Check(err)
	ts.Check(api.Put(context.Background(), args[0], json.RawMessage(args[1]), client.Write{}, nil))
}

// keep sets a variable to the first match of a pattern in the last standard output.
func keep(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: keep NAME REGEXP")
	}
	found := regexp.MustCompile(args[1]).FindString(ts.ReadFile("stdout"))
	if found == "" {
		ts.Fatalf("no match for %s", args[1])
	}
	ts.Setenv(args[0], found)
}

func breakFleet(ts *testscript.TestScript, neg bool, args []string) {
	f := ts.Value(fleetKey{}).(*apitest.Fleet)
	if neg || len(args) == 0 {
		ts.Fatalf("usage: fleet ACTION")
	}
	if args[0] == "form" { // as palisade init does
		f.Form()
		return
	}
	if args[0] == "fire" { // a block starts or ends, as if that were due now
		b, ok := f.View().Block(args[1])
		if !ok {
			ts.Fatalf("no block %s", args[1])
		}
		f.Apply(fsm.FireBlock{ID: b.ID, Revision: b.Revision, At: b.Due()})
		return
	}
	if args[0] == "labels" { // a server of OpenStack with a floating address: ID LABEL PROJECT
		id, floating := args[1], fsm.Assignment{Prefix: netip.MustParsePrefix("203.0.113.50/32"), Use: fsm.UseTranslated}
		f.Apply(fsm.ObserveVM{ID: id, Name: "instance-" + id, Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1, Label: args[2], OwnerLabel: args[3],
			NICs: []fsm.NIC{{MAC: fsm.MAC{2, id[len(id)-1]}, Tap: "tap-" + id}}})
		f.Apply(fsm.DeclareVM{ID: id, Owner: "openstack:" + id})
		f.Apply(fsm.AssignAddresses{ID: id, Source: "neutron", Assignments: []fsm.Assignment{floating}})
		return
	}
	if args[0] == "has" { // an object of a feature: KIND ID FILE
		f.Apply(fsm.PutObject{Kind: args[1], ID: args[2], Data: ts.ReadFile(args[3])})
		return
	}
	if args[0] == "gives" { // a user creates a token: USER NAME
		op := fsm.CreateToken{Name: args[2], Scope: fsm.ScopeViewer, Hash: sha256.Sum256([]byte(args[2]))}
		_, err := f.Propose(context.Background(), fsm.Command{Actor: "user:" + args[1], Op: op})
		ts.Check(err)
		return
	}
	if args[0] == "admits" { // a node joins as a non-voter
		if _, formed := f.View().Fleet(); !formed {
			f.Form()
		}
		f.Admit(args[1])
		f.Set(func() { f.Peers[args[1]].Voter = false })
		return
	}
	f.Set(func() {
		switch args[0] {
		case "ok":
			f.FailWith, f.FailAfter = nil, nil
			f.Peers["n2"].Hangs, f.Peers["n3"].Alive, f.Peers["n3"].Down = false, true, false
		case "noquorum":
			f.FailWith = func(fsm.Command) error { return fsm.ErrUnavailable }
			f.Standing.Quorum, f.Standing.Leader = false, ""
		case "idles":
			f.Barriers = 17
		case "lost":
			f.FailAfter = fsm.ErrUnknown
		case "hangs":
			f.Peers["n2"].Hangs = true
		case "dead":
			f.Peers["n3"].Alive, f.Peers["n3"].Down = false, true
		case "drops":
			f.Peers["n1"].Packets = map[string]uint64{args[1]: 42}
		default:
			ts.Fatalf("unknown action %s", args[0])
		}
	})
}
