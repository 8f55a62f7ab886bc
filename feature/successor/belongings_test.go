package successor

import (
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func prefixes(texts ...string) (all []netip.Prefix) {
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}
	return all
}

func (b *bed) object(kind, id string) string {
	if o, known := b.View().Object(kind, id); known {
		return o.Data
	}
	return ""
}

// TestEveryFieldOfAVMFollowsOrNot fails for a new field until somebody has decided whether it is a setting.
func TestEveryFieldOfAVMFollowsOrNot(t *testing.T) {
	observed := []string{"ID", "Name", "Kind", "Fingerprint", "Devices", "Label", "OwnerLabel", "Assignments", "Overruled",
		"NICs", "Node", "Destination", "State", "Migration", "GoneAt", "Epoch", "Revision",
		"Life", "IDReusedAt", "Predecessor", "Sale", "LastOwner", "LastMACs", "ArchivedAt", "OriginalID", "Settings",
		"AppearedAt", "SoldAt", "ServiceMove", "HandedOver", "SoldByPlatform",
		"FormerOwners"} // see TestAReinstalledVMKeepsTheFiltersOfAFormerOwner
	run(t, func(b *bed) {
		b.call("PUT", "/v1/successors", `{"follow":["name"]}`, 200)
		b.see("old", "web", 1, "192.0.2.1")
		b.Apply(fsm.DeclareVM{
			ID: "old", Owner: "alice", Addresses: prefixes("203.0.113.64/29"), DoNotBlockUntil: time.Now().Add(time.Hour), SourceGuard: fsm.SourceOn,
		})
		old, _ := b.View().VM("old")
		b.remove("old")
		b.see("new", "web", 2, "192.0.2.1")
		heir, _ := b.View().VM("new")
		for field, value := range reflect.ValueOf(*old).Fields() {
			inherited := reflect.ValueOf(*heir).FieldByName(field.Name).Interface()
			if !slices.Contains(observed, field.Name) && (value.IsZero() || !reflect.DeepEqual(value.Interface(), inherited)) {
				t.Errorf("%s was %v, and is %v after a reinstallation", field.Name, value, inherited)
			}
		}
	})
}

// TestSettingsOfFeaturesFollow: only those of the reinstalled VM do, although an account has the same id.
func TestSettingsOfFeaturesFollow(t *testing.T) {
	run(t, func(b *bed) {
		b.see("142", "web", 1, "192.0.2.1")
		b.Apply(fsm.PutProtected{VM: "142", Note: "resolver"})
		for _, o := range [][3]string{
			{"ceilings", "vm:142", `{"mail":5}`}, {"ceilings", "account:142", `{"mail":6}`},
			{"policy", "own", `{"later":1,"vm":"142"}`}, {"policy", "142", `{"account":"142"}`}, {"incident", "i1", `{"vm":"142"}`},
		} {
			b.Apply(fsm.PutObject{Kind: o[0], ID: o[1], Data: o[2]})
		}
		b.remove("142")
		b.see("new", "web", 2, "192.0.2.1")
		asked := b.call("GET", "/v1/successors", "", 200).Items
		if len(asked) != 1 || !slices.Equal(asked[0].Settings, []string{"protection", "ceilings", "policy own"}) ||
			b.object("ceilings", "vm:new") != "" {
			t.Fatalf("before anybody has accepted: %+v", asked)
		}
		b.call("POST", "/v1/successors/new/accept", "", 200)
		for _, o := range [][3]string{
			{"ceilings", "vm:new", `{"mail":5}`}, {"ceilings", "vm:142", `{"mail":5}`}, {"ceilings", "account:142", `{"mail":6}`},
			{"policy", "own", `{"later":1,"vm":"new"}`}, {"policy", "142", `{"account":"142"}`}, {"incident", "i1", `{"vm":"142"}`},
		} {
			if got := b.object(o[0], o[1]); got != o[2] {
				t.Errorf("%s %s is %s, want %s", o[0], o[1], got, o[2])
			}
		}
		if note, heir := b.View().ProtectedVMs()["new"], shared.LastReplacement(b.View(), "142"); note != "resolver" || heir != "new" {
			t.Errorf("the successor is %q, and its protection %q", heir, note)
		}
	})
}

// TestNothingIsReplacedOrTakenFromOthers: the new VM keeps what was set for it, and gets no address that another customer has by now.
func TestNothingIsReplacedOrTakenFromOthers(t *testing.T) {
	run(t, func(b *bed) {
		b.see("old", "web", 1, "192.0.2.1")
		b.Apply(fsm.DeclareVM{ID: "old", Owner: "alice", Addresses: prefixes("203.0.113.8/29", "203.0.113.64/29"), SourceGuard: fsm.SourceOn})
		b.Apply(fsm.PutObject{Kind: "ceilings", ID: "vm:old", Data: `{"mail":5}`})
		b.remove("old")
		b.Apply(fsm.DeclareVM{ID: "other", Owner: "bob", Addresses: prefixes("203.0.113.9/32")})
		b.see("new", "web", 2, "192.0.2.1")
		b.Apply(fsm.DeclareVM{ID: "new", Addresses: prefixes("198.51.100.1/32"), SourceGuard: fsm.SourceOff})
		b.Apply(fsm.PutObject{Kind: "ceilings", ID: "vm:new", Data: `{"mail":7}`})
		b.call("POST", "/v1/successors/new/accept", "", 200)
		synctest.Wait()
		heir, _ := b.View().VM("new")
		if !slices.Equal(heir.Declared, prefixes("198.51.100.1/32", "203.0.113.64/29")) || heir.SourceGuard != fsm.SourceOff ||
			b.object("ceilings", "vm:new") != `{"mail":7}` {
			t.Errorf("the new VM is %+v, with the ceilings %s", heir, b.object("ceilings", "vm:new"))
		}
	})
}

func TestAPrivateAddressMakesNoSuccessor(t *testing.T) {
	run(t, func(b *bed) {
		b.call("PUT", "/v1/successors", `{"follow":["address"]}`, 200)
		b.Apply(fsm.Network{Prefix: netip.MustParsePrefix("192.168.0.0/16")}.Put())
		b.see("old", "alice-web", 1, "192.168.0.10")
		b.Apply(fsm.DeclareVM{ID: "old", Owner: "alice"})
		b.remove("old")
		b.see("new", "bob-web", 2, "192.168.0.10")
		if owner := b.owner("new"); owner != "" {
			t.Errorf("another customer's new VM belongs to %s", owner)
		}
	})
}

func TestOnlyTwoKnownOwnersCanDiffer(t *testing.T) {
	view := fsmtest.New(t).View()
	for _, c := range []struct {
		a, b fsm.VM
		want bool
	}{
		{fsm.VM{Owner: "ann"}, fsm.VM{Owner: "bob"}, true},
		{fsm.VM{LastOwner: "ann"}, fsm.VM{Owner: "bob"}, true},
		{fsm.VM{Owner: "ann"}, fsm.VM{Owner: "ann"}, false},
		{fsm.VM{}, fsm.VM{Owner: "bob"}, false},
	} {
		if otherCustomer(view, &c.a, &c.b) != c.want || otherCustomer(view, &c.b, &c.a) != c.want {
			t.Errorf("the owners %q (before: %q) and %q: want %t in both orders", c.a.Owner, c.a.LastOwner, c.b.Owner, c.want)
		}
	}
}

// The archive also keeps objects that are not settings. A policy's name may have gone to another customer meanwhile.
func TestOnlySettingsWithAFreeNameReturnFromTheArchive(t *testing.T) {
	state := fsmtest.New(t)
	state.Apply(fsm.PutObject{Kind: "ceilings", ID: "vm:pve-100", Data: `{"mail":7}`})
	state.Apply(fsm.PutObject{Kind: "policy", ID: "taken", Data: `{"vm":"pve-100"}`})
	archived := &fsm.VM{ID: "pve-100:1", Settings: []fsm.Object{
		{Kind: "ceilings", ID: "vm:pve-100"}, {Kind: "policy", ID: "taken"}, {Kind: "policy", ID: "free"}, {Kind: shared.LinkName, ID: "tunnel"},
	}}
	var got []string
	for _, o := range (&belongings{view: state.View()}).settings(archived) {
		got = append(got, o.Kind+" "+o.ID)
	}
	if want := []string{"ceilings vm:pve-100", "policy free"}; !slices.Equal(got, want) {
		t.Errorf("the settings are %q, want %q", got, want)
	}
}
