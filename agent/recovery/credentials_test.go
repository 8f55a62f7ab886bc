package recovery

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

var hostKeys = objects.Declare(objects.Spec[struct{}]{Name: "test-host-key", Credential: objects.RevokeByEmptying})

// byRoot marks an op that root on a node has sent.
type byRoot struct{ fsm.Op }

func (l *log) doAs(op fsm.Op) {
	l.t.Helper()
	actor := "user:eve"
	if marked, is := op.(byRoot); is {
		actor, op = "unix:0", marked.Op
	}
	l.index++
	data, err := fsmtest.Marshal(fsm.Command{Time: l.view().Time().Add(time.Second), Actor: actor, Op: op})
	if err != nil {
		l.t.Fatal(err)
	}
	if res, err := l.store.ApplyBatch([]fsm.Entry{{Index: l.index, Data: data}}); err != nil || res[0].Err != nil {
		l.t.Fatalf("%+v: %v, %+v", op, err, res)
	}
}

func credentialStates(t *testing.T, both, later []fsm.Op) (now, backup *log) {
	now, backup = states(t, nil, nil)
	for _, op := range both {
		now.doAs(op)
		backup.doAs(op)
	}
	for _, op := range later {
		now.doAs(op)
	}
	return now, backup
}

func restoreCredentials(from *fsm.View, backup *log) {
	backup.t.Helper()
	changes := Credentials(from, backup.view(), backup.view().Time())
	backup.doAs(beginEpoch())
	for _, op := range changes.Ops {
		backup.doAs(op)
	}
}

func password(n byte) string {
	return "$argon2id$v=19$m=19456,t=2,p=1$c2FsdHNhbHRzYWx0c2FsdA$" + strings.Repeat("h", 42) + string('0'+n)
}

// whoIsAdmitted describes the credentials of a state. Secrets and passwords are numbers, and "?" marks what is unconfirmed.
func whoIsAdmitted(v *fsm.View) string {
	var all []string
	add := func(c shared.Credential, details string) {
		if c.IsUnconfirmed(v) {
			details += "?"
		}
		all = append(all, c.Name+"="+details)
	}
	for t := range v.Tokens("") {
		secrets := fmt.Append(nil, t.Hash[0])
		for _, s := range t.OldSecrets {
			secrets = fmt.Append(secrets, "+", s.Hash[0])
		}
		add(shared.TokenCredential(t), string(secrets))
	}
	for u := range v.Users("") {
		details := string(u.Scope) + "/" + u.Password[len(u.Password)-1:]
		if !u.Codes.Since.IsZero() {
			details += fmt.Sprintf("/%s%d", u.Codes.Sealed, len(u.Codes.Recovery))
		}
		add(shared.UserCredential(u), details)
	}
	for s := range v.Sessions("") {
		all = append(all, s.ID)
	}
	return strings.Join(all, " ")
}

func TestARestoreRevivesNoCredential(t *testing.T) {
	type ops = []fsm.Op
	token := func(name string, role fsm.Scope, secret byte) fsm.Op {
		return fsm.CreateToken{Name: name, Scope: role, Hash: [32]byte{secret}}
	}
	rotate := func(secret byte, overlap time.Duration) fsm.Op {
		return fsm.RotateToken{Name: "ci", Hash: [32]byte{secret}, Overlap: overlap}
	}
	codes := func(secret string) fsm.Op {
		return fsm.PutCodes{User: "ann", Sealed: []byte(secret), Step: 1, Recovery: [][32]byte{{1}, {2}}}
	}
	const annsRevision = 4
	tomorrow := time.Unix(86_400, 0)
	login := fsm.CreateSession{ID: "s1", Hash: [32]byte{1}, User: "ann", UserRevision: annsRevision, ExpiresAt: tomorrow, Idle: time.Hour}
	rescue := login
	rescue.UserRevision, rescue.Recovery = annsRevision+1, [32]byte{1}
	ci, deleteCI := token("ci", fsm.ScopeAdmin, 1), fsm.DeleteToken{Name: "ci"}
	ann := fsm.PutUser{Name: "ann", Scope: fsm.ScopeOperator, Password: password(1)}
	for name, c := range map[string]struct {
		both, later ops
		want        string
	}{
		"nothing has changed":    {both: ops{ann, ci, login}, want: "ci=1 ann=operator/1 s1"},
		"deleted token":          {both: ops{ci}, later: ops{deleteCI}},
		"its name is used again": {both: ops{ci}, later: ops{deleteCI, token("ci", fsm.ScopeAdmin, 2)}},
		"new credentials":        {later: ops{ann, ci, login}},
		"another epoch":          {both: ops{ci}, later: ops{beginEpoch(), deleteCI}, want: "ci=1?"},
		"root's rotation":        {both: ops{ci}, later: ops{byRoot{rotate(2, 0)}}, want: "ci=2"},
		"another's rotation":     {both: ops{ci}, later: ops{rotate(2, 0)}, want: "ci=2?"},
		"overlap":                {both: ops{ci}, later: ops{byRoot{rotate(2, time.Hour)}}, want: "ci=2+1"},
		"finished rotation":      {both: ops{ci, rotate(2, time.Hour)}, later: ops{fsm.FinishRotation{Name: "ci"}}, want: "ci=2"},
		"finished and rotated": {both: ops{ci, rotate(2, time.Hour)},
			later: ops{fsm.FinishRotation{Name: "ci"}, byRoot{rotate(3, time.Hour)}}, want: "ci=3+2"},
		"the new secret expires": {both: ops{ci},
			later: ops{fsm.RotateToken{Name: "ci", Hash: [32]byte{2}, SetExpiry: true, ExpiresAt: time.Unix(30, 0)}}},
		"deleted user":  {both: ops{ann, login}, later: ops{fsm.DeleteUser{Name: "ann"}}},
		"ended session": {both: ops{ann, login}, later: ops{fsm.EndSessions{ID: "s1"}}, want: "ann=operator/1"},
		"demotion":      {both: ops{ann, login}, later: ops{fsm.PutUser{Name: "ann", Scope: fsm.ScopeViewer}}, want: "ann=viewer/1"},
		"promotion":     {both: ops{ann}, later: ops{fsm.PutUser{Name: "ann", Scope: fsm.ScopeAdmin}}, want: "ann=operator/1"},
		"new password":  {both: ops{ann, login}, later: ops{fsm.PutUser{Name: "ann", Password: password(2)}}, want: "ann=operator/2?"},
		"new codes":     {both: ops{ann, login, codes("a")}, later: ops{codes("b")}, want: "ann=operator/1/b2?"},
		"lost codes":    {both: ops{ann, codes("a")}, later: ops{fsm.PutCodes{User: "ann"}}, want: "ann=operator/1?"},
		"recovery code": {both: ops{ann, codes("a")}, later: ops{rescue}, want: "ann=operator/1/a1"},
	} {
		t.Run(name, func(t *testing.T) {
			now, backup := credentialStates(t, c.both, c.later)
			restoreCredentials(now.view(), backup)
			if got := whoIsAdmitted(backup.view()); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}

	t.Run("no newer state", func(t *testing.T) {
		all := ops{ann, ci, login, token("billing", fsm.ScopeBilling, 2),
			fsm.PutUser{Name: "bo@x", Scope: fsm.ScopeAdmin, Password: password(2)}}
		older, _ := credentialStates(t, all[:2], nil)
		const want = "billing=2 ci=1? ann=operator/1? bo@x=admin/2?"
		for _, from := range []*fsm.View{nil, older.view()} {
			again, backup := credentialStates(t, all, nil)
			restoreCredentials(from, backup)
			restoreCredentials(backup.view(), again) // the first restore has left a newer state, which proves nothing
			if got := []string{whoIsAdmitted(backup.view()), whoIsAdmitted(again.view())}; !slices.Equal(got, []string{want, want}) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}

func TestWithoutANewerStateStaffWaitAndBillingIsNamed(t *testing.T) {
	var all []fsm.Op
	for i, role := range fsm.Scopes() {
		all = append(all, fsm.CreateToken{Name: string(role), Scope: role, Hash: [32]byte{1, byte(i)}})
	}
	_, backup := credentialStates(t, all, nil)
	for i, job := range []struct{ token, reason, replacedBy string }{
		{"cron", fsm.ReasonUnpaid, ""}, {"replaced", fsm.ReasonUnpaid, "token:cron"}, {"spam", "abuse", ""},
	} {
		backup.doAs(fsm.CreateToken{Name: job.token, Scope: fsm.ScopeOperator, Hash: [32]byte{2, byte(i)}})
		run := syncstate.ReadRun(backup.view(), "token:"+job.token, job.reason)
		run.ReplacedBy = job.replacedBy
		backup.doAs(run.Claim())
	}
	var got []string
	for _, u := range Credentials(nil, backup.view(), backup.view().Time()).Unconfirmed {
		got = append(got, fmt.Sprint(u.Name, "=", u.Billing))
	}
	if want := "admin=false cron=true operator=false replaced=false spam=false support=false"; strings.Join(got, " ") != want {
		t.Errorf("these wait, with whether they report for billing: %q, want %q", got, want)
	}
}

func TestRevokedObjectsStayRevoked(t *testing.T) {
	const customer = `{"id":"ab","account":"acme"}`
	both := []fsm.Op{put("customer-token", "gone", customer), put("customer-token", "kept", customer),
		put(hostKeys.Name(), "gone", `{"host":"h1"}`), put(hostKeys.Name(), "kept", `{"host":"h2"}`)}
	now, backup := credentialStates(t, both, []fsm.Op{deletion("customer-token", "gone"), hostKeys.Delete("gone", 0),
		put("customer-token", "new", customer), put("customer-revoked", "acme", `{"account":"acme","until":"2030-01-01T00:00:00Z"}`)})
	_, again := credentialStates(t, both, nil)
	restoreCredentials(now.view(), backup)
	restoreCredentials(backup.view(), again)
	for _, v := range []*fsm.View{backup.view(), again.view()} {
		var got []string
		for _, kind := range []string{"customer-token", hostKeys.Name(), "customer-revoked"} {
			for o := range v.Objects(kind) {
				if o.Data != emptyObject {
					got = append(got, o.ID)
				}
			}
		}
		if !slices.Equal(got, []string{"kept", "kept", "acme"}) || hostKeys.Count(v) != 2 {
			t.Errorf("the restored state has %q, and %d keys of hosts", got, hostKeys.Count(v))
		}
	}
}
