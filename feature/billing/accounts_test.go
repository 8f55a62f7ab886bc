package billing

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

// cronOfOther sends a report of a second billing system, whose client 7 has these VMs.
func (b *bed) cronOfOther(vms ...string) {
	b.t.Helper()
	if _, exists := b.f.View().Token("other"); !exists {
		b.f.Apply(fsm.CreateToken{Name: "other", Scope: fsm.ScopeBilling, Hash: sha256.Sum256([]byte("other-token"))})
	}
	var body strings.Builder
	for _, vm := range vms {
		fmt.Fprintf(&body, `{"id":%q,"client":"7","vm":%[1]q,"state":"active"}`+"\n", vm)
	}
	b.later(time.Second)
	query := "?by=id&complete=true&set_owners=true&queried_at=" + b.now.UTC().Format(time.RFC3339Nano)
	b.want(http.StatusOK, "", http.MethodPost, servicesPath+query, "other-token", body.String())
}

func (b *bed) wantConflict(want string) {
	b.t.Helper()
	if got := findAccountConflicts(b.f.View()); !strings.Contains(got, want) || want == "" && got != "" {
		b.t.Fatalf("the problem is %q, want %q", got, want)
	}
}

func TestTwoSystemsShareAClientOnlyIfAnAdminSaysSo(t *testing.T) {
	b := newShop(t)
	b.cronWithOwners("7")
	for _, actor := range []string{"token:other", "token:shop"} {
		b.cronOfOther("b")
		b.wantOwners("7 - -", "account_prefix")
		b.wantConflict("get no owner")
		body := fmt.Sprintf(`{"actor":%q,"shared":true}`, actor)
		b.want(http.StatusForbidden, "", http.MethodPut, sharedClientsPath, "other-token", body)
		b.want(http.StatusNoContent, "", http.MethodPut, sharedClientsPath, apitest.Tokens()["root"], body)
	}
	b.cronOfOther("b")
	b.wantOwners("7 7 -", "")
	b.wantConflict("")
}

func TestABlockOnAVMThatAnotherSystemCallsPaidIsAProblem(t *testing.T) {
	const suspended = `{"id":"1","vm":"a","state":"suspended"}`
	for name, c := range map[string]struct {
		then func(*bed)
		want string
	}{
		"another system has an active service": {func(b *bed) { b.cronOfOther("a") }, "although it is paid in token:other"},
		"that system has suspended it too": {func(b *bed) {
			b.cronOfOther("a")
			b.later(time.Second)
			b.want(http.StatusOK, "", http.MethodPost, servicesPath+"?by=id&queried_at="+b.now.UTC().Format(time.RFC3339Nano), "other-token",
				`{"id":"a","client":"7","vm":"a","state":"suspended"}`)
		}, ""},
		"that system's token is deleted": {func(b *bed) {
			b.cronOfOther("a")
			b.f.Apply(fsm.DeleteToken{Name: "other"})
		}, ""},
		"the same system has one, and lifts its block": {func(b *bed) {
			b.f.Apply(fsm.DeclareVM{ID: "a", Owner: "7"})
			b.cron(suspended, `{"id":"2","vm":"a","state":"active"}`)
		}, ""},
	} {
		b := newShop(t)
		b.cron(suspended)
		c.then(b)
		if got := findUnbound(b.f.View(), b.now.Add(bindTime+time.Minute)); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: the problem is %q, want %q", name, got, c.want)
		}
	}
}

func TestAMergedAccountIsReportedAndStays(t *testing.T) {
	b := newShop(t)
	b.cronWithOwners("7")
	b.f.Apply(fsm.DeclareVM{ID: "b", Owner: "7"})
	b.cronOfOther("b")
	b.cronOfOther("b", "c")
	b.wantOwners("7 7 7", "")
	b.wantConflict("share one account")
}

func TestANewTokenOfTheSameSystemKeepsItsClients(t *testing.T) {
	b := newShop(t)
	b.cronWithOwners("7")
	b.cronOfOther("a")
	b.cronOfOther("a", "b")
	b.wantOwners("7 7 -", "")
	b.wantConflict("")
}

func TestAnotherSystemsClientDoesNotInheritAReusedID(t *testing.T) {
	b := newShop(t)
	b.cronWithOwners("7")
	b.create("a")
	for range 2 {
		b.cronOfOther("a")
		b.wantOwners("- - -", "account_prefix")
	}
	b.f.Apply(fsm.ReplaceVM{ID: "a"})
	b.cronOfOther("a")
	b.wantOwners("- 7 - -", "account_prefix") // the second is the earlier VM, in the archive
}
