package syncstate

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/palisade/palisade/fsm"
)

const (
	// admissionTime is how long an admission waits for the next run. Some billing systems report only once a day.
	admissionTime = 48 * time.Hour
	// freshTime is how long a request is trusted to know who is in debt.
	freshTime = time.Hour
	// maxDebtorParts keeps all debtors of a sync within one log entry. Those that don't fit are stopped again by the next run.
	maxDebtorParts = 128
	// maxNoteBytes keeps a debtor within one object, even if JSON escapes all of its notes.
	maxNoteBytes = 512
)

// Limit records whose blocks the hourly limit has stopped in a sync for the reason unpaid, and which of them an admin has admitted.
type Limit struct {
	// Stopped is the number of accounts that wait for an admission.
	Stopped int `json:"stopped,omitempty"`
	// Parts is the number of objects with debtors. Request is that of the debtors that are stored without one.
	Parts   int     `json:"parts,omitempty"`
	Request Request `json:"request,omitzero"`
	// LastDigest is that of the last admission, by which a repeated one is recognized. LastAccounts is its number of accounts.
	LastDigest   string `json:"last_digest,omitempty"`
	LastAccounts int    `json:"last_accounts,omitempty"`
	// ExceededAt is when admitted debtors were last blocked.
	ExceededAt time.Time `json:"exceeded_at,omitzero"`
}

// Request has the parameters of a stopped list or report, with which it can be repeated for its admitted debtors.
type Request struct {
	ReceivedAt time.Time `json:"received_at"`
	By         string    `json:"by,omitempty"`
	Kind       string    `json:"kind,omitempty"`

	// Of a list:
	Note     string    `json:"note,omitempty"`
	EndsAt   time.Time `json:"ends_at,omitzero"`
	Duration string    `json:"duration,omitempty"`

	// Of a report:
	QueriedAt     time.Time `json:"queried_at,omitzero"`
	SetOwners     bool      `json:"set_owners,omitempty"`
	KeepDebtors   bool      `json:"keep_debtors,omitempty"`
	AssumedPrefix string    `json:"assumed_prefix,omitempty"`
}

// IsFresh reports whether the request is so recent that its admitted debtors are blocked at once.
func (r *Request) IsFresh(now time.Time) bool { return now.Sub(r.ReceivedAt).Abs() < freshTime }

// Identity is a target, and whose it is. It changes if the target passes to another customer.
type Identity struct {
	VM      string       `json:"vm,omitempty"`
	Prefix  netip.Prefix `json:"prefix,omitzero"`
	Account string       `json:"account,omitempty"` // the target, or else its owner
	Life    uint64       `json:"life,omitempty"`
	Reused  int64        `json:"reused,omitempty"` // when another VM got the id, while the question about that is open
}

// Identify returns the present identity of a target.
func Identify(v *fsm.View, t fsm.Target) Identity {
	id := Identity{VM: t.VM, Prefix: t.Prefix, Account: t.Account}
	if vm, known := v.VM(t.VM); known {
		id.Account, id.Life = vm.Owner, vm.Life
		if vm.Predecessor != nil {
			id.Reused = vm.Predecessor.Since.UnixNano()
		}
	} else if t.Prefix.IsValid() {
		for vm := range v.Targeted(t) {
			id.Account = max(id.Account, vm.Owner)
		}
	}
	return id
}

// Target returns what is to be blocked.
func (id Identity) Target() fsm.Target {
	if id.VM == "" && !id.Prefix.IsValid() {
		return fsm.Target{Account: id.Account}
	}
	return fsm.Target{VM: id.VM, Prefix: id.Prefix}
}

// Debtor is a target whose block the hourly limit has stopped.
type Debtor struct {
	Identity
	Request    Request   `json:"request,omitzero"`
	AdmittedAt time.Time `json:"admitted_at,omitzero"`

	// Of a list: the digest of its line, and fsm.AddBlock.Replaces.
	Line     string `json:"line,omitempty"`
	Replaces string `json:"replaces,omitempty"`

	// Of a report: the fields of its line.
	Service string `json:"service,omitempty"`
	Client  string `json:"client,omitempty"`
	Name    string `json:"name,omitempty"`
	Note    string `json:"note,omitempty"`
}

// Debtors are sorted by account and target.
type Debtors []Debtor

// Debtors returns the stored debtors, without those whose target has changed hands, or whose admission has expired.
func (s *State) Debtors(now time.Time) (all Debtors) {
	for i := range s.Limit.Parts {
		part, _ := kindDebtors.Get(s.view, s.partID(i))
		for _, d := range part.Items {
			if d.Request.ReceivedAt.IsZero() {
				d.Request = s.Limit.Request
			}
			open := d.AdmittedAt.IsZero() && s.Limit.Stopped > 0 || now.Sub(d.AdmittedAt) <= admissionTime
			if open && Identify(s.view, d.Target()) == d.Identity {
				all = append(all, d)
			}
		}
	}
	return all
}

// Waiting returns the debtors that no admin has admitted.
func (all Debtors) Waiting() Debtors {
	return slices.DeleteFunc(slices.Clone(all), func(d Debtor) bool { return !d.AdmittedAt.IsZero() })
}

// Admitted returns the targets that may be blocked beyond the limit.
func (all Debtors) Admitted() map[fsm.Target]bool {
	targets := map[fsm.Target]bool{}
	for i := range all {
		if !all[i].AdmittedAt.IsZero() {
			targets[all[i].Target()] = true
		}
	}
	return targets
}

// Accounts counts the accounts. A target without an owner counts as one.
func (all Debtors) Accounts() int {
	accounts := map[fsm.Target]bool{}
	for i := range all {
		if d := &all[i]; d.Account != "" {
			accounts[fsm.Target{Account: d.Account}] = true
		} else {
			accounts[d.Target()] = true
		}
	}
	return len(accounts)
}

// Digest identifies the debtors. A later run that names the same ones has the same digest.
func (all Debtors) Digest() string {
	var text []byte
	for i := range all {
		text = fmt.Appendf(text, "%q %q %s %d %d %q\n", all[i].Account, all[i].VM, all[i].Prefix, all[i].Life, all[i].Reused, all[i].Service)
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

// debtorPart is one object with debtors.
type debtorPart struct {
	Items []Debtor `json:"items"`
}

// StoreDebtors replaces the debtors, and returns the ops for the objects that change. Commit them after a Claim.
func (s *State) StoreDebtors(all Debtors) (ops []fsm.Op) {
	before := s.Limit.Parts
	parts, common := splitDebtors(all)
	s.Limit.Parts, s.Limit.Request = len(parts), common
	for i, part := range parts {
		op := kindDebtors.Put(s.partID(i), part, nil)
		if o, known := kindDebtors.Object(s.view, s.partID(i)); !known || o.Data != op.Data {
			ops = append(ops, op)
		}
	}
	for i := len(parts); ; i++ { // an older release may have reset Parts
		if _, known := kindDebtors.Object(s.view, s.partID(i)); known {
			ops = append(ops, kindDebtors.Delete(s.partID(i), 0))
		} else if i >= before {
			return ops
		}
	}
}

// splitDebtors sorts debtors into objects. It leaves out the request that they have in common, so that a repeated run changes no object.
func splitDebtors(all Debtors) (parts []debtorPart, common Request) {
	if len(all) > 0 {
		common = all[0].Request
	}
	all = slices.Clone(all)
	slices.SortFunc(all, func(a, b Debtor) int {
		return cmp.Or(cmp.Compare(a.Account, b.Account), cmp.Compare(a.VM, b.VM), a.Prefix.Compare(b.Prefix))
	})
	const frame = len(`{"items":[]}`)
	room := 0
	for _, d := range all {
		if d.Request == common {
			d.Request = Request{}
		}
		d.Note, d.Request.Note = storable(d.Note), storable(d.Request.Note)
		text, _ := json.Marshal(&d) //nolint:errchkjson // its times were read from JSON or from the clock
		// An admission must not push debtors out of the last object.
		size := len(text) + len(`,"admitted_at":"`+time.RFC3339Nano+`",`)
		if !d.AdmittedAt.IsZero() {
			size = len(text) + 1
		}
		if size > room && len(parts) == maxDebtorParts {
			break
		}
		if size > room {
			parts, room = append(parts, debtorPart{}), fsm.MaxObjectBytes-frame
		}
		last := &parts[len(parts)-1]
		last.Items, room = append(last.Items, d), room-size
	}
	common.Note = storable(common.Note)
	return parts, common
}

func storable(note string) string {
	if len(note) > maxNoteBytes {
		return ""
	}
	return note
}
