package owners

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/tenancy"
)

const contested = "203.0.113.7"

func contestedTarget() fsm.Target {
	return fsm.Target{Prefix: netip.MustParsePrefix(contested + "/32")}
}

// play applies steps such as "run a", "sell a ann" and "remove a". A VM that runs has the contested address until it is renumbered.
func (b *bed) play(steps string) {
	b.t.Helper()
	for step := range strings.SplitSeq(steps, ",") {
		b.Later(2 * time.Hour)
		switch words := strings.Fields(step); words[0] {
		case "run":
			b.RunVM(words[1], words[1], "n1", contested)
		case "reuse": // with the owner that the platform reports, if any
			old, _ := b.View().VM(words[1])
			nic := fsm.NIC{MAC: apitest.MAC("another"), Addresses: []netip.Addr{netip.MustParseAddr(contested)}}
			b.Apply(fsm.ObserveVM{
				ID: words[1], Node: "n1", Phase: fsm.PhaseRunning, Epoch: 2, NICs: []fsm.NIC{nic},
				Reuse: &fsm.Reuse{Owner: strings.Join(words[2:], ""), Revision: old.Revision},
			})
		case "decline":
			b.Apply(fsm.ReplaceVM{ID: words[1]})
		case "renumber":
			b.RunVM(words[1], words[1], "n1", "203.0.113.99")
		case "sell":
			b.ApplyAsStaff(fsm.DeclareVM{ID: words[1], Owner: words[2]})
		case "tag": // the platform names an owner
			b.sell(words[1], words[2])
		case "remove":
			b.Apply(fsm.ObserveVM{ID: words[1], Node: "n1", Phase: fsm.PhaseRemoved, Epoch: 1})
		default:
			b.t.Fatalf("unknown step %q", step)
		}
	}
}

func (b *bed) inherited() string {
	b.t.Helper()
	if err := b.lead(b.recorder("n1")); err != nil {
		b.t.Fatal(err)
	}
	return strings.Join(findInherited(b.View(), new(tenancy.Reader).Read(b.View()), &addressBlocks{}), "; ")
}

func TestBlocksOnAnAddressThatChangesHands(t *testing.T) {
	const owned, ownerless = "run a, sell a ann", "run a"
	type verdict int
	const (
		sameCustomer verdict = iota
		otherCustomer
		unknownCustomer
	)
	for name, c := range map[string]struct {
		before, after string
		want          verdict
	}{
		"a sale":                       {owned, "sell a bob", otherCustomer},
		"the next customer":            {owned, "remove a, run b, sell b bob", otherCustomer},
		"the next customer is early":   {owned, "run b, sell b bob, remove a", otherCustomer},
		"a corrected wrong owner":      {owned, "tag a bob, tag a ann", sameCustomer},
		"a deletion":                   {owned, "remove a", sameCustomer},
		"a reinstall":                  {owned, "remove a, run b, sell b ann", sameCustomer},
		"a VM without an owner yet":    {owned, "remove a, run b", unknownCustomer},
		"a first owner":                {ownerless, "sell a ann", sameCustomer},
		"a sale after the first owner": {ownerless, "sell a ann, sell a bob", otherCustomer},
		"a move between running VMs":   {ownerless, "renumber a, run b", otherCustomer},
		"perhaps a reinstall":          {ownerless, "remove a, run b, sell b bob", unknownCustomer},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBed(t)
				b.play(c.before)
				nextYear := time.Now().AddDate(1, 0, 0)
				var added []*fsm.Block
				for _, op := range []fsm.AddBlock{{}, {StartsAt: nextYear}, {WhileHeld: true}, {WhileHeld: true, StartsAt: nextYear}} {
					op.Target = contestedTarget()
					added = append(added, b.Apply(op).Block)
				}
				network := b.Apply(fsm.AddBlock{Target: fsm.Target{Prefix: netip.MustParsePrefix("203.0.113.0/28")}}).Block
				b.play(c.after)
				handover := b.View().Index()
				problem := b.inherited()
				for _, old := range added {
					now, _ := b.View().Block(old.ID)
					ends := old.Holder != nil && c.want == otherCustomer
					if now.State.Over() != ends || ends && (now.Index != handover || now.LiftedBy != fsm.ByReassignment) {
						t.Errorf("after the change at index %d: %+v", handover, now)
					}
					if want := !ends && c.want != sameCustomer; strings.Contains(problem, "block "+old.ID) != want {
						t.Errorf("%s must be reported: %t; the problem is %q", old.ID, want, problem)
					}
				}
				if strings.Contains(problem, "block "+network.ID) {
					t.Errorf("a block on a whole network is reported: %s", problem)
				}
			})
		})
	}
}

func TestAKeptBlockRaisesNoSecondQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t)
		b.play("run a, sell a ann")
		id := b.Apply(fsm.AddBlock{Target: contestedTarget(), WhileHeld: true}).Block.ID
		b.play("tag a bob")
		if block, _ := b.View().Block(id); block.State.Over() || b.inherited() != "" {
			t.Errorf("the block is %s, and the problem is %q", block.State, b.inherited())
		}
	})
}

func TestWhileHeldAndReusedIDs(t *testing.T) {
	for _, c := range []struct {
		before, after string
		ends          bool
	}{
		{"run a, sell a ann", "remove a, reuse a bob", true},
		{"run a, sell a ann", "remove a, reuse a ann", false},
		{"run a, sell a ann", "remove a, reuse a", false},
		{"run a", "remove a, reuse a", false},
		{"run a", "remove a, reuse a, decline a", true},
		{"run a", "remove a, reuse a bob, decline a", true},
		{"renumber b, sell b bob, remove b, run a, sell a ann", "remove a, reuse b", false}, // bob is only the earlier VM's owner
	} {
		b := newBed(t)
		b.play(c.before)
		id := b.Apply(fsm.AddBlock{Target: contestedTarget(), WhileHeld: true}).Block.ID
		b.play(c.after)
		if block, _ := b.View().Block(id); block.State.Over() != c.ends {
			t.Errorf("%s, block, %s: the block is %s", c.before, c.after, block.State)
		}
	}
}

func TestABlockOnAFreeAddressIsReportedUntilItIsAddedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t)
		b.play("run a, sell a ann, remove a")
		old := b.Apply(fsm.AddBlock{Target: contestedTarget()}).Block
		b.play("run b, sell b bob")
		if got, want := b.inherited(), "block b1 on 203.0.113.7 dates from account ann, but now applies to account bob"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		b.Apply(fsm.Batch{Ops: []fsm.Op{fsm.AddBlock{Target: contestedTarget()}, fsm.LiftBlock{ID: old.ID}}})
		if got := b.inherited(); got != "" {
			t.Errorf("still reported: %s", got)
		}
	})
}

func TestWhileHeldNeedsExactlyOneCustomer(t *testing.T) {
	b := newBed(t)
	for _, c := range []struct{ steps, target, refusal string }{
		{"renumber a", `"prefix":"` + contested + `"`, "no VM is known to have"},
		{"run a, sell a ann", `"vm":"a"`, "only for a block on an address"},
		{"run b", `"prefix":"` + contested + `"`, "both account ann and VM b"},
		{"sell b ann", `"prefix":"` + contested + `"`, ""},
	} {
		b.play(c.steps)
		var p wire.Preview
		b.call(http.MethodPost, "/v1/blocks?dry_run=true", `{"while_held":true,"target":{`+c.target+`}}`, &p)
		if c.refusal == "" {
			if want := (wire.Target{Account: "ann"}); *p.Would.Block.Holder != want || *p.Impact.Holder != want {
				t.Errorf("the holders are %v and %v", p.Would.Block.Holder, p.Impact.Holder)
			}
		} else if p.Would.Problem == nil || !strings.Contains(p.Would.Problem.Detail, c.refusal) || p.Impact.Holder != nil {
			t.Errorf("after %s: %+v, %+v", c.steps, p.Would.Problem, p.Impact)
		}
	}
}

func TestAnUndoDoesNotBlockTheNextHolder(t *testing.T) {
	b := newBed(t)
	b.play("run a, sell a ann")
	id := b.Apply(fsm.AddBlock{Target: contestedTarget(), WhileHeld: true}).Block.ID
	b.Apply(fsm.LiftBlock{ID: id})
	b.sell("a", "bob")
	res, _ := b.View().Try(fsm.Command{Actor: "unix:0", Op: fsm.UndoUnblock{ID: id}})
	if res.Err == nil || !strings.Contains(res.Err.Detail, "another customer") {
		t.Errorf("the undo: %v", res.Err)
	}
}
