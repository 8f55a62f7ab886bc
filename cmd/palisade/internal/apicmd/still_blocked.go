package apicmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
)

// stillBlocked names the VMs that other blocks still cut off after b was lifted. If there are none, it says how the target of b stays
// restricted. It returns "" if the target is not restricted.
func stillBlocked(b *client.Block) string {
	var lines []string
	for _, vm := range b.StillBlocked {
		var by []string
		for _, other := range vm.By {
			by = append(by, fmt.Sprintf("%s (%s)", other.Block, cmp.Or(other.Reason, "no reason")))
		}
		if vm.OtherReasons {
			by = append(by, "reasons that you may not read")
		}
		if len(by) > 0 {
			lines = append(lines, fmt.Sprintf("%s is still blocked, by %s", cmp.Or(vm.Name, vm.VM), strings.Join(by, ", ")))
		}
	}
	if r := b.Restriction; len(lines) == 0 && r != nil && r.Level != "none" && !r.OnlyProtects {
		return fmt.Sprintf("%s stays %s", freedText(b), r.Text())
	}
	return cli.FirstOf(lines)
}

// freedText names what an unblock was meant to free: the target of the block, or a part of it.
func freedText(b *client.Block) string {
	for _, e := range b.Exceptions {
		if b.Unblock != nil && slices.Contains(b.Unblock.Only, e.Target) {
			return cmp.Or(e.VMName, e.Target.String())
		}
	}
	return targetText(b)
}

func notCutOff(b *client.Block) cli.NotCutOffError {
	return cli.NotCutOffError{VMs: b.NotCutOff, Condition: condition(b)}
}

func notLifted(b *client.Block) cli.NotLiftedError {
	enforced := cli.NotLiftedError{Condition: condition(b)}
	for _, vm := range b.StillBlocked {
		if vm.Why != "" {
			enforced.VMs = append(enforced.VMs, vm)
		}
	}
	return enforced
}

// together returns one block with every VM and node for which the change of one of the blocks is not complete. Each occurs only once.
// The result has a shape only if all blocks have the same condition.
func together(blocks []client.Block) *client.Block {
	var all client.Block
	known := map[string]bool{}
	for i := range blocks {
		if i == 0 {
			all.Shape, all.Direction = blocks[i].Shape, blocks[i].Direction
		} else if condition(&blocks[i]) != condition(&all) {
			all.Shape = ""
		}
		for _, vm := range blocks[i].NotCutOff {
			if id := "open " + vm.VM; !known[id] {
				known[id], all.NotCutOff = true, append(all.NotCutOff, vm)
			}
		}
		for _, vm := range blocks[i].StillBlocked {
			if id := "vm " + vm.VM; !known[id] {
				known[id], all.StillBlocked = true, append(all.StillBlocked, vm)
			}
		}
		for _, node := range blocks[i].Unconfirmed {
			if id := "node " + node.Node; !known[id] {
				known[id], all.Unconfirmed = true, append(all.Unconfirmed, node)
			}
		}
	}
	return &all
}

// warnStillBlocked names the VMs that are still blocked, or may be, after the lifts in a bulk request. "block lift" gives the same
// warnings.
func warnStillBlocked(t console.Terminal, results []client.BulkResult) {
	var lifted []client.Block
	for _, r := range results {
		lifted = append(lifted, r.Blocks...)
		if r.Block != nil && len(r.Block.StillBlocked) > 0 {
			lifted = append(lifted, *r.Block)
		}
	}
	all := together(lifted)
	for _, text := range []string{stillBlocked(all), notLifted(all).Error()} {
		if text != "" {
			t.Note("palisade: warning: %s\n", cli.Clean(text))
		}
	}
}
