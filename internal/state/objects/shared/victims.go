package shared

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
)

const (
	// VictimsFormat is the first format in which an attack on a network names its VMs, and can have a response.
	VictimsFormat = 20
	// MaxVictims is the largest number of VMs that one incident names. Their gates can still be renewed in one command.
	MaxVictims = fsm.MaxBatchOps / 2

	victimPageBytes = fsm.MaxObjectBytes - 64
)

// VictimPage has ids of VMs that an attack on a network has hit. Thousands of them do not fit into the incident, or into any one object.
type VictimPage struct {
	VMs []string `json:"vms"`
}

// VictimPages have the id of their incident, and a number from 0. feature/sense writes them.
var VictimPages = objects.Declare(objects.Spec[VictimPage]{Name: "victims"})

func victimPageID(incidentID string, n int) string { return incidentID + "." + strconv.Itoa(n) }

// IncidentOfPage returns the incident id that is part of the id of a VictimPage.
func IncidentOfPage(pageID string) string {
	id, _, _ := strings.Cut(pageID, ".")
	return id
}

// Victims returns the ids of the VMs that an attack on a network has hit, in the order in which it did. The list only grows, so a VM
// keeps its index.
func Victims(view *fsm.View, incidentID string) (vms []string) {
	for n := 0; ; n++ {
		page, found := VictimPages.Get(view, victimPageID(incidentID, n))
		if !found {
			return vms
		}
		vms = append(vms, page.VMs...)
	}
}

// AddVictims returns the ops that append those VMs to an incident's Victims which it lacks, and the length of the list afterwards. Full
// pages are never written again.
func AddVictims(view *fsm.View, incidentID string, vms []string) (ops []fsm.Op, total int) {
	known := map[string]bool{}
	var last VictimPage
	var stored *fsm.Object
	number, size := 0, 0
	for n := 0; ; n++ {
		o, found := VictimPages.Object(view, victimPageID(incidentID, n))
		if !found {
			break
		}
		last, _ = VictimPages.Decode(o)
		stored, number, size = o, n, len(o.Data)
		for _, vm := range last.VMs {
			known[vm] = true
		}
	}
	changed := false
	flush := func() {
		if changed {
			ops = append(ops, VictimPages.Put(victimPageID(incidentID, number), last, stored))
		}
	}
	for _, vm := range vms {
		if known[vm] || len(known) >= MaxVictims {
			continue
		}
		quoted, _ := json.Marshal(vm) // a string can always be encoded
		if size+len(quoted) >= victimPageBytes {
			flush()
			last, stored, number, size = VictimPage{}, nil, number+1, 0
		}
		last.VMs, size, known[vm], changed = append(last.VMs, vm), size+len(quoted)+1, true, true
	}
	flush()
	return ops, len(known)
}
