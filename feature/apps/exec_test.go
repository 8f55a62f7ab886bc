package apps

import (
	"bytes"
	"crypto/rand"
	"io"
	"net/url"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/palisade/palisade/apphost/execstream"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/wire"
)

func TestAnExecIsStartedOnceAndBounded(t *testing.T) {
	b, m, _ := annsVolume(t)
	const path = "/v1/apps/shop/execs"
	request := apitypes.ExecRequest{Command: []string{"dump"}}
	start := func() string {
		return call[state.AppExec](b, "POST", path, request, 200, "Idempotency-Key", "the-same-key").ID
	}
	id := start()
	if start() != id {
		t.Error("a repeated request starts the command again")
	}
	for range maxRunningExecs - 1 {
		b.as("ann", "POST", path, request, 200)
	}
	b.as("ann", "POST", path, request, 409)

	var body bytes.Buffer
	if err := execstream.Write(&body, id, func(stdout, _ io.Writer) execstream.Result {
		_, _ = io.CopyN(stdout, rand.Reader, 2000)
		return execstream.Result{Exit: new(0)}
	}); err != nil {
		t.Fatal(err)
	}
	if err := b.join(apitypes.Invitation{Role: state.AppHost}).SendExec(t.Context(), id,
		strings.NewReader("")); code(err) != wire.CodeNotFound {
		t.Errorf("another host sends the result: %v", err)
	}
	b.cfg.MaxImageBytes = 1000
	err := m.SendExec(t.Context(), id, &body)
	if e := call[state.AppExec](b, "GET", path+"/"+id, nil, 200); err != nil || e.Exit != nil || !strings.Contains(e.Reason, "exceeds") {
		t.Errorf("with too much output: %+v, %v", e, err)
	}

	for range 2 { // the others time out, and are deleted
		b.later(2 * state.ExecTime)
		b.plan1()
	}
	if n := state.Execs.Count(b.View()); n > 0 {
		t.Errorf("%d old commands are kept", n)
	}
}

func TestTheInputOfAnExecReachesOnlyItsHost(t *testing.T) {
	b, m, _ := annsVolume(t)
	path := "/v1/apps/shop/execs-with-input?user=postgres&command=" + url.QueryEscape(`["psql"]`)
	call[any](b, "POST", path, io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF)), 408)
	b.as("ann", "POST", path, strings.NewReader("dump"), 200)
	for len(m.want.Execs) == 0 {
		m.follow()
	}
	e, got := m.want.Execs[0], &bytes.Buffer{}
	if err := m.Image(t.Context(), e.Input, got); err != nil || got.String() != "dump" || e.User != "postgres" || len(m.want.Execs) != 1 {
		t.Errorf("the host is assigned %+v, and gets %q: %v", m.want.Execs, got, err)
	}
	if err := b.join(apitypes.Invitation{Role: state.AppHost}).Image(t.Context(), e.Input, got); code(err) != wire.CodeNotFound {
		t.Errorf("another host asks for the input: %v", err)
	}
	b.as("ann", "PUT", "/v1/apps/shop", apitypes.AppRequest{Image: e.Input.Digest}, 422)
	b.contacts.NoteHost(m.id, hostapi.MinLevel-1, hostapi.Terms{})
	b.as("ann", "POST", path, strings.NewReader("dump"), 409)
}
