package nft

import (
	"testing"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/enforce/nft/internal/nftrule"
	"github.com/palisade/palisade/enforce/nft/internal/nftset"
	"github.com/palisade/palisade/enforce/nft/internal/ruleset"
)

// TestDeclaredTables: whatever the kernel had before, one transaction gives it the declared tables. A second comparison finds nothing to
// write.
func TestDeclaredTables(t *testing.T) {
	n := newNetNS(t)
	d := &driver{connection: connection{opts: open(t, n).opts}, families: ruleset.ListTables()}
	t.Cleanup(func() { _ = d.hangUp() })
	read := func() (have ruleset.Ruleset) {
		t.Helper()
		if _, err := d.read(t.Context(), ruleset.NoSet, func(r ruleset.Ruleset) bool { have = r; return false }); err != nil {
			t.Fatal(err)
		}
		return have
	}
	want := ruleset.New(d.families)
	set := nftset.Base{Kind: nftset.IPv4, Bits: 32}
	want[ruleset.Inet].Sets["addresses"] = set.Spec(0, 100)
	want[ruleset.Inet].Chains["called"] = &ruleset.Chain{Rules: ruleset.MarshalRules(ruleset.Inet, [][]expr.Any{{
		nftrule.Load(expr.PayloadBaseNetworkHeader, 12, 4), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "addresses"},
		&expr.Verdict{Kind: expr.VerdictDrop},
	}})}
	want[ruleset.Inet].Chains["prerouting"] = &ruleset.Chain{
		Type: "filter", Priority: -5, Policy: ruleset.PolicyAccept,
		Rules: ruleset.MarshalRules(ruleset.Inet, [][]expr.Any{nftrule.Verdict(expr.VerdictJump, "called")}),
	}
	for _, change := range []string{
		"add table ip other",
		"delete table inet palisade",
		"add table inet palisade { flags dormant; }",
		"flush chain inet palisade called",
		"add rule inet palisade called accept",
		"flush chain inet palisade prerouting\ndelete chain inet palisade prerouting\nadd chain inet palisade prerouting { type filter hook input priority 7; }",
		"add set inet palisade more { type ipv4_addr; }",
		"add chain inet palisade more",
		"flush ruleset",
	} {
		n.RunInput(change, "nft", "-f", "-")
		w := d.writer()
		have := read()
		w.Replace(w.Create(have, want), want)
		if err := d.commit(t.Context(), &w.Batch); err != nil {
			t.Fatalf("%s: %v", change, err)
		}
		have = read()
		if problems := want.Problems(have); len(problems) > 0 {
			t.Errorf("%s: after the transaction, the tables still differ from the declared ones: %q", change, problems)
		}
		w = d.writer()
		w.Replace(w.Create(have, want), want)
		if w.Len() > 0 {
			t.Errorf("%s: a second comparison finds more to write: %q", change, w.What)
		}
	}
}

// TestInvalidRule: a rule that can't be encoded must not be silently left out of its chain.
func TestInvalidRule(t *testing.T) {
	k := open(t, newNetNS(t))
	w := k.writer()
	w.AddTable(ruleset.Inet)
	w.AddChain(ruleset.Inet, "empty", &ruleset.Chain{})
	w.AddRules(ruleset.Inet, "empty", [][]byte{nil})
	if err := k.commit(t.Context(), &w.Batch); err == nil {
		t.Error("the chain was committed without its rule")
	}
	if exists, err := k.exists(t.Context(), ruleset.ListTables()); exists || err != nil {
		t.Errorf("there is a table: %t, %v", exists, err)
	}
}
