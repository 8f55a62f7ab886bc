package fsm

import "time"

// SealKey describes the key that encrypts the fleet's secrets. The key itself is never in the state. It is the zero value until the first
// rotation.
type SealKey struct {
	Generation uint64 `pb:"1" audit:"generation"` // the number of rotations
	// Earlier has all earlier seal keys, sealed with the current one. It is empty in results and events.
	Earlier []byte    `pb:"2"`
	Index   uint64    `pb:"3"` // log index of the last rotation
	Since   time.Time `pb:"4"`
}

// maxEarlierKeysBytes allows for about a thousand rotations.
const maxEarlierKeysBytes = 32 << 10

// ReplaceSealKey makes a new seal key the current one. It does nothing if the fleet has reached Generation, so it can be repeated.
type ReplaceSealKey struct {
	Generation uint64 `pb:"1" audit:"generation"`
	// The leader sets the rest, once a majority of the voters has stored the new key. AsOf is the log index at which it chose those voters.
	Earlier []byte `pb:"2"`
	AsOf    uint64 `pb:"3"`
}

func (op ReplaceSealKey) apply(a *applier) Result {
	f, refused := a.changedFleet()
	switch {
	case refused != nil:
		return Result{Err: refused}
	case op.Generation <= f.SealKey.Generation:
		return Result{Fleet: f.public()}
	case op.Generation > f.SealKey.Generation+1:
		return Result{Err: &Error{CodeConflict, "generation", "does not follow that of the current seal key"}}
	case a.LastRetired() > op.AsOf:
		return Result{Err: &Error{CodeConflict, "", "a node was retired just now, and may have the new seal key; try again"}}
	}
	if refused := checkBytes("earlier", op.Earlier, 1, maxEarlierKeysBytes); refused != nil {
		return Result{Err: refused}
	}
	f.SealKey = SealKey{Generation: op.Generation, Earlier: op.Earlier, Index: a.index, Since: a.Time()}
	return Result{Fleet: a.putFleet(f, EventSealKeyReplaced)}
}
