package merge

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/cmd/palisade/internal/apicmd"
	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/actors"
)

// origin begins the part of a block's note that names the original. The block's id and its author follow.
func (m *merger) origin() string { return "[from fleet " + m.Fleet + ": " }

// originalOf returns the id that a block of this fleet has in the file, "" if it is not from there.
func (m *merger) originalOf(b *client.Block) string {
	_, rest, _ := strings.Cut(b.Note, m.origin())
	id, _, _ := strings.Cut(rest, " ")
	return id
}

func (m *merger) addBlocks(ctx context.Context) error {
	var originals []*client.Block
	var body bytes.Buffer
	synced, billed := map[mergedSync]int{}, map[string]int{}
	for i := range m.Blocks {
		b := &m.Blocks[i]
		switch sync := (mergedSync{b.Actor, b.Reason}); {
		case m.copies[b.ID] != "", hasPassed(b.EndsAt), hasPassed(b.ConfirmBy):
		case slices.Contains(m.Syncs, sync) && strings.HasPrefix(b.Actor, "token:"): // it would never lift a copy, which is not its own
			synced[sync]++
		case b.Target.AllVMs:
			m.t.Note("left out: block %s on all VMs (%s); add it to the configuration if all customers are to have it\n", b.ID, cli.Cell(b.Reason))
		default:
			if err := json.NewEncoder(&body).Encode(m.requestFor(b)); err != nil {
				return err
			}
			if b.Reason == "unpaid" && strings.HasPrefix(b.Actor, "token:") {
				billed[b.Actor]++
			}
			m.copies[b.ID], originals = "pending", append(originals, b) // the file can have a block twice, if it started during the export
		}
	}
	for _, s := range slices.SortedFunc(maps.Keys(synced), func(a, b mergedSync) int { return strings.Compare(a.Actor, b.Actor) }) {
		m.t.Note("left out: %s of %s for %s; run its sync against this fleet before the nodes join\n",
			cli.Count(synced[s], "block"), cli.Cell(actors.Name(s.Actor)), cli.Cell(s.Reason))
	}
	for _, actor := range slices.Sorted(maps.Keys(billed)) {
		m.t.Note("note: %s can't lift the copies of its %s for unpaid; unblock those customers yourself when they pay\n",
			cli.Cell(actor), cli.Count(billed[actor], "block"))
	}
	if len(originals) == 0 {
		return nil
	}
	results, err := m.api.BulkBlocks(ctx, body.Bytes(), client.Bulk{})
	if err != nil {
		return err
	}
	for _, r := range results {
		b := originals[r.Index]
		var refusal error
		if r.Problem != nil {
			refusal = r.Problem
			delete(m.copies, b.ID)
		} else {
			m.copies[b.ID] = r.Block.ID
			if b.EndsOnResale && !r.Block.EndsOnResale && r.Block.Holder == nil {
				m.noteLostEnd(b)
			}
		}
		if err := m.count("block", b.ID+" on "+b.Target.String(), refusal); err != nil {
			return err
		}
	}
	return nil
}

func hasPassed(end time.Time) bool { return !end.IsZero() && time.Until(end) < time.Second }

func (m *merger) requestFor(b *client.Block) client.BlockRequest {
	r := client.BlockRequest{
		Target: b.Target, Reason: b.Reason, EndsAt: b.EndsAt, MailCustomer: b.MailCustomer, Force: m.force,
		Note: strings.TrimSpace(fmt.Sprintf("%s %s%s by %s]", b.Note, m.origin(), b.ID, actors.Name(b.Actor))), PublicNote: b.PublicNote,
	}
	r.SetTerms(b.Terms)
	start := time.Now()
	if b.StartsAt.After(start) {
		r.StartsAt, start = b.StartsAt, b.StartsAt
	}
	if !b.ConfirmBy.IsZero() {
		r.ConfirmWithin = b.ConfirmBy.Sub(start).Round(time.Second).String()
	}
	if b.Holder != nil { // this fleet knows the holders of other addresses only once their nodes have joined
		r.WhileHeld = slices.ContainsFunc(m.VMs, func(vm client.VM) bool { return slices.Contains(vm.Declared, b.Target.Prefix) })
		if !r.WhileHeld {
			m.noteLostEnd(b)
		}
	}
	r.KeepOnAddress = b.Target.Prefix != "" && !r.WhileHeld && !b.EndsOnResale // only the default gives EndsOnResale
	return r
}

func (m *merger) noteLostEnd(b *client.Block) {
	m.t.Note("note: the block on %s no longer ends by itself when another customer gets the address\n", b.Target)
}

func (m *merger) addExemptions(ctx context.Context) error {
	granted := map[string]bool{}
	for e, err := range m.api.Exemptions(ctx, client.ExemptionFilter{}) {
		if err != nil {
			return err
		}
		granted[exemptionKey(&e)] = true
	}
	for i := range m.Exemptions {
		e := &m.Exemptions[i]
		var err error
		request, complete := grantOf(e)
		switch {
		case e.Source == "protection", e.Source == "policy", hasPassed(e.EndsAt), granted[exemptionKey(e)]:
			continue
		case e.Source == "do_not_block_until":
			err = m.protect(ctx, e)
		case complete:
			_, err = m.api.AddExemption(ctx, request, client.Write{})
		case slices.ContainsFunc(e.Blocks, func(id string) bool { return m.copies[id] != "" }):
			err = m.except(ctx, e)
		default:
			m.t.Note("left out: the exemption of %s from %s; enter it again\n", cli.Cell(e.Subject.String()), cli.Cell(e.What))
			continue
		}
		if err := m.count("exemption", e.ID+" of "+e.Subject.String(), err); err != nil {
			return err
		}
	}
	return nil
}

// exemptionKey is the same for an exemption and its copy.
func exemptionKey(e *wire.Exemption) string {
	key, _ := json.Marshal([]any{e.Source, e.Subject, e.From}) // plain data can always be encoded
	return string(key)
}

// grantOf returns the request for an exemption. complete is false if the request would free more than the exemption does.
func grantOf(e *wire.Exemption) (r wire.ExemptionRequest, complete bool) {
	from := &e.From
	r = wire.ExemptionRequest{Subject: e.Subject, ExemptionChange: wire.ExemptionChange{Until: e.EndsAt, Note: e.Note}}
	switch {
	case len(e.StillApplies) > 0, e.Subject.List != "", e.Subject.AllVMs:
		return r, false
	case len(from.Ports) > 0: // blocks on all VMs have no copies, so this is the only way
		r.Ports, r.Direction = from.Ports, from.Direction
	case e.WhileBlocked, from.Block != "", from.Author != "", from.Rate > 0, from.Remote != "":
		return r, false
	case from.Bans:
		r.Bans = true
	case from.On == nil:
		r.Reason, r.Incident = from.Reason, from.Incident
	case from.On.List != "" && from.Reason == "":
		r.List = from.On.List
	default:
		return r, false
	}
	return r, true
}

// except frees the subject of an exemption from the copies of its blocks. The copy of a paused block is pending until the pause ends.
func (m *merger) except(ctx context.Context, e *wire.Exemption) error {
	for i := range m.Blocks {
		b := &m.Blocks[i]
		if b.Paused || b.Target == e.Subject || m.copies[b.ID] == "" || !slices.Contains(e.Blocks, b.ID) {
			continue
		}
		request := wire.UnblockRequest{Only: &e.Subject, Until: e.EndsAt, Note: e.Note}
		if _, err := m.api.Unblock(ctx, m.copies[b.ID], request, client.Write{}); err != nil {
			return err
		}
	}
	return nil
}

// protect sets do_not_block_until.
func (m *merger) protect(ctx context.Context, e *wire.Exemption) error {
	if id := e.Subject.Account; id != "" {
		return m.changeAccount(ctx, id, func(r *client.AccountRequest) { r.DoNotBlockUntil = e.EndsAt })
	}
	return apicmd.RetryOnConflict(client.Write{}, func(client.Write) error {
		vm, err := m.api.VM(ctx, e.Subject.VM)
		if err == nil {
			request := client.VMRequest{Owner: vm.Owner, Addresses: vm.Declared, DoNotBlockUntil: e.EndsAt}
			_, err = m.api.PutVM(ctx, vm.ID, request, client.Write{IfMatch: vm.Revision})
		}
		return err
	})
}
