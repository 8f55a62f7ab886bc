package fsm

import (
	"fmt"
	"slices"
)

func (op FormFleet) apply(a *applier) Result {
	if a.fleet != nil {
		return Result{Err: &Error{CodeConflict, "id", "the fleet " + a.fleet.ID + " is formed already"}}
	}
	if refused := first(
		checkID("id", op.ID),
		checkCA("ca.", &op.CA),
		checkGossipKey("gossip_key.", &op.GossipKey),
		a.checkMember("node.", &op.Node),
	); refused != nil {
		return Result{Err: refused}
	}
	op.CA.State, op.CA.Index = CACurrent, 0
	op.GossipKey.State, op.GossipKey.Index = GossipKeyPrimary, a.index
	f := a.putFleet(&Fleet{
		ID: op.ID, Epoch: 1, CAs: []CA{op.CA}, GossipKeys: []GossipKey{op.GossipKey}, FormedAt: a.Time(),
	}, EventFleetFormed)
	a.admit(&op.Node, FirstSerial, false)
	return Result{Fleet: f}
}

// putFleet replaces the fleet and emits an event. It returns the fleet without its secrets.
func (a *applier) putFleet(fleet *Fleet, event EventType) *Fleet {
	fleet.Revision = a.index
	a.setFleet(fleet)
	shown := fleet.public()
	a.emit(Event{Type: event, Fleet: shown})
	return shown
}

func (a *applier) changedFleet() (*Fleet, *Error) {
	if a.fleet == nil {
		return nil, noFleet()
	}
	f := *a.fleet
	f.CAs, f.GossipKeys = slices.Clone(f.CAs), slices.Clone(f.GossipKeys)
	return &f, nil
}

func noFleet() *Error {
	return &Error{CodeConflict, "", `there is no fleet yet; "palisade init" on the first node forms it`}
}

func (op StartCA) apply(a *applier) Result {
	ca := op.CA
	f, refused := a.changedFleet()
	if refused == nil {
		refused = checkCA("ca.", &ca)
	}
	switch {
	case refused != nil:
		return Result{Err: refused}
	case slices.ContainsFunc(f.CAs, func(c CA) bool { return c.ID == ca.ID }):
		return Result{Err: &Error{CodeConflict, "ca.id", "authority " + ca.ID + " is trusted already"}}
	case len(f.CAs) > 1:
		return Result{Err: &Error{CodeConflict, "ca", "a rotation is under way: " + a.sayAwaiting()}}
	case len(ca.Cross) == 0:
		return Result{Err: &Error{CodeInvalid, "ca.cross", "is missing: nodes that have not heard of the new authority would refuse it"}}
	}
	f.signBy(ca, a.index)
	return Result{Fleet: a.putFleet(f, EventCAStarted)}
}

// signBy makes an authority the current one. The previous ones stay trusted, but never sign again.
func (f *Fleet) signBy(ca CA, index uint64) {
	for i := range f.CAs {
		f.CAs[i].State, f.CAs[i].SealedKey = CATrusted, nil
	}
	ca.State, ca.Index = CACurrent, index
	f.CAs = append(f.CAs, ca)
}

func (op FinishCA) apply(a *applier) Result {
	f, refused := a.changedFleet()
	if refused != nil {
		return Result{Err: refused}
	}
	i := slices.IndexFunc(f.CAs, func(c CA) bool { return c.ID == op.ID })
	switch {
	case i < 0:
		return Result{Err: &Error{CodeNotFound, "id", "no authority " + quote(op.ID) + " is trusted"}}
	case f.CAs[i].State == CACurrent:
		return Result{Err: &Error{CodeConflict, "id", "authority " + op.ID + " is the current one"}}
	case len(a.AwaitingCA()) > 0:
		return Result{Err: &Error{CodeConflict, "id", a.sayAwaiting()}}
	}
	f.CAs = slices.Delete(f.CAs, i, i+1)
	return Result{Fleet: a.putFleet(f, EventCAFinished)}
}

// sayAwaiting formats the list of the nodes for which a rotation waits.
func (s *state) sayAwaiting() string {
	ids := s.AwaitingCA()
	if len(ids) == 0 {
		return "every node has a certificate of the current authority"
	}
	return "without a certificate of the current authority: " + listed(ids) +
		"; start their agents, or retire them if they are gone for good"
}

func (op AddGossipKey) apply(a *applier) Result {
	key := op.Key
	f, refused := a.changedFleet()
	if refused == nil {
		refused = checkGossipKey("key.", &key)
	}
	switch {
	case refused != nil:
		return Result{Err: refused}
	case slices.ContainsFunc(f.GossipKeys, func(k GossipKey) bool { return k.ID == key.ID }):
		return Result{Err: &Error{CodeConflict, "key.id", "there is a gossip key " + key.ID + " already"}}
	case slices.ContainsFunc(f.GossipKeys, func(k GossipKey) bool { return k.State == GossipKeyAdded }):
		return Result{Err: &Error{CodeConflict, "key", "a rotation of the gossip key is under way"}}
	case len(f.GossipKeys) >= maxGossipKeys:
		return Result{Err: &Error{CodeConflict, "key", "the rotations before have not ended yet"}}
	}
	key.State, key.Index = GossipKeyAdded, a.index
	f.GossipKeys = append(f.GossipKeys, key)
	return Result{Fleet: a.putFleet(f, EventGossipKeyChanged)}
}

func (a *applier) gossipKey(id string) (f *Fleet, at int, refused *Error) {
	if f, refused = a.changedFleet(); refused != nil {
		return nil, 0, refused
	}
	at = slices.IndexFunc(f.GossipKeys, func(k GossipKey) bool { return k.ID == id })
	if at < 0 {
		return nil, 0, &Error{CodeNotFound, "id", "there is no gossip key " + quote(id)}
	}
	return f, at, nil
}

func (op UseGossipKey) apply(a *applier) Result {
	f, at, refused := a.gossipKey(op.ID)
	switch {
	case refused != nil:
		return Result{Err: refused}
	case f.GossipKeys[at].State != GossipKeyAdded:
		return Result{Err: &Error{CodeConflict, "id", "gossip key " + op.ID + " is " + string(f.GossipKeys[at].State)}}
	case a.LastRetired() > f.GossipKeys[at].Index:
		return Result{Err: &Error{CodeConflict, "id", "a node was retired after gossip key " + op.ID + " was added, and may have it"}}
	}
	for i := range f.GossipKeys {
		if f.GossipKeys[i].State == GossipKeyPrimary {
			f.GossipKeys[i].State, f.GossipKeys[i].Index = GossipKeyOld, a.index
		}
	}
	f.GossipKeys[at].State, f.GossipKeys[at].Index = GossipKeyPrimary, a.index
	return Result{Fleet: a.putFleet(f, EventGossipKeyChanged)}
}

func (op RemoveGossipKey) apply(a *applier) Result {
	f, at, refused := a.gossipKey(op.ID)
	if refused != nil {
		return Result{Err: refused}
	}
	if f.GossipKeys[at].State == GossipKeyPrimary {
		return Result{Err: &Error{CodeConflict, "id", "gossip key " + op.ID + " is the primary one"}}
	}
	f.GossipKeys = slices.Delete(f.GossipKeys, at, at+1)
	return Result{Fleet: a.putFleet(f, EventGossipKeyChanged)}
}

func checkCA(front string, ca *CA) *Error {
	return first(
		checkID(front+"id", ca.ID),
		checkBytes(front+"certificate", ca.Certificate, 1, MaxCertificateBytes),
		checkBytes(front+"cross", ca.Cross, 0, MaxCertificateBytes),
		checkBytes(front+"sealed_key", ca.SealedKey, 1, MaxSealedBytes),
	)
}

func checkGossipKey(front string, k *GossipKey) *Error {
	return first(checkID(front+"id", k.ID), checkBytes(front+"sealed_key", k.SealedKey, 1, MaxSealedBytes))
}

func checkBytes(field string, b []byte, least, limit int) *Error {
	if len(b) < least {
		return &Error{CodeInvalid, field, "is missing"}
	}
	if len(b) > limit {
		return &Error{CodeInvalid, field, fmt.Sprintf("has %d bytes, at most %d are allowed", len(b), limit)}
	}
	return nil
}
