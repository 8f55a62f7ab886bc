package fsm

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"iter"
	"net/netip"
	"strings"
	"time"
)

// objectAdminAddress is the kind of the objects that store the addresses from which a token or user was used, beyond the one address in
// its own record. The ids of these objects are hashes, because every viewer sees the ids in events.
const objectAdminAddress = "admin_address"

// adminAddress is the data of an object of the kind objectAdminAddress.
type adminAddress struct {
	Actor   string     `json:"actor"`
	Address netip.Addr `json:"address"`
	Until   time.Time  `json:"until"` // the end of the day of its last use, plus administratorTime
}

// adminAddresses iterates over the objects of the kind objectAdminAddress, each with its decoded data.
func (v *View) adminAddresses() iter.Seq2[*Object, adminAddress] {
	return func(yield func(*Object, adminAddress) bool) {
		for o := range v.Objects(objectAdminAddress) {
			var a adminAddress
			if json.Unmarshal([]byte(o.Data), &a) == nil && !yield(o, a) {
				return
			}
		}
	}
}

// counts reports whether the address still counts as an administrator's: it was used lately, and its token or user exists.
func (v *View) counts(a adminAddress) bool {
	exists := true // users of an identity provider have no object
	if name, ok := strings.CutPrefix(a.Actor, "token:"); ok {
		token, known := v.Token(name)
		exists = known && token.Scope != ScopeBlocker // see Administrators
	} else if name, ok := strings.CutPrefix(a.Actor, "user:"); ok {
		_, exists = v.User(name)
	}
	return exists && v.Time().Before(a.Until)
}

// RememberAdministrator returns the op that adds an address to Administrators, until a week after the end of the day (UTC) of its use.
// needed is false if the state already has the address for that long, or if it lacks the address and that time has passed.
func (v *View) RememberAdministrator(a Administrator, used time.Time) (op PutObject, needed bool) {
	const day = 24 * time.Hour
	sum := sha256.Sum256([]byte(a.Actor + " " + a.Address.String()))
	now := adminAddress{a.Actor, a.Address, used.UTC().Truncate(day).Add(day + administratorTime)}
	data, _ := json.Marshal(now) // plain data can always be encoded
	op = PutObject{Kind: objectAdminAddress, ID: hex.EncodeToString(sum[:12]), Data: string(data)}
	var stored adminAddress
	if o, known := v.Object(op.Kind, op.ID); known && json.Unmarshal([]byte(o.Data), &stored) == nil {
		return op, stored.Until.Before(now.Until)
	}
	return op, v.Time().Before(now.Until)
}

// MakeRoomFor returns ops that delete the addresses which no longer count, followed by put, an op from RememberAdministrator. It returns
// nil if the actor already has at least limit other addresses.
func (v *View) MakeRoomFor(put PutObject, actor string, limit int) (ops []Op) {
	others := 0
	for o, a := range v.adminAddresses() {
		switch {
		case o.ID == put.ID:
		case !v.counts(a) && len(ops) < MaxBatchOps-1:
			ops = append(ops, DeleteObject{Kind: o.Kind, ID: o.ID, IfRevision: o.Revision})
		case a.Actor == actor:
			others++
		}
	}
	if others >= limit {
		return nil
	}
	return append(ops, put)
}
