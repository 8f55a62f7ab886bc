package main

import (
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/fsm"
)

func TestWhichCommandsBindABlockToTheHolder(t *testing.T) {
	f := newConfigFleet(t)
	f.RunVM("shop", "shop", "n1", "198.18.7.7")
	f.Apply(fsm.DeclareVM{ID: "shop", Owner: "ann"})
	f.write("f.toml", "198.18.7.7\n")
	for _, command := range []string{
		"block add 198.18.7.7 --reason ends", "block add 198.18.7.7 --reason stays --no-while-held",
		"block bulk FILE --reason ends", "block bulk FILE --reason stays --no-while-held",
	} {
		f.exits(cli.ExitOK, command)
	}
	f.apply("[blocks.standing]\ntarget.prefix = '198.18.7.7'\nreason = 'stays'\ndirection = 'in'")
	f.ApplyAsStaff(fsm.DeclareVM{ID: "shop", Owner: "bob"})
	f.writesNothing(cli.ExitOK, "config diff FILE")
	vm, _ := f.View().VM("shop")
	left := map[string]int{}
	for _, b := range f.View().ApplyingTo(vm) {
		left[b.Reason]++
	}
	if left["ends"] != 0 || left["stays"] != 3 {
		t.Errorf("after the sale, the blocks by reason are %v", left)
	}
}
