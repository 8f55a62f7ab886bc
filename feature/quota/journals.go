package quota

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/tenancy"
	"github.com/palisade/palisade/fsm"
)

// journalPart is an object with consecutive entries of one journal.
type journalPart struct {
	Quota   string         `json:"quota"`
	Entries []journalEntry `json:"entries"`
}

// partID has a hash of the quota's id, which may be as long as an id can be.
func partID(quota string, number int) string {
	hash := sha256.Sum256([]byte(quota))
	return fmt.Sprintf("%x.%d", hash[:12], number)
}

// vmOf returns the VM of a quota's id, "" for an account's quota.
func vmOf(id string) string {
	if vm, ofVM := strings.CutPrefix(id, feature.OfVM); ofVM {
		return vm
	}
	return ""
}

func readJournal(view *fsm.View, id string) *journal {
	j := &journal{id: id}
	for number := 0; ; number++ {
		part, known := kindJournal.Get(view, partID(id, number))
		if !known {
			j.stored = len(j.entries)
			return j
		}
		for _, e := range part.Entries {
			j.append(e)
		}
	}
}

// putJournal returns the ops that make the state have exactly these entries. After an append, they touch only the last objects.
func putJournal(view *fsm.View, id string, entries []journalEntry) (ops []fsm.Op) {
	const partBytes = 4 << 10 // the audit has each version of a part
	for number := 0; ; number++ {
		old, known := kindJournal.Object(view, partID(id, number))
		if len(entries) == 0 {
			if !known {
				return ops
			}
			ops = append(ops, kindJournal.Delete(old.ID, old.Revision))
			continue
		}
		count, size := 1, len(encoded(entries[0]))
		for ; count < len(entries); count++ {
			if size += len(encoded(entries[count])); size > partBytes {
				break
			}
		}
		if op := kindJournal.Put(partID(id, number), journalPart{id, entries[:count]}, old); !known || op.Data != old.Data {
			ops = append(ops, op)
		}
		entries = entries[count:]
	}
}

func encoded(v any) []byte {
	data, _ := json.Marshal(v) // plain data can always be encoded
	return data
}

// journals reads the histories of quotas from one state, as they are needed, and extends them in memory.
type journals struct {
	view    *fsm.View
	now     time.Time
	tenancy *tenancy.Reader

	byID    map[string]*journal
	updated map[string]bool
}

func newJournals(view *fsm.View, past *tenancy.Reader, now time.Time) *journals {
	return &journals{view: view, now: now.Truncate(time.Millisecond), tenancy: past, byID: map[string]*journal{}, updated: map[string]bool{}}
}

// recorded returns a journal without comparing it with the quota. It is never nil.
func (js *journals) recorded(id string) *journal {
	if js.byID[id] == nil {
		js.byID[id] = readJournal(js.view, id)
	}
	return js.byID[id]
}

// upToDate returns a journal with the entries that the leader has yet to record. Until the upgrade to historyFormat is final, these are
// all of them.
func (js *journals) upToDate(id string) *journal {
	if !js.updated[id] {
		js.updated[id] = true
		q, known := load(js.view, id)
		if vm := vmOf(id); vm != "" {
			_, registered := js.view.VM(vm)
			known = known && registered
		}
		if known {
			js.follow(q, js.now)
		} else {
			js.end(js.recorded(id), eventRemoved, js.now, js.now)
		}
		for _, heir := range js.presentHeirs(vmOf(id)) { // they end its contract
			js.upToDate(heir)
		}
	}
	return js.recorded(id)
}

func (js *journals) presentHeirs(vm string) []string {
	if vm == "" {
		return nil
	}
	return slices.Collect(quotasByOrigin.IDs(js.view, feature.OfVM+vm))
}

// ofVM returns the journals that can have a source for a VM's traffic, its own first.
func (js *journals) ofVM(vm string) []*journal {
	all := []*journal{js.upToDate(feature.OfVM + vm)}
	ids := js.presentHeirs(vm)
	for _, part := range kindJournal.Each(journalsBySubject.Objects(js.view, feature.OfVM+vm)) {
		ids = append(ids, part.Quota)
	}
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		all = append(all, js.upToDate(id))
	}
	return all
}

// ids returns the ids of the quotas that an account has or had; of all quotas if it is "".
func (js *journals) ids(account string) []string {
	ids, parts := map[string]bool{}, kindJournal.Objects(js.view)
	if account == "" {
		for o := range kindQuota.Objects(js.view) {
			ids[o.ID] = true
		}
	} else {
		ids[accountID(account)], parts = true, journalsBySubject.Objects(js.view, ofAccount+account)
		for vm := range js.view.VMsOf(account) {
			ids[feature.OfVM+vm.ID] = true
		}
	}
	for _, part := range kindJournal.Each(parts) {
		ids[part.Quota] = true
	}
	return slices.Sorted(maps.Keys(ids))
}

// unrecorded returns the ops that store the new entries.
func (js *journals) unrecorded() (ops []fsm.Op) {
	for _, id := range slices.Sorted(maps.Keys(js.byID)) {
		if j := js.byID[id]; len(j.entries) > j.stored {
			ops = append(ops, putJournal(js.view, id, j.entries)...)
		}
	}
	return ops
}
