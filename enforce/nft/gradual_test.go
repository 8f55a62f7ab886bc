package nft

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/enforce/table"
	"github.com/palisade/palisade/internal/testutil/wait"
)

func TestAGradualSetIsLoadedOverSeveralCalls(t *testing.T) {
	ns := newNetNS(t)
	declare := func(first, count int) table.Table {
		var addresses []string
		for i := first; i < first+count; i++ {
			addresses = append(addresses, fmt.Sprintf("10.0.%d.%d", i>>8, i&255))
		}
		return table.Table{
			Family: table.Inet,
			Sets: []table.Set{
				{Name: "few", Type: "ipv4_addr", Elements: table.ElementsOf("192.0.2.1")},
				{Name: "many", Type: "ipv4_addr", Gradual: true, Elements: table.ElementsOf(addresses...)},
			},
			Chains: []table.Chain{{Name: "input", Hook: "input", Rules: []string{"ip saddr @few drop", "ip saddr @many drop"}}},
		}
	}
	apply := func(k *Table, want table.Table, finished bool) (many table.Elements) {
		t.Helper()
		err := k.Apply(t.Context(), want)
		rest, unfinished := errors.AsType[*table.UnfinishedError](err)
		if finished && err != nil || !finished && (!unfinished || !slices.Equal(rest.Sets, []string{"many"})) {
			t.Fatalf("want finished: %t, but the error is %v", finished, err)
		}
		present, err := k.Elements(t.Context())
		if err != nil || present["few"].Len() != 1 || (present["many"].Len() == want.Sets[1].Elements.Len()) != finished {
			t.Fatalf("want finished: %t, but there are %d and %d elements; error %v", finished, present["few"].Len(), present["many"].Len(), err)
		}
		return present["many"]
	}
	const count = gradualElements * gradualSteps * 3 / 2
	apply(openTable(t, ns, "x"), declare(0, count), false)
	k := openTable(t, ns, "x")
	apply(k, declare(0, count), true) // a new process goes on where the last one stopped
	next := declare(count, 1000)
	midway := apply(k, next, false)
	for address := range next.Sets[1].Elements.All() {
		if _, has := midway.Lookup(address); !has {
			t.Fatalf("old elements were removed before %s was added", address)
		}
	}
	apply(k, next, true)

	ns.Run("nft", "delete element inet palisade_x many { 10.0.118.0 }")
	wait.Until(t, "a check finds the deleted element", func() bool { return k.Check(t.Context()) != nil })
	apply(k, next, true)
}

func TestAVerdictMapIsKeptAsDeclared(t *testing.T) {
	ns := newNetNS(t)
	k := openTable(t, ns, "x")
	apply := func(chain string) {
		t.Helper()
		err := k.Apply(t.Context(), table.Table{
			Family: table.Bridge,
			Sets:   []table.Set{{Name: "to", Type: "ifname", Verdicts: true, Elements: table.ElementsOf(table.Jump("vnet1", chain))}},
			Chains: []table.Chain{{Name: chain, Rules: []string{"drop"}}, {Name: "out", Hook: "postrouting", Rules: []string{"oifname vmap @to"}}},
		})
		if err := errors.Join(err, k.Check(t.Context())); err != nil {
			t.Fatal(err)
		}
		got := ns.Run("nft", "list", "ruleset")
		if !strings.Contains(got, `"vnet1" : jump `+chain) || !strings.Contains(got, "oifname vmap @to") {
			t.Errorf("the kernel has %s", got)
		}
	}
	apply("one")
	apply("two")
	ns.Run("nft", "delete element bridge palisade_x to { vnet1 }; add element bridge palisade_x to { vnet1 : accept }")
	if k.Check(t.Context()) == nil {
		t.Error("another verdict was not found")
	}
	apply("two")
}

func TestALargeTableIsCheckedBesideItsChanges(t *testing.T) {
	ns := newNetNS(t)
	k := openTable(t, ns, "x")
	declare := func(port int) table.Table {
		changing := table.Chain{Name: "changing", Rules: []string{fmt.Sprintf("tcp dport %d drop", port)}}
		large := table.Table{Family: table.Inet, Chains: []table.Chain{changing}}
		for i := range smallTable {
			large.Chains = append(large.Chains, table.Chain{Name: fmt.Sprint("c", i), Rules: []string{"counter drop"}})
		}
		return large
	}
	apply := func(port int) {
		t.Helper()
		if err := k.Apply(t.Context(), declare(port)); err != nil {
			t.Fatal(err)
		}
	}
	check := func() error {
		k.rest = time.Time{}
		return k.Check(t.Context())
	}
	apply(1)
	if transactions := k.writes.Load() / 2; transactions < smallTable/stagedRules {
		t.Errorf("%d rules were written in %d transactions", smallTable, transactions)
	}
	ns.Run("nft", "add table inet other")
	for port := 2; port < 20; port++ {
		if err := check(); err != nil {
			t.Fatalf("our own change was taken for another program's: %v", err)
		}
		apply(port)
	}

	ns.Run("nft", "flush chain inet palisade_x c7")
	wait.Until(t, "a check finds the empty chain", func() bool { return check() != nil })
	apply(1)
	if got := ns.Run("nft", "list chain inet palisade_x c7"); !strings.Contains(got, "drop") {
		t.Errorf("after the repair, the kernel has %s", got)
	}

	k.rest = time.Now().Add(time.Hour)
	ns.Run("nft", "flush ruleset")
	if k.Check(t.Context()) == nil {
		t.Error("a flush was not found during the pause")
	}
}
