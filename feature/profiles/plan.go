package profiles

import (
	"errors"
	"fmt"
	"slices"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/objects/shared"
	"github.com/palisade/palisade/internal/syncstate"
)

// plan turns the changes of one request into ops.
type plan struct {
	view    *fsm.View
	billing string // the caller, if its role is billing
	ops     []fsm.Op
	created int
}

// add plans a normalized change. It adds no op if the profile already has the values.
func (p *plan) add(c profileChange) error {
	id := shared.ProfileID(c.Account)
	old, exists := kindProfile.Object(p.view, id)
	next, _ := kindProfile.Decode(old)
	next.Account, next.Changed = c.Account, nil
	if p.billing != "" {
		if allowed, err := p.maintains(&next); !allowed {
			return err
		}
	}
	p.set(&next, "name", &next.Name, c.Name)
	p.set(&next, "email", &next.Email, c.Email)
	p.set(&next, "language", &next.Language, c.Language)
	if p.billing != "" && next.SentBy != p.billing {
		next.SentBy, next.Changed = p.billing, append(next.Changed, "sent_by")
	}
	empty := next.Name+next.Email+next.Language == ""
	switch {
	case len(next.Changed) == 0, empty && !exists:
	case empty:
		p.ops = append(p.ops, kindProfile.Delete(id, old.Revision))
	case exists:
		p.ops = append(p.ops, kindProfile.Put(id, next, old))
	case kindProfile.Count(p.view)+p.created >= kindProfile.Limit:
		return fmt.Errorf("%d accounts have contact data, which is the limit", kindProfile.Limit)
	default:
		p.created++
		p.ops = append(p.ops, kindProfile.Put(id, next, nil))
	}
	return nil
}

// maintains reports whether the calling billing system may write a profile. Mails carry a signed URL, so a second system with the same
// client number must not redirect them.
func (p *plan) maintains(stored *profile) (bool, error) {
	systems := syncstate.SystemsBilling(p.view, stored.Account)
	own, bills := systems[p.billing]
	holder, held := systems[stored.SentBy]
	switch {
	case !bills:
		return false, errors.New("this billing system has reported no active or suspended service of the account")
	case stored.SentBy == p.billing:
		return true, nil
	case held && holder.SharesClients && own.SharesClients:
		return false, nil
	case held:
		return false, fmt.Errorf("its contact data comes from %s", holder.Actor)
	}
	if other, _ := own.AccountConflict(p.view, stored.Account); other != "" {
		return false, fmt.Errorf("the account belongs to a client of %s", other)
	}
	return true, nil
}

// set changes one field of a profile. A value from staff stays until staff clear it.
func (p *plan) set(next *profile, name string, field, value *string) {
	if p.billing != "" {
		if slices.Contains(next.SetByStaff, name) {
			return
		}
		if value == nil && next.SentBy != p.billing { // nothing remains of an earlier system's client
			value = new("")
		}
	}
	if value == nil || *value == *field {
		return
	}
	*field, next.Changed = *value, append(next.Changed, name)
	next.SetByStaff = slices.DeleteFunc(next.SetByStaff, func(s string) bool { return s == name })
	if p.billing == "" && *value != "" {
		next.SetByStaff = append(next.SetByStaff, name)
	}
}

// withoutBilling returns the change that clears the fields that came from billing.
func (p *profile) withoutBilling() profileChange {
	cleared := func(name string) *string {
		if slices.Contains(p.SetByStaff, name) {
			return nil
		}
		return new("")
	}
	return profileChange{Account: p.Account, Name: cleared("name"), Email: cleared("email"), Language: cleared("language")}
}
