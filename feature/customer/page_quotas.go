package customer

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/util/supervise"
)

// maxQuotas is the number of VMs whose quotas a page shows. Each one asks the nodes on which its VM has run.
const maxQuotas = 20

// quota says how much of a traffic quota is used.
type quota struct {
	Name, Text    string
	Used, Allowed uint64
}

// quotaDetail has the fields that the page reads of feature/quota's document about a VM.
type quotaDetail struct {
	Quotas []struct {
		ID     string `json:"id"`
		VM     string `json:"vm"`
		Period struct {
			End        time.Time `json:"end"`
			Used       uint64    `json:"used"`
			Allowed    uint64    `json:"allowed"`
			Incomplete []string  `json:"incomplete"`
		} `json:"period"`
	} `json:"quotas"`
}

func (v *visit) addQuotas(ctx context.Context) {
	var vms []*fsm.VM
	for i, vm := range v.vms { // every VM's document also has the account's quota, so the first VM is always included
		if _, own := shared.Quotas.Object(v.view, objects.OfVM+vm.ID); (own || i == 0) && len(vms) < maxQuotas {
			vms = append(vms, vm)
		}
	}
	details := make([]quotaDetail, len(vms))
	var asked sync.WaitGroup
	for i, vm := range vms {
		asked.Go(func() {
			defer supervise.Recover(ctx)
			_ = json.Unmarshal(v.fleet.VMDetail(ctx, "quota", vm), &details[i]) // without a quota there is no document
		})
	}
	asked.Wait()
	listed := map[string]bool{}
	for i, d := range details {
		for _, q := range d.Quotas {
			if listed[q.ID] {
				continue
			}
			listed[q.ID] = true
			name, form, p := nameOf(vms[i]), "page_used", &q.Period
			if q.VM == "" {
				name = v.texts.Text("page_all_vms")
			}
			if len(p.Incomplete) > 0 {
				form = "page_used_at_least"
			}
			text := v.texts.Text(form, "used", v.texts.Size(p.Used), "allowed", v.texts.Size(p.Allowed), "end", v.stamp(p.End))
			v.out.Quotas = append(v.out.Quotas, quota{Name: name, Text: text, Used: min(p.Used, p.Allowed), Allowed: p.Allowed})
		}
	}
}
