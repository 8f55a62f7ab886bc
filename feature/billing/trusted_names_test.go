package billing

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/internal/state/retention"
)

const ownersByName = "by=name&set_owners=true"

func (b *bed) trust(status int, actor string, trusted bool) {
	b.t.Helper()
	b.want(status, "", http.MethodPut, trustedNamesPath, apitest.Tokens()["root"], fmt.Sprintf(`{"actor":%q,"trusted":%t}`, actor, trusted))
}

func (b *bed) expectHolding(id, owner, addresses string) {
	b.t.Helper()
	b.assign()
	if vm, _ := b.f.View().VM(id); vm.Owner != owner || b.addressesOf(id) != addresses {
		b.t.Fatalf("VM %s has the owner %q and %s, want %q and %s", id, vm.Owner, b.addressesOf(id), owner, addresses)
	}
}

func TestOnlyTrustedNamesSetOwnersAndAddresses(t *testing.T) {
	b := newShop(t)
	b.f.Apply(ourNetwork())
	b.powerOn("a", "v1001")
	b.powerOn("b", "v1002")
	first := func(state string) string { return lineWith("1", "v1001", state, `["198.51.100.7"]`) }
	b.send(http.StatusUnprocessableEntity, "trust-names token:shop", ownersByName, first("active"))
	b.trust(http.StatusNotFound, "token:typo", true)
	b.trust(http.StatusNoContent, "token:shop", true)
	b.send(http.StatusOK, `"trusts_names":true`, ownersByName, first("suspended"))
	b.expectHolding("a", "client-1", "[198.51.100.7/32]")
	b.expect("a", "")

	b.trust(http.StatusNoContent, "token:shop", false) // the module's config stays as it is, and a payment must still count
	b.send(http.StatusOK, "no owners are set", ownersByName, first("active"), lineWith("2", "v1002", "active", ""))
	b.expect("", "the addresses are ignored")
	b.expectHolding("a", "client-1", "[]")
	b.expectHolding("b", "", "[]")
	b.send(http.StatusOK, "", "by=name", lineWith("1", "v1001", "active", "[]"), lineWith("2", "v1002", "active", ""))
	b.expect("", "")
}

func TestTrustInNamesChangesNothingForIDs(t *testing.T) {
	b := newShop(t)
	b.trust(http.StatusNoContent, "token:shop", true) // before its first report
	b.send(http.StatusOK, "", "by=id&set_owners=true", lineWith("1", "a", "active", ""))
	b.expectHolding("a", "client-1", "[]")
}

// A panel may give a deleted VM's name to the next customer's VM, whose order is reported a little later.
func TestAReusedNameGivesNoOwnerAtOnce(t *testing.T) {
	b := newShop(t)
	b.trust(http.StatusNoContent, "token:shop", true)
	b.powerOn("a", "v1001")
	line := lineWith("1", "v1001", "active", "")
	b.send(http.StatusOK, "", ownersByName, line)
	b.remove("a")
	b.later(time.Minute)
	b.powerOn("next", "v1001")
	b.send(http.StatusOK, "", ownersByName, line)
	b.expectHolding("next", "", "[]")
	b.later(retention.ClaimTime)
	b.send(http.StatusOK, "", ownersByName, line)
	b.expectHolding("next", "client-1", "[]")
}
