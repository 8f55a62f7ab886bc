package fsm_test

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestTheSampleFormsHaveEveryShape(t *testing.T) {
	sampled := map[fsm.Shape]bool{}
	for _, f := range fsmtest.Forms(t) {
		sampled[f.Block.Shape()] = true
		if request := f.Add.Shape(); request != f.Block.Shape() || !f.Add.Covers(&f.Block.Terms) || !f.Block.Covers(&f.Add.Terms) {
			t.Errorf("%v: the request, of shape %s, is not the same as its block", f, request)
		}
	}
	for _, shape := range fsm.Shapes() {
		if !sampled[shape] {
			t.Errorf("fsmtest.Forms has no sample of the shape %s", shape)
		}
		delete(sampled, shape)
	}
	if len(sampled) > 0 {
		t.Errorf("Shapes lacks %v", sampled)
	}
}

func TestWhatEachFormSaysOfItself(t *testing.T) {
	var out strings.Builder
	enforcers := []string{"core", "all VMs", "metering", "gate", "filters"}
	for _, f := range fsmtest.Forms(t) {
		b := f.Block
		var answers []string
		for _, a := range []struct {
			name string
			yes  bool
		}{
			{"in", b.ActsOn(fsm.In)}, {"out", b.ActsOn(fsm.Out)}, {"cuts off", b.CutsOff()}, {"page", b.ShowsPage()},
			{"closes ports", b.ClosesPorts()}, {"limits", b.LimitsRate()}, {"gate", b.IsGate()}, {"spares private", b.SparesPrivateTraffic()},
			{"spares replies", b.SparesReplies()}, {"filter", b.IsFilter()}, {"keeps out", b.KeepsOutSenders()}, {"protects", b.Protects()},
		} {
			if a.yes {
				answers = append(answers, a.name)
			}
		}
		fmt.Fprintf(&out, "%-30s| %-14s | %-8s | %s\n", f, b.Shape(), enforcers[b.Enforcer()], strings.Join(answers, ", "))
	}
	fsmtest.Golden(t, "shapes", out.String())
}

func TestCoversAndOverlapsOfEveryForm(t *testing.T) {
	fsmtest.Golden(t, "covers", fsmtest.PairTable(t, func(a, b fsmtest.Form) bool { return a.Block.Covers(&b.Block.Terms) }))
	fsmtest.Golden(t, "overlaps", fsmtest.PairTable(t, func(a, b fsmtest.Form) bool { return a.Block.Overlaps(&b.Block.Terms) }))
}

func TestAdjacentRangesCoverTogether(t *testing.T) {
	ports := func(ranges ...fsm.PortRange) *fsm.Terms { return &fsm.Terms{Kind: fsm.Ports, Ports: ranges} }
	tcp := func(first, last uint16) fsm.PortRange { return fsm.PortRange{Protocol: 6, First: first, Last: last} }
	if !ports(tcp(1, 100), tcp(101, 65535)).Covers(ports(tcp(50, 65535))) || ports(tcp(1, 100), tcp(102, 200)).Covers(ports(tcp(50, 150))) {
		t.Error("want ranges to cover together exactly if they leave no gap")
	}
}

func TestStoppingFindsEveryFormInItsRole(t *testing.T) {
	address := func(text string) fsm.Target { return fsm.Target{Prefix: netip.MustParsePrefix(text)} }
	all := []fsm.Role{fsm.RoleTarget, fsm.RoleAnyVM, fsm.RoleReceiver, fsm.RoleSender}
	roles := []string{"target", "any VM", "receiver", "sender"}
	var out strings.Builder
	for _, f := range fsmtest.Forms(t) {
		s := fsmtest.NewForForms(t)
		id := s.Apply(f.Add).Block.ID
		var found []string
		subjects := []fsm.Target{
			{VM: fsmtest.FormVM}, {Account: fsmtest.FormAccount}, address(fsmtest.FormAddress + "/32"), address("203.0.113.0/24"),
			address("198.51.100.7/32"), address("198.51.0.0/16"), address("192.0.2.1/32"),
		}
		for _, subject := range subjects {
			for _, stop := range s.View().Stopping(subject, all...) {
				found = append(found, subject.String()+" as "+roles[stop.Role])
			}
		}
		fmt.Fprintf(&out, "%-30s| %s\n", f, strings.Join(found, ", "))
		s.Apply(fsm.LiftBlock{ID: id})
		if slices.ContainsFunc(subjects, func(subject fsm.Target) bool { return len(s.View().Stopping(subject, all...)) > 0 }) {
			t.Errorf("%v still stops something after its lift", f)
		}
	}
	fsmtest.Golden(t, "stopping", out.String())
}

func TestThePageForContributorsHasEveryShapeWithItsEnforcer(t *testing.T) {
	page, err := os.ReadFile("BLOCKS.md")
	if err != nil {
		t.Fatal(err)
	}
	folders := []string{"enforce", "feature/allvms", "feature/quota", "feature/gate", "feature/filters"}
	for _, f := range fsmtest.Forms(t) {
		target := strings.ReplaceAll(f.Target, "vm", "VM")
		if !slices.ContainsFunc(strings.Split(string(page), "\n"), func(row string) bool {
			cells := strings.Split(row, " | ")
			return len(cells) == 5 && strings.Contains(cells[0], "`"+string(f.Block.Shape())+"`") &&
				slices.Contains(strings.Split(cells[2], ", "), target) && cells[3] == "`"+folders[f.Block.Enforcer()]+"`"
		}) {
			t.Errorf("BLOCKS.md has no row for %v, whose shape is %s", f, f.Block.Shape())
		}
	}
}

func TestStoppingLeavesOutWhatStopsNothing(t *testing.T) {
	vm := fsm.Target{VM: fsmtest.FormVM}
	network := func(text string) fsm.Target { return fsm.Target{Prefix: netip.MustParsePrefix(text)} }
	count := func(s *fsmtest.State, subjects ...fsm.Target) (n int) {
		for _, subject := range subjects {
			n += len(s.View().Stopping(subject, fsm.RoleTarget, fsm.RoleAnyVM, fsm.RoleReceiver, fsm.RoleSender))
		}
		return n
	}
	for _, f := range fsmtest.Forms(t) {
		check := func(what string, ops []fsm.Op, subjects ...fsm.Target) {
			s := fsmtest.NewForForms(t)
			for _, op := range ops {
				s.Apply(op)
			}
			if n := count(s, subjects...); n > 0 {
				t.Errorf("%v, %s: %d blocks stop packets", f, what, n)
			}
		}
		pending := f.Add
		pending.StartsAt = time.Now().Add(time.Hour)
		check("pending", []fsm.Op{pending}, vm, network("203.0.113.0/24"), network("198.51.0.0/16"))
		switch on := f.Add.Target; {
		case on.AllVMs:
			check("a protected VM", []fsm.Op{f.Add, fsm.PutProtected{VM: fsmtest.FormVM}}, vm)
			exempt := fsm.GrantExemption{Subject: vm, From: fsm.CauseOf(f.Block)}
			if f.Block.IsFilter() {
				exempt.From = fsm.Cause{On: fsm.Target{List: fsmtest.FormList}}
			}
			check("an exempt VM", []fsm.Op{f.Add, exempt}, vm)
		case on.ToAccount != "":
			check("an account without VMs", []fsm.Op{f.Add, fsm.DeclareVM{ID: fsmtest.FormVM, Owner: "buyer"}}, vm, network("198.51.100.7/32"))
		}
		if f.Block.KeepsOutSenders() && f.Block.SenderList() != "" {
			protected := network("198.51.100.7/32")
			check("a protected sender", []fsm.Op{f.Add, fsm.PutProtected{Prefix: protected.Prefix}}, protected)
		}
	}
}
