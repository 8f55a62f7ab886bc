package httpapi

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
)

func rotation(name, body string) request {
	return request{method: "POST", path: "/v1/tokens/" + name + "/rotate", body: body}
}

func TestAnOldSecretWorksUntilItsOverlapEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		s := newServer(t, f)
		rotated := decode[wire.NewToken](t, s.do(t, rotation("staff", `{"overlap":"40m"}`)), 200)
		withOld, withNew := request{path: "/v1/whoami", token: operatorToken}, request{path: "/v1/whoami", token: rotated.Secret}
		for i, step := range []struct {
			after    time.Duration
			request  request
			recorded bool
		}{
			{time.Minute, withNew, false}, {0, withOld, true}, {10 * time.Minute, withOld, false},
			{10 * time.Minute, withOld, true}, // the first use in the second half
			{10 * time.Minute, withOld, false},
		} {
			time.Sleep(step.after)
			who := decode[wire.Whoami](t, s.do(t, step.request), 200)
			synctest.Wait()
			token, _ := f.View().Token("staff")
			if recorded := time.Since(token.OldSecrets[0].LastUsed) < time.Minute; recorded != step.recorded || who.Actor != "token:staff" {
				t.Errorf("step %d: the caller is %s, and the use is recorded: %t", i, who.Actor, recorded)
			}
		}
		time.Sleep(10 * time.Minute)
		refused(t, s, withOld, 401, wire.CodeUnauthorized)
		decode[wire.Whoami](t, s.do(t, withNew), 200)
	})
}

func TestAStreamEndsWithItsSecret(t *testing.T) {
	f := newFleet(t)
	s := serve(t, f)
	events := openEvents(t, s, "/v1/events", "", "Authorization", "Bearer "+operatorToken)
	defer events.close()
	f.Apply(fsm.RotateToken{Name: "staff", Hash: [32]byte{1}, Overlap: time.Hour})
	f.Apply(fsm.PutProtected{Prefix: mustPrefix(t, "192.0.2.0/24")})
	if m := events.next(t); m.event != "guard.added" {
		t.Errorf("during the overlap, the stream has %s", m.event)
	}
	f.Apply(fsm.FinishRotation{Name: "staff"})
	f.Apply(fsm.PutProtected{Prefix: mustPrefix(t, "198.51.100.0/24")})
	for events.lines.Scan() {
		if strings.Contains(events.lines.Text(), "198.51.100.0") {
			t.Fatal("the stream outlives its secret")
		}
	}
}

// Whoever rotates a token knows its secret, so "user rm --tokens" must delete the token while that secret is valid.
func TestARotatedTokenCountsAsTheUsers(t *testing.T) {
	f := newFleet(t)
	s := newServer(t, f)
	f.Apply(fsm.PutUser{Name: "ann", Scope: fsm.ScopeAdmin, Password: walkPassword()})
	if _, err := f.Propose(t.Context(), fsm.Command{Actor: "user:ann", Op: fsm.RotateToken{Name: "staff", Hash: [32]byte{1}}}); err != nil {
		t.Fatal(err)
	}
	expect := func(want int) {
		t.Helper()
		if user := decode[wire.User](t, s.do(t, request{path: "/v1/users/ann"}), 200); len(user.Tokens) != want {
			t.Errorf("the user has the tokens %q, want %d", user.Tokens, want)
		}
	}
	expect(1)
	s.do(t, rotation("staff", `{}`))
	expect(1)
	s.do(t, request{method: http.MethodDelete, path: "/v1/tokens/staff/old-secrets"})
	expect(0)
}

func TestRotationRefusals(t *testing.T) {
	s := newServer(t, newFleet(t))
	refused(t, s, rotation("nosuch", `{}`), 404, wire.CodeNotFound)
	for _, body := range []string{`{"overlap":"soon"}`, `{"overlap":"91d"}`, `{"expires_at":"2020-01-01T00:00:00Z"}`,
		`{"expires_at":"2090-01-01T00:00:00Z","never_expires":true}`} {
		refused(t, s, rotation("staff", body), 422, wire.CodeInvalid)
	}
}
