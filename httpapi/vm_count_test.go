package httpapi

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/internal/blocks"
	"github.com/palisade/palisade/httpapi/wire"
)

func textOfAnswer(t *testing.T, res *http.Response) string {
	t.Helper()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func TestTheLimitOfVMsCountsAWholeRequest(t *testing.T) {
	const bulk, sync = "/v1/blocks/bulk", "/v1/sync/abuse"
	lines := func(more string, targets ...string) string {
		var body strings.Builder
		for _, target := range targets {
			body.WriteString(`{"target":{` + target + `}` + more + "}\n")
		}
		return body.String()
	}
	three := []string{`"vm":"name1"`, `"prefix":"203.0.113.2"`, `"account":"owner3"`}
	const lift, ports = `{"lift":{"id":"b1"}}` + "\n", `,"kind":"ports","ports":["tcp/25"]`
	for name, c := range map[string]struct {
		path, token, body string
		open              int // blocks afterwards; before, vm4 has b1
		says              string
	}{
		"three sorts of targets":    {bulk, operatorToken, lines("", three...), 1, "newly affect 3 VMs, and the limit is 2"},
		"with a verb":               {bulk, operatorToken, lines("", three[:2]...) + `{"add":{"target":{"vm":"vm3"}}}`, 1, "ask an admin"},
		"ports":                     {bulk, operatorToken, lines(ports, three...), 1, "3 VMs"},
		"a stranger is refused too": {bulk, operatorToken, lines("", `"prefix":"198.51.100.1"`) + lines("", three...), 1, "aborted"},
		"lifts apply":               {bulk, operatorToken, lines("", three...) + lift, 0, "3 VMs"},
		"atomic":                    {bulk + "?atomic=true", operatorToken, lines("", three...) + lift, 1, "3 VMs"},
		"dry run":                   {bulk + "?dry_run=true", operatorToken, lines("", three...), 1, "3 VMs"},
		"at the limit":              {bulk, operatorToken, lines("", three[0], three[1], `"vm":"vm1"`, `"vm":"vm4"`), 5, ""},
		"operator's confirmation":   {bulk, operatorToken, lines(`,"confirm_within":"10m"`, three...), 1, "3 VMs"},
		"operator's force":          {bulk + "?force=true", operatorToken, lines("", three...), 1, "forbidden"},
		"admin":                     {bulk, "", lines("", three...), 1, "give force"},
		"admin's force":             {bulk + "?force=true", "", lines("", three...), 4, ""},
		"admin's force in lines":    {bulk, "", lines(`,"force":true`, three...), 4, ""},
		"admin's confirmation":      {bulk, "", lines(`,"confirm_within":"10m"`, three...), 4, ""},
		"sync":                      {sync, operatorToken, "vm1\nvm2\nvm3", 1, "3 VMs"},
		"sync at the limit":         {sync, operatorToken, "vm1\nvm2\nvm4", 4, ""},
		"sync, operator's force":    {sync + "?force=true", operatorToken, "vm1\nvm2\nvm3", 1, "forbidden"},
		"sync, admin's force":       {sync + "?force=true", "", "vm1\nvm2\nvm3", 4, ""},
		"sync for unpaid":           {"/v1/sync/unpaid", operatorToken, "vm1\nvm2\nvm3", 4, ""},
		"sync for unpaid, force":    {"/v1/sync/unpaid?force=true", "", "vm1", 1, "hourly limit"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t)
			for i := 1; i <= 4; i++ {
				f.RunVM(fmt.Sprint("vm", i), fmt.Sprint("name", i), "n1", fmt.Sprint("203.0.113.", i))
				f.Apply(fsm.DeclareVM{ID: fmt.Sprint("vm", i), Owner: fmt.Sprint("owner", i)})
			}
			f.Apply(fsm.PutSettings{Settings: fsm.Settings{MaxVMs: 2, MaxAddresses: 1000}})
			f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm4"}})
			q := request{method: "PUT", path: c.path, body: c.body, token: c.token}
			if strings.HasPrefix(c.path, bulk) {
				q.method = "POST"
			}
			answer := textOfAnswer(t, newServer(t, f).do(t, q))
			open := 0
			for b := range f.View().Blocks("") {
				if !b.State.Over() {
					open++
				}
			}
			if open != c.open || !strings.Contains(answer, c.says) {
				t.Errorf("%d blocks, want %d and %q: %s", open, c.open, c.says, answer)
			}
		})
	}
}

func TestASyncBeyondTheLimitOfVMsStillLifts(t *testing.T) {
	f := newFleet(t)
	for i := 1; i <= 5; i++ {
		f.RunVM(fmt.Sprint("vm", i), fmt.Sprint("name", i), "n1", fmt.Sprint("203.0.113.", i))
	}
	f.Apply(fsm.PutSettings{Settings: fsm.Settings{MaxVMs: 2, MaxAddresses: 1000}})
	s := newServer(t, f)
	sync := func(body string) wire.SyncResult {
		return decode[wire.SyncResult](t, s.do(t, request{method: "PUT", path: "/v1/sync/abuse", body: body, token: operatorToken}), 200)
	}
	sync("vm1\nvm2")
	if r := sync("vm2\nvm3\nvm4\nvm5"); r.Blocked != 0 || r.Refused != 3 || r.Kept != 1 || r.Lifted != 1 {
		t.Errorf("%+v", r)
	}
}

func TestTheFiltersOfABulkRequestDoNotShutEachOtherOut(t *testing.T) {
	const (
		allow   = `{"target":{"to_vm":"vm1"},"except_from":{"prefixes":["198.51.100.7"]},"ports":["tcp/22"],"kind":"ports"}` + "\n"
		keepOut = `{"target":{"to_vm":"vm1"},"from":{"prefixes":["198.51.100.0/24"]}}` + "\n"
	)
	f := newFleet(t)
	f.RunVM("vm1", "vm1", "n1", "203.0.113.1")
	s := newServer(t, f)
	send := func(body string) string {
		return textOfAnswer(t, s.do(t, request{method: "POST", path: "/v1/blocks/bulk", body: body}))
	}
	if answer := send(allow + keepOut); !strings.Contains(answer, "would shut out 198.51.100.7") {
		t.Fatal(answer)
	}
	if answer := send(`{"lift":{"id":"b1"}}` + "\n" + keepOut); strings.Contains(answer, "problem") {
		t.Fatal(answer)
	}
}

func TestARetryCountsTheVMsAsItsFirstAttemptDid(t *testing.T) {
	for _, lift := range []string{
		`{"lift":{"id":"b%d"}}`,
		`{"lift":{"target":{"vm":"vm%d"},"reason":"abuse"}}`,
		`{"lift":{"target":{"vm":"vm%d"},"reason":"abuse","note":"replaced"}}`,
	} {
		f := newFleet(t)
		var lifts, adds string
		for i := 1; i <= 3; i++ {
			f.RunVM(fmt.Sprint("vm", i), fmt.Sprint("name", i), "n1", fmt.Sprint("203.0.113.", i))
			f.Apply(fsm.AddBlock{Target: fsm.Target{VM: fmt.Sprint("vm", i)}, Reason: fsm.ReasonAbuse})
			lifts, adds = lifts+fmt.Sprintf(lift+"\n", i), adds+fmt.Sprintf(`{"target":{"vm":"vm%d"}}`+"\n", i)
		}
		f.Apply(fsm.PutSettings{Settings: fsm.Settings{MaxVMs: 2, MaxAddresses: 1000}})
		s, body := newServer(t, f), lifts+prefixes(blocks.ChunkOps)+adds
		f.Set(func() {
			f.FailWith = func(c fsm.Command) error { return map[string]error{"k#1": fsm.ErrUnavailable}[c.Key] }
		})
		got, _ := bulk(t, s, "", body, 200, "Idempotency-Key", "k")
		if last := codes(got[len(got)-1:]); last != "no_quorum" {
			t.Fatalf("%s: at first %s", lift, last)
		}
		f.Set(func() { f.FailWith = nil })
		if got, _ = bulk(t, s, "", body, 200, "Idempotency-Key", "k"); codes(got[len(got)-1:]) != "201" {
			t.Errorf("%s: then %+v", lift, got[len(got)-1].Problem)
		}
	}
}

func TestARefusalAsksForANewKeyIfItsLiftsApply(t *testing.T) {
	f := newFleet(t)
	const adds = `{"target":{"vm":"vm1"}}` + "\n" + `{"target":{"vm":"vm2"}}` + "\n" + `{"target":{"vm":"vm3"}}` + "\n"
	for i := 1; i <= 3; i++ {
		f.RunVM(fmt.Sprint("vm", i), fmt.Sprint("name", i), "n1", fmt.Sprint("203.0.113.", i))
	}
	f.Apply(fsm.PutSettings{Settings: fsm.Settings{MaxVMs: 2, MaxAddresses: 1000}})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm1"}, StartsAt: time.Now().Add(time.Hour)}) // covers nothing, so a retry is refused too
	s := newServer(t, f)
	const lift = `{"lift":{"id":"b1"}}` + "\n"
	for _, c := range []struct {
		query, body string
		asks        bool
	}{{"", adds, false}, {"?atomic=true", adds + lift, false}, {"", adds + lift, true}, {"", adds + lift, true}} {
		q := request{method: "POST", path: "/v1/blocks/bulk" + c.query, body: c.body, header: map[string]string{"Idempotency-Key": "k"}}
		answer := textOfAnswer(t, s.do(t, q))
		if !strings.Contains(answer, "give force") || strings.Contains(answer, "new Idempotency-Key") != c.asks {
			t.Errorf("%+v: %s", c, answer)
		}
	}
}
