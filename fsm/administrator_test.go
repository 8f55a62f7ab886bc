package fsm

import (
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestAProgramMayProtectAnAdministrator: a program must leave a block to people if it would cut off an administrator. Gates, rate limits
// and closed ports cut nobody off, so a program may make them.
func TestAProgramMayProtectAnAdministrator(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.ok(t, DeclareVM{ID: "vpn", Addresses: []netip.Prefix{prefix("198.51.100.7/32")}})
	log.ok(t, CreateToken{Name: "billing", Scope: ScopeAdmin, Hash: [32]byte{1}})
	log.from = "198.51.100.7"
	log.ok(t, TouchToken{"billing"})
	for kind, left := range map[Kind]bool{Drop: true, Reject: true, Redirect: true, Gate: false, Limit: false, Ports: false} {
		if why := s.View().LeftToPeople(AddBlock{Target: Target{VM: "vpn"}, Terms: Terms{Kind: kind}}); (why != "") != left {
			t.Errorf("%s: %q", kind, why)
		}
	}
}

// TestAProgramLeavesAccountsWithAProtectedAddressToPeople: a block on an account also affects the VM whose address is protected.
func TestAProgramLeavesAccountsWithAProtectedAddressToPeople(t *testing.T) {
	s := NewStore()
	log := newLog(s)
	log.ok(t, DeclareVM{ID: "shop", Owner: "acct-1", Addresses: []netip.Prefix{prefix("192.0.2.7/32"), prefix("2001:db8::7/128")}})
	log.ok(t, DeclareVM{ID: "test", Owner: "acct-2", Addresses: []netip.Prefix{prefix("192.0.2.8/32")}})
	log.ok(t, PutProtected{Prefix: prefix("2001:db8::7/128"), Note: "hospital"})
	for _, target := range []Target{{VM: "shop"}, {Account: "acct-1"}, {VM: "test"}, {Account: "acct-2"}} {
		why := s.View().LeftToPeople(AddBlock{Target: target, Terms: Terms{Kind: Limit}})
		if left := target.VM == "shop" || target.Account == "acct-1"; strings.Contains(why, "hospital") != left {
			t.Errorf("%s: %q", target, why)
		}
	}
}

func TestWhichCallsMakeAnAdministratorsAddress(t *testing.T) {
	for name, c := range map[string]struct {
		from  []string // each is the last use of one token
		later time.Duration
		want  int
	}{
		"a call over the network":     {[]string{"198.51.100.7"}, administratorTime - time.Hour, 1},
		"two tokens at one address":   {[]string{"198.51.100.7", "::ffff:198.51.100.7"}, 0, 1},
		"a call without an address":   {[]string{""}, 0, 0},
		"a call over loopback":        {[]string{"127.0.0.1"}, 0, 0},
		"a call more than a week ago": {[]string{"198.51.100.7"}, administratorTime, 0},
	} {
		s := NewStore()
		log := newLog(s)
		for i, from := range c.from {
			token := "token" + strconv.Itoa(i)
			log.from = from
			log.ok(t, CreateToken{Name: token, Scope: ScopeAdmin, Hash: [32]byte{1, byte(i)}})
			log.ok(t, TouchToken{token})
		}
		log.time = log.time.Add(c.later)
		log.ok(t, DeclareVM{ID: "web"}) // advances the state time
		if got := s.View().Administrators(); len(got) != c.want {
			t.Errorf("%s: %v, want %d addresses", name, got, c.want)
		}
	}
}

func TestARememberedAddressCountsForAWeekWhileItsTokenExists(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		later time.Duration
		then  Op
		want  int
	}{
		"after a week":         {7 * day, DeclareVM{ID: "web"}, 1},
		"after eight days":     {8 * day, DeclareVM{ID: "web"}, 0},
		"the token is deleted": {0, DeleteToken{Name: "billing"}, 0},
	} {
		s := NewStore()
		log := newLog(s)
		log.ok(t, CreateToken{Name: "billing", Scope: ScopeAdmin, Hash: [32]byte{1}})
		remember, _ := s.View().RememberAdministrator(Administrator{Address: addr("198.51.100.7"), Actor: "token:billing"}, log.time)
		log.ok(t, remember)
		log.time = log.time.Add(c.later)
		log.ok(t, c.then)
		if got := s.View().Administrators(); len(got) != c.want {
			t.Errorf("%s: %v, want %d addresses", name, got, c.want)
		}
	}
}
