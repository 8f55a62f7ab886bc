package login

import (
	"errors"
	"fmt"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/state/sealed"
)

var codesKind = sealed.Declare(sealed.Kind{
	Name: "one-time codes", Title: "one-time codes of users", Advice: "palisade user reset-codes NAME, and the user sets them up again",
	Find: func(view *fsm.View, found func(string, []byte)) {
		for u := range view.Users("") {
			found(u.Name, u.Codes.Sealed)
		}
	},
})

// Secrets seals secrets for the replicated state, see feature.Secrets.
type Secrets interface {
	Seal(kind, id string, secret []byte) (sealed []byte, err error)
	Open(kind, id string, sealed []byte) (secret []byte, err error)
}

// ScreenCodes checks the one-time code in an op before the leader appends it to the log, and removes the secrets from the op. instead is
// the op to append, nil if op needs no change. refused says why op is refused. err means that this node can't decide.
func ScreenCodes(v *fsm.View, secrets Secrets, now time.Time, op fsm.Op) (instead fsm.Op, refused *fsm.Error, err error) {
	wrong := &fsm.Error{Code: fsm.CodeInvalid, Field: "code", Detail: "is not the one that the device shows now; is its clock right?"}
	switch op := op.(type) {
	case fsm.PutCodes:
		if len(op.Secret) == 0 {
			return nil, nil, nil
		}
		step, ok := CheckCode(op.Secret, op.Code, now)
		if !ok {
			return nil, wrong, nil
		}
		if op.Sealed, err = secrets.Seal(codesKind, op.User, op.Secret); err != nil {
			return nil, nil, fmt.Errorf("seal the secret of one-time codes: %w", err)
		}
		op.Secret, op.Code, op.Step = nil, "", step
		return op, nil, nil
	case fsm.CreateSession:
		if op.Code == "" {
			return nil, nil, nil
		}
		user, known := v.User(op.User)
		if !known || user.Codes.Since.IsZero() {
			op.Code = "" // the codes were reset meanwhile
			return op, nil, nil
		}
		secret, err := secrets.Open(codesKind, op.User, user.Codes.Sealed)
		if errors.Is(err, pki.ErrSealed) {
			return nil, &fsm.Error{Code: fsm.CodeInvalid, Field: "code", Detail: "can't be checked any more: an admin must reset the codes of " +
				op.User}, nil
		}
		if err != nil {
			return nil, nil, fmt.Errorf("open the secret of one-time codes: %w", err)
		}
		step, ok := CheckCode(secret, op.Code, now)
		if !ok {
			return nil, wrong, nil
		}
		op.Code, op.Step = "", step
		return op, nil, nil
	}
	return nil, nil, nil
}
