package fsm

import (
	"slices"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

// Codes are the one-time codes (TOTP, RFC 6238) that a User must show besides the password.
type Codes struct {
	Since time.Time `pb:"1" audit:"since"` // when they were set up; zero: the user has none
	// The rest is empty in results and events.
	Sealed   []byte     `pb:"2"` // the secret, sealed with the seal key
	Step     uint64     `pb:"3"` // of the newest code that was used: this one and older ones are refused
	Recovery [][32]byte `pb:"4"` // SHA-256 of the recovery codes that are left
}

// What a user can show besides the password.
const (
	FactorCode     = "code"
	FactorRecovery = "recovery"
)

// Limits of Codes.
const (
	MaxRecoveryCodes = 16
	MaxCodeSecret    = 64 // bytes, before it is sealed
)

// PutCodes sets up one-time codes for a user, and replaces existing ones. Without a secret it removes them, and ends all sessions of the
// user.
type PutCodes struct {
	User string `pb:"1"`
	// Secret and Code come from the client: the secret in clear text, and a code that the user's device made with it. The leader checks the
	// code, and replaces both with Sealed and Step before it appends the command.
	Secret     []byte     `pb:"2"`
	Code       string     `pb:"3"`
	Sealed     []byte     `pb:"4"`
	Step       uint64     `pb:"5"`
	Recovery   [][32]byte `pb:"6"`
	IfRevision uint64     `pb:"7"`
}

func (op PutCodes) apply(a *applier) Result {
	old, known := table.Get(&a.access.users, []byte(op.User))
	if !known {
		return Result{Err: noUser("user", op.User)}
	}
	remove := len(op.Sealed) == 0
	if refused := first(
		checkRevision(op.IfRevision, old.Revision),
		checkScreened("secret", len(op.Secret) > 0 || op.Code != ""),
		checkCount("recovery", len(op.Recovery), MaxRecoveryCodes),
	); refused != nil {
		return Result{Err: refused}
	}
	if len(op.Sealed) > MaxSealedBytes || !remove && op.Step == 0 {
		return Result{Err: &Error{CodeInvalid, "sealed", "only the leader may set this; send secret and code"}}
	}
	if remove && old.Codes.Since.IsZero() {
		return Result{User: old.public()}
	}
	user := new(*old)
	user.Codes = Codes{}
	if !remove {
		user.Codes = Codes{Since: a.Time(), Sealed: op.Sealed, Step: op.Step, Recovery: op.Recovery}
	}
	user.Actor, user.Revision = a.actor, a.index
	a.setUser(old, user)
	a.emit(Event{Type: EventUserChanged, User: user.public()})
	if remove {
		a.endSessionsOf(op.User)
	}
	return Result{User: user.public()}
}

// use accepts the second factor of a login: a one-time code that the leader has checked, or a recovery code. factor says which of the two
// it was, and is empty for a user without codes. next is c with this code marked as used.
func (c Codes) use(op *CreateSession) (next Codes, factor string, refused *Error) {
	if refused := checkScreened("code", op.Code != ""); refused != nil || c.Since.IsZero() {
		return c, "", refused
	}
	if op.Recovery != [32]byte{} {
		i := slices.Index(c.Recovery, op.Recovery)
		if i < 0 {
			return c, "", &Error{CodeInvalid, "code", "is not an unused recovery code"}
		}
		c.Recovery = slices.Delete(slices.Clone(c.Recovery), i, i+1)
		return c, FactorRecovery, nil
	}
	switch {
	case op.Step == 0:
		return c, "", &Error{CodeInvalid, "code", "is missing"}
	case op.Step <= c.Step:
		return c, "", &Error{CodeInvalid, "code", "was used already: wait for the next one"}
	}
	c.Step = op.Step
	return c, FactorCode, nil
}

// checkScreened refuses a secret that the leader should have replaced before it appended the command.
func checkScreened(field string, unscreened bool) *Error {
	if unscreened {
		return &Error{CodeUnsupported, field, "was not checked by the leader"}
	}
	return nil
}
