package recovery

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
)

// kindForSale is the kind of the objects that allow billing to make exceptions. Their id is that of a block.
const kindForSale = "exceptions_for_sale"

// objectKind says how the objects of one kind are compared and carried over.
type objectKind struct {
	name string
	// title names an object for people; see record.title for its placeholders.
	title string
	// compared are the fields whose change is a loss. If it is empty, these are all fields but the ignored ones.
	compared, ignored []string
	// customersOnly leaves out objects that belong to neither a VM nor an account.
	customersOnly bool
	// unkept is the advice for a change that is not safe to carry over. With keepRemoval, it does not apply to removals.
	unkept      string
	keepRemoval bool
}

// objectKinds returns the kinds that belong to customers. All others are bookkeeping or settings of the fleet. The names of kinds and
// fields are those that the features store, and so can't change.
func objectKinds() []objectKind {
	const repeat = "repeat the change after the restore"
	return []objectKind{
		{name: fsm.ObjectQuota, title: "the traffic quota of {customer}", ignored: []string{"reached", "vms", "past"}},
		{name: fsm.ObjectException, title: "the exception of {customer} from block {block}"},
		{name: "traffic_counting", title: "the setting that counts traffic without a quota"},
		{name: kindForSale, title: "billing's right to make exceptions from block {block}"},
		{name: "ceilings", title: "the set of ceilings of {customer}", customersOnly: true},
		{name: "customer-revoked", title: "the revocation of links to the page of {customer}"},
		{name: "customer-token", title: "token {name} of {customer}", unkept: "create a new token after the restore", keepRemoval: true,
			ignored: []string{"last_used_at"}},
		// A policy can depend on settings of the fleet, and apps depend on hosts, images and sealed secrets. The backup may lack these.
		{name: "policy", title: "policy {id} of {customer}", ignored: []string{"generation", "warning"}, customersOnly: true, unkept: repeat},
		{name: "app", title: "app {id} of {customer}", unkept: repeat,
			compared: []string{"account", "tenure", "version", "fronts", "backs", "sticky", "links", "volume"}},
		{name: "app_domain", title: "domain {id} of {customer}", compared: []string{"app"}, unkept: repeat},
		{name: "app_volume", title: "the volume of app {id} of {customer}", compared: []string{"tenure", "place"},
			unkept: "save any data that it has before the restore"},
		{name: "app_quota", title: "the app quota of account {id}", ignored: []string{"uploads", "replaces"}, unkept: repeat},
	}
}

// differs reports whether two versions of an object differ by more than bookkeeping.
func (k *objectKind) differs(a, b *record) bool {
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(a.fields)), maps.Keys(b.fields)) {
		counts := slices.Contains(k.compared, name) || len(k.compared) == 0 && !slices.Contains(k.ignored, name)
		if counts && !bytes.Equal(a.fields[name], b.fields[name]) {
			return true
		}
	}
	return false
}

// record is a decoded object of a feature.
type record struct {
	kind, id           string
	vm, account, block string                     // to which it belongs; each may be empty
	fields             map[string]json.RawMessage // also those that only a later build knows
}

// readRecord returns nil if the view lacks the object, or if its data is not a JSON object. Features skip such data, too.
func readRecord(v *fsm.View, kind, id string) *record {
	r := &record{kind: kind, id: id}
	if o, known := v.Object(kind, id); !known || json.Unmarshal([]byte(o.Data), &r.fields) != nil || r.fields == nil {
		return nil
	}
	r.vm, r.account, r.block = field[string](r, "vm"), field[string](r, "account"), field[string](r, "block")
	switch scope, name, _ := strings.Cut(id, ":"); {
	case kind == kindForSale:
		r.block = id
	case kind == "app_volume" && r.fields["kept"] != nil:
		r.account = field[struct{ Account string }](r, "kept").Account
	case kind == "app_volume":
		r.account = field[string](readRecord(v, "app", id), "account")
	case scope == "vm" && r.vm == "":
		r.vm = name
	case scope == "account" && r.account == "": // the id of a quota has only a hash of the account
		r.account = name
	}
	return r
}

// field returns a field of a record; the zero value if r is nil, or if the field is missing or has another type.
func field[T any](r *record, name string) (value T) {
	if r != nil {
		_ = json.Unmarshal(r.fields[name], &value)
	}
	return value
}

func (r *record) put() fsm.Op {
	data, _ := json.Marshal(r.fields) // they were decoded from JSON
	return fsm.PutObject{Kind: r.kind, ID: r.id, Data: string(data)}
}

func (r *record) title(k *objectKind) string {
	customer := accountText(r.account)
	if r.vm != "" {
		customer = "VM " + r.vm
	} else if remote := field[string](r, "remote"); remote != "" {
		customer = "the remote network " + remote
	}
	return strings.NewReplacer("{customer}", customer, "{id}", r.id, "{block}", r.block, "{name}", field[string](r, "id")).Replace(k.title)
}

func accountText(account string) string {
	if account == "" {
		return "no account"
	}
	return "account " + account
}

// quotaChanges describes the terms, bought traffic and resets that a quota lacks in the restored state. restored may be nil.
func quotaChanges(old, restored *record) (changes []string) {
	terms := objectKind{ignored: []string{"reached", "vms", "additions", "resets"}}
	if restored == nil || terms.differs(old, restored) {
		changes = append(changes, fmt.Sprintf("new terms with %d bytes a period", field[uint64](old, "bytes")))
	}
	type addition struct {
		At, Reference string
		Bytes         uint64
	}
	additions := field[[]addition](restored, "additions")
	for _, a := range field[[]addition](old, "additions") {
		if slices.Contains(additions, a) {
			continue
		}
		text := fmt.Sprintf("%d bytes of bought traffic", a.Bytes)
		if a.Reference != "" {
			text += " (" + a.Reference + ")"
		}
		changes = append(changes, text)
	}
	resets := field[[]time.Time](restored, "resets")
	for _, at := range field[[]time.Time](old, "resets") {
		if !slices.ContainsFunc(resets, at.Equal) {
			changes = append(changes, "a reset at "+stamp(at))
		}
	}
	return changes
}
