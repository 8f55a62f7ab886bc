package recovery

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// expiryMargin exceeds the time between the call of Credentials and the use of its ops.
const expiryMargin = time.Minute

// CredentialChanges keeps a restore from admitting anybody whom the fleet has locked out since the backup.
type CredentialChanges struct {
	// Revoked describes, for people, the credentials of the backup that are deleted or replaced.
	Revoked []string
	// Unconfirmed has the credentials that admit nobody until root confirms them.
	Unconfirmed []Unconfirmed
	// Ops make these changes, and end sessions. Apply them after the raise to fsm.Floor.
	Ops []fsm.Op
}

// Unconfirmed is a credential that waits for root's confirmation, with the reason.
type Unconfirmed struct {
	shared.Credential
	Why string `json:"why"`
	// Billing is true for a token that reports for billing. While it waits, customers who pay stay blocked.
	Billing bool `json:"reports_for_billing,omitempty"`
}

// Credentials compares the credentials of the restored state (to) with those of the old one (from), which may be nil. It never carries
// over a credential that only the old state has, because an intruder may be the reason for the restore.
func Credentials(from, to *fsm.View, now time.Time) CredentialChanges {
	c := credentialComparison{from: from, to: to, now: now}
	if to.Time().After(now) {
		c.now = to.Time() // the state's time never goes back
	}
	if from == nil || from.Index() < to.Index() {
		c.withoutNewerState()
		return c.out
	}
	c.sameEpoch = epoch(from) == epoch(to)
	for s := range to.Sessions("") { // first, because a change of a user ends sessions too
		if _, open := from.Session(s.ID); !open {
			c.do(fsm.EndSessions{ID: s.ID})
		}
	}
	for t := range to.Tokens("") {
		c.token(t)
	}
	for u := range to.Users("") {
		c.user(u)
	}
	c.objects()
	c.signedURLs()
	return c.out
}

type credentialComparison struct {
	from, to *fsm.View
	now      time.Time
	// sameEpoch is false if the old state may descend from an earlier backup. Then it can lack credentials that nobody has deleted.
	sameEpoch bool
	out       CredentialChanges
}

func (c *credentialComparison) do(ops ...fsm.Op) { c.out.Ops = append(c.out.Ops, ops...) }

func (c *credentialComparison) revoke(what string, ops ...fsm.Op) {
	c.out.Revoked = append(c.out.Revoked, what)
	c.do(ops...)
}

// suspend makes a credential wait for root's confirmation.
func (c *credentialComparison) suspend(credential shared.Credential, why string) {
	waiting := Unconfirmed{Credential: credential, Why: why}
	if t, known := c.to.Token(credential.Name); known && credential.Type == "token" {
		waiting.Billing = syncstate.ReportsForBilling(c.to, t)
	}
	c.out.Unconfirmed = append(c.out.Unconfirmed, waiting)
	c.do(shared.Unconfirmed.Put(credential.ID(), credential, nil))
	if credential.Type == "user" {
		c.do(fsm.EndSessions{User: credential.Name})
	}
}

const (
	noNewerState   = "it has the role %s, and no newer state on this disk shows whether it was revoked"
	otherEpoch     = "the state on this disk lacks it, but belongs to another epoch"
	neverConfirmed = "it has not been confirmed since an earlier restore"
)

// waitsForRoot reports whether a role's credentials need confirmation if nothing shows whether they were revoked. The exceptions only read,
// or do one narrow job that must go on. They are listed so that a new role waits.
func waitsForRoot(role fsm.Scope) bool {
	return !slices.Contains([]fsm.Scope{
		fsm.ScopeBilling, fsm.ScopeReporter, fsm.ScopeBlocker, fsm.ScopeAuditor, fsm.ScopeViewer, fsm.ScopeMetrics,
	}, role)
}

func (c *credentialComparison) withoutNewerState() {
	for s := range c.to.Sessions("") {
		c.do(fsm.EndSessions{ID: s.ID})
	}
	for t := range c.to.Tokens("") {
		if waitsForRoot(t.Scope) {
			c.suspend(shared.TokenCredential(t), fmt.Sprintf(noNewerState, t.Scope))
		}
	}
	for u := range c.to.Users("") {
		if waitsForRoot(u.Scope) {
			c.suspend(shared.UserCredential(u), fmt.Sprintf(noNewerState, u.Scope))
		}
	}
}

// missing handles a credential that the old state lacks.
func (c *credentialComparison) missing(credential shared.Credential, deletion fsm.Op) {
	if c.sameEpoch {
		c.revoke(credential.Type+" "+credential.Name+" stays deleted", deletion)
	} else {
		c.suspend(credential, otherEpoch)
	}
}

func (c *credentialComparison) token(restored *fsm.Token) {
	credential, name := shared.TokenCredential(restored), restored.Name
	latest, known := c.from.Token(name)
	if !known || !latest.CreatedAt.Equal(restored.CreatedAt) {
		c.missing(credential, fsm.DeleteToken{Name: name})
		return
	}
	changed := latest.Revision > restored.Revision
	rotated := changed && latest.Hash != restored.Hash
	if rotated && latest.Expired(c.now.Add(expiryMargin)) { // an expired token can't be rotated
		c.revoke("token "+name+" is deleted: its secret was replaced, and the new one has expired", fsm.DeleteToken{Name: name})
		return
	}
	hasEnded := func(s fsm.OldSecret) bool { return !s.Expired(c.now) && c.overlapOf(latest, s.Hash) == 0 }
	if changed && slices.ContainsFunc(restored.OldSecrets, hasEnded) {
		c.revoke("the old secrets of token "+name+" stay invalid", fsm.FinishRotation{Name: name})
	}
	if rotated {
		c.revoke("token "+name+" keeps the secret that it got at "+stamp(latest.RotatedAt), fsm.RotateToken{
			Name: name, Hash: latest.Hash, Overlap: c.overlapOf(latest, restored.Hash), SetExpiry: true, ExpiresAt: latest.ExpiresAt,
		})
	}
	switch {
	case credential.IsUnconfirmed(c.from):
		c.suspend(credential, neverConfirmed)
	case rotated && !strings.HasPrefix(latest.RotatedBy, "unix:"): // root's own rotation needs no confirmation
		c.suspend(credential, latest.RotatedBy+" has given it a new secret since the backup")
	}
}

// overlapOf returns how long an old secret of a token is still valid.
func (c *credentialComparison) overlapOf(t *fsm.Token, hash [32]byte) time.Duration {
	for _, s := range t.OldSecrets {
		if s.Hash == hash {
			return min(max(s.ExpiresAt.Sub(c.now), 0), s.ExpiresAt.Sub(s.ReplacedAt)) // this node's clock may be behind
		}
	}
	return 0
}

func (c *credentialComparison) user(restored *fsm.User) {
	credential, name := shared.UserCredential(restored), restored.Name
	latest, known := c.from.User(name)
	if !known || !latest.CreatedAt.Equal(restored.CreatedAt) {
		c.missing(credential, fsm.DeleteUser{Name: name})
		return
	}
	changed, why := latest.Revision > restored.Revision, ""
	if changed && slices.Index(fsm.Scopes(), latest.Scope) > slices.Index(fsm.Scopes(), restored.Scope) {
		c.revoke("user "+name+" keeps the narrower role "+string(latest.Scope), fsm.PutUser{Name: name, Scope: latest.Scope})
	}
	if changed && !latest.Codes.Since.Equal(restored.Codes.Since) {
		c.replaceCodes(latest)
		why = "the one-time codes were changed since the backup"
	} else {
		c.spendRecoveryCodes(latest, restored)
	}
	if changed && latest.Password != restored.Password {
		c.revoke("user "+name+" keeps the newer password",
			fsm.PutUser{Name: name, Password: latest.Password, ChangePassword: latest.ChangePassword})
		why = "the password was changed since the backup"
	}
	if credential.IsUnconfirmed(c.from) {
		why = neverConfirmed
	}
	if why != "" {
		c.suspend(credential, why)
	}
}

// replaceCodes gives a user the one-time codes of the old state, or none if they may need a seal key that the backup lacks.
func (c *credentialComparison) replaceCodes(latest *fsm.User) {
	newer, _ := c.from.Fleet()
	backup, _ := c.to.Fleet()
	if latest.Codes.Since.IsZero() || newer.SealKey.Index != backup.SealKey.Index {
		c.revoke("user "+latest.Name+" has no one-time codes", fsm.PutCodes{User: latest.Name})
		return
	}
	c.revoke("user "+latest.Name+" keeps the newer one-time codes",
		fsm.PutCodes{User: latest.Name, Sealed: latest.Codes.Sealed, Step: latest.Codes.Step, Recovery: latest.Codes.Recovery})
}

// spendRecoveryCodes removes the recovery codes that were used since the backup.
func (c *credentialComparison) spendRecoveryCodes(latest, restored *fsm.User) {
	codes := restored.Codes
	isSpent := func(code [32]byte) bool { return !slices.Contains(latest.Codes.Recovery, code) }
	left := slices.DeleteFunc(slices.Clone(codes.Recovery), isSpent)
	if latest.Codes.Since.Equal(codes.Since) && len(left) < len(codes.Recovery) {
		c.do(fsm.PutCodes{User: restored.Name, Sealed: codes.Sealed, Step: max(codes.Step, latest.Codes.Step), Recovery: left})
	}
}

// emptyObject is the data of an object that objects.RevokeByEmptying has revoked.
const emptyObject = "{}"

// objects revokes the deleted credentials of features, such as customers' tokens.
func (c *credentialComparison) objects() {
	for kind := range objects.Kinds() {
		if kind.Credential == 0 {
			continue
		}
		for o := range kind.Objects(c.to) {
			what := kind.Name() + " " + o.Data + " stays revoked"
			if r := readRecord(c.to, kind, o.ID); r != nil && kind.Restore != nil {
				what = r.title() + " stays deleted"
			}
			switch latest, known := kind.Object(c.from, o.ID); {
			case o.Data == emptyObject:
			case !known && kind.Credential == objects.RevokeByDeleting:
				c.revoke(what, kind.Delete(o.ID, 0))
			case !known && c.sameEpoch, known && latest.Data == emptyObject:
				c.revoke(what, fsm.PutObject{Kind: kind.Name(), ID: o.ID, Data: emptyObject})
			}
		}
	}
}

// signedURLs carries over the revocations of customers' signed URLs.
func (c *credentialComparison) signedURLs() {
	for o, latest := range shared.Revocations.All(c.from) {
		if restored, _ := shared.Revocations.Get(c.to, o.ID); latest.Until.After(restored.Until) {
			c.revoke("the signed URLs of account "+latest.Account+" stay revoked", shared.Revocations.Put(o.ID, latest, nil))
		}
	}
}
