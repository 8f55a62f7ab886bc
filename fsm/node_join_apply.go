package fsm

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/palisade/palisade/fsm/internal/table"
)

func (op CreateJoinToken) apply(a *applier) Result {
	if a.fleet == nil {
		return Result{Err: noFleet()}
	}
	if refused := first(
		checkID("id", op.ID), checkOptionalID("node", op.Node), checkText("zone", op.Zone, MaxZoneBytes),
	); refused != nil {
		return Result{Err: refused}
	}
	if op.TTL <= 0 || op.TTL > MaxJoinTokenTTL {
		return Result{Err: &Error{CodeInvalid, "ttl", fmt.Sprintf("is %s; a join token can last for at most %s",
			op.TTL, MaxJoinTokenTTL)}}
	}
	if op.Hash == [32]byte{} {
		return Result{Err: &Error{CodeInvalid, "hash", "is missing"}}
	}
	if _, known := table.Get(&a.joinTokens, []byte(op.ID)); known {
		return Result{Err: &Error{CodeConflict, "id", "there is a join token " + op.ID + " already"}}
	}
	if refused := a.checkTokenNode(&op); refused != nil {
		return Result{Err: refused}
	}
	now := a.Time()
	expired := slices.DeleteFunc(slices.Collect(table.All(&a.joinTokens)),
		func(t *JoinToken) bool { return !t.ExpiresAt.Before(now.Add(-JoinTokenKept)) })
	if table.Len(&a.joinTokens)-len(expired) >= MaxJoinTokens {
		return Result{Err: &Error{CodeTooMany, "", fmt.Sprintf("there are %d join tokens, which is the most; delete some", MaxJoinTokens)}}
	}
	for _, t := range expired {
		a.setJoinToken(t, nil)
		a.emit(Event{Type: EventJoinTokenForgotten, JoinToken: t.public()})
	}
	t := &JoinToken{
		ID: op.ID, Hash: op.Hash, Node: op.Node, Zone: op.Zone, Again: op.Again, Remote: op.Remote,
		CreatedAt: now, ExpiresAt: utc(now.Add(op.TTL)), Actor: a.actor, Revision: a.index,
	}
	return Result{JoinToken: a.putJoinToken(nil, t, EventJoinTokenCreated)}
}

// checkTokenNode checks the node for which a token is to be valid.
func (a *applier) checkTokenNode(op *CreateJoinToken) *Error {
	switch {
	case op.Again && op.Node == "":
		return &Error{CodeInvalid, "node", "is missing; a token for a node that comes back names it"}
	case op.Again && op.Zone != "":
		return &Error{CodeInvalid, "zone", "can't be given for a node that comes back; it keeps its zone"}
	case op.Again && op.Remote:
		return &Error{CodeInvalid, "remote", "can't be given for a node that comes back; use palisade node set"}
	case op.Again:
		_, refused := a.member(op.Node)
		if refused != nil {
			refused.Field = "node"
		}
		return refused
	case op.Node != "":
		return a.checkNewID("node", op.Node)
	}
	return nil
}

// putJoinToken replaces a token and emits an event. It returns the token without its secret.
func (a *applier) putJoinToken(old, token *JoinToken, event EventType) *JoinToken {
	a.setJoinToken(old, token)
	shown := token.public()
	a.emit(Event{Type: event, JoinToken: shown})
	return shown
}

func (op DeleteJoinToken) apply(a *applier) Result {
	t, ok := table.Get(&a.joinTokens, []byte(op.ID))
	if !ok {
		return Result{Err: &Error{CodeNotFound, "id", "there is no join token " + quote(op.ID)}}
	}
	a.setJoinToken(t, nil)
	shown := t.public()
	a.emit(Event{Type: EventJoinTokenDeleted, JoinToken: shown})
	return Result{JoinToken: shown}
}

func (op AdmitNode) apply(a *applier) Result {
	token, admitted, refused := a.checkAdmission(&op)
	if refused != nil {
		return Result{Err: refused}
	}
	if admitted != nil {
		return Result{Node: admitted}
	}
	if token.Zone != "" {
		op.Node.Zone = token.Zone
	}
	var n *Node
	if token.Again {
		n = a.readmit(&op.Node)
	} else {
		n = a.admit(&op.Node, a.index, token.Remote)
	}
	used := *token
	used.UsedBy, used.UsedAt, used.Revision = n.ID, a.Time(), a.index
	a.putJoinToken(token, &used, EventJoinTokenUsed)
	return Result{Node: n}
}

// checkAdmission returns the join token for an admission, and the node if the same admission has succeeded before.
func (s *state) checkAdmission(op *AdmitNode) (token *JoinToken, admitted *Node, refused *Error) {
	no := func(code Code, field, detail string) (*JoinToken, *Node, *Error) {
		return nil, nil, &Error{code, field, detail}
	}
	const create = `; "palisade join-token create" on a member makes a new one`
	if s.fleet == nil {
		return nil, nil, noFleet()
	}
	t, ok := table.Get(&s.joinTokens, []byte(op.Token))
	if !ok || t.Hash != op.Hash { // one refusal for both, so that it does not reveal whether a token id exists
		return no(CodeTokenUnknown, "token", "this fleet has no such join token: it belongs to another fleet, was deleted, or expired more than a day ago"+create)
	}
	if t.UsedBy != "" {
		if n, ok := table.Get(&s.nodes, []byte(t.UsedBy)); ok && n.ID == op.Node.ID && n.KeyHash == op.Node.KeyHash && n.Member() {
			return t, n, nil
		}
		return no(CodeTokenUsed, "token", fmt.Sprintf("the join token was used by node %s at %s; it admits only once", t.UsedBy, say(t.UsedAt))+
			create)
	}
	if now := s.Time(); !now.Before(t.ExpiresAt) {
		return no(CodeTokenExpired, "token", fmt.Sprintf("the join token ended at %s, the leader's clock says %s", say(t.ExpiresAt), say(now))+
			create)
	}
	if t.Node != "" && t.Node != op.Node.ID {
		return no(CodeTokenBound, "node.id", fmt.Sprintf("the join token is for node %s only, this one is %s", t.Node, quote(op.Node.ID))+create)
	}
	if t.Zone != "" && op.Node.Zone != "" && t.Zone != op.Node.Zone {
		return no(CodeTokenBound, "node.zone", fmt.Sprintf("the join token is for zone %s, but this node is in zone %s",
			quote(t.Zone), quote(op.Node.Zone)))
	}
	if t.Again {
		return t, nil, s.checkReturning("node.", &op.Node)
	}
	return t, nil, s.checkMember("node.", &op.Node)
}

func say(t time.Time) string { return t.Format(time.RFC3339) }

// checkReturning refuses a returning node that is not a member, or whose key is not the member's.
func (s *state) checkReturning(front string, n *Admission) *Error {
	old, ok := table.Get(&s.nodes, []byte(n.ID))
	switch {
	case !ok || old.Serial == 0:
		return &Error{CodeNotFound, front + "id", "there is no node " + quote(n.ID)}
	case !old.Member():
		return s.checkNewID(front+"id", n.ID)
	case old.KeyHash != n.KeyHash:
		return &Error{CodeConflict, front + "key_hash", "this machine does not have the key of node " + n.ID +
			": only the data directory of that node comes back under its id; retire it, and join under another one"}
	}
	return first(s.checkAdmitted(front, n), s.checkReached(front, n))
}

// checkMember refuses a new member with invalid texts, with an id that was ever admitted, with the key of any other node, or with the
// address of another member. gone has the ids of nodes that are being retired, whose addresses are free.
func (s *state) checkMember(front string, n *Admission, gone ...string) *Error {
	if refused := s.checkAdmitted(front, n); refused != nil {
		return refused
	}
	if old, ok := table.Get(&s.nodes, []byte(n.ID)); ok && old.Member() && old.Serial != 0 && old.KeyHash == n.KeyHash {
		return &Error{CodeNodeExists, front + "id", "node " + n.ID +
			` is a member, and this is its key; "palisade join-token create --node ` + n.ID + ` --again" makes the token for it`}
	}
	if refused := s.checkNewID(front+"id", n.ID); refused != nil {
		return refused
	}
	for m := range table.All(&s.nodes) {
		if m.KeyHash == n.KeyHash {
			return &Error{CodeConflict, front + "key_hash", "node " + m.ID +
				" has the same key: its data directory was copied; start with an empty one"}
		}
	}
	return s.checkReached(front, n, gone...)
}

func (s *state) checkReached(front string, n *Admission, gone ...string) *Error {
	for m := range s.Members() {
		if m.ID != n.ID && !slices.Contains(gone, m.ID) && (m.Address == n.Address || m.Gossip == n.Gossip) {
			return &Error{CodeConflict, front + "address", fmt.Sprintf("node %s has the address %s; retire it if it is gone", m.ID, n.Address)}
		}
	}
	return nil
}

// checkAdmitted refuses invalid texts, and a build that can't read the log.
func (s *state) checkAdmitted(front string, n *Admission) *Error {
	if refused := first(
		checkID(front+"id", n.ID),
		checkText(front+"name", n.Name, MaxNameBytes),
		checkText(front+"zone", n.Zone, MaxZoneBytes),
		checkAddress(front+"address", n.Address, false),
		checkAddress(front+"gossip", n.Gossip, true),
		checkGivenAddress(front+"api", n.API, false),
		checkHash(front+"key_hash", n.KeyHash),
	); refused != nil {
		return refused
	}
	if reads := max(n.Format, 1); reads < s.format {
		return &Error{CodeUpgrade, front + "format", fmt.Sprintf(
			"its build reads command formats up to %d, the fleet's log needs %d; install the fleet's version first", reads, s.format)}
	}
	return nil
}

// checkNewID refuses the id of a node that was ever admitted.
func (s *state) checkNewID(field, id string) *Error {
	n, known := table.Get(&s.nodes, []byte(id))
	switch {
	case !known || n.Serial == 0:
		return nil
	case n.State == NodeRetired:
		return &Error{CodeNodeRetired, field, "node " + id + " was retired, and ids are never used again; choose another one"}
	}
	return &Error{CodeNodeExists, field, "node " + id + " is a member; choose another id, or retire that node if it is gone"}
}

// admit adds a member after all checks.
func (a *applier) admit(m *Admission, serial uint64, remote bool) *Node {
	old, _ := table.Get(&a.nodes, []byte(m.ID))
	n := *cmp.Or(old, &Node{})
	n.ID, n.Name, n.Format = m.ID, m.Name, m.Format
	n.Membership = Membership{
		Address: m.Address, Gossip: m.Gossip, API: m.API, Zone: m.Zone, Generation: n.Generation,
		KeyHash: m.KeyHash, Serial: serial, Confirmed: serial, NotAfter: utc(m.NotAfter),
		State: NodeActive, JoinedAt: a.Time(), Remote: remote,
	}
	return a.changeNode(old, &n, EventNodeAdmitted)
}

// readmit gives a member a new certificate after all checks. As after a renewal, peers accept the previous certificate, unless it has
// expired, until the node confirms the new one.
func (a *applier) readmit(m *Admission) *Node {
	old, _ := table.Get(&a.nodes, []byte(m.ID))
	n := *old
	n.Format, n.Address, n.Gossip, n.API = m.Format, m.Address, m.Gossip, m.API
	n.Serial, n.NotAfter = a.index, utc(m.NotAfter)
	return a.changeNode(old, &n, EventNodeRenewed)
}

func (a *applier) changeNode(old, node *Node, event EventType) *Node {
	node.Revision = a.index
	a.setNode(old, node)
	a.emit(Event{Type: event, Node: node})
	return node
}

// member returns a node that was admitted and not retired.
func (s *state) member(id string) (*Node, *Error) {
	n, ok := table.Get(&s.nodes, []byte(id))
	switch {
	case !ok || n.Serial == 0:
		return nil, &Error{CodeNotFound, "id", "there is no node " + quote(id)}
	case !n.Member():
		return nil, &Error{CodeNodeRetired, "id", "node " + id + " was retired"}
	}
	return n, nil
}

func (op RenewNode) apply(a *applier) Result {
	old, refused := a.member(op.ID)
	switch {
	case refused != nil:
		return Result{Err: refused}
	case op.Using < old.Confirmed || op.Using > old.Serial:
		return Result{Err: &Error{CodeStale, "using", fmt.Sprintf("certificate %d of node %s is not its newest one", op.Using, op.ID)}}
	case op.KeyHash == [32]byte{}:
		return Result{Err: &Error{CodeInvalid, "key_hash", "is missing"}}
	}
	for m := range table.All(&a.nodes) {
		if m.KeyHash == op.KeyHash && m.ID != op.ID {
			return Result{Err: &Error{CodeConflict, "key_hash", "node " + m.ID + " has the same key"}}
		}
	}
	node := *old
	node.Serial, node.Confirmed, node.KeyHash, node.NotAfter = a.index, op.Using, op.KeyHash, utc(op.NotAfter)
	return Result{Node: a.changeNode(old, &node, EventNodeRenewed)}
}

func (op ConfirmNode) apply(a *applier) Result {
	old, refused := a.member(op.ID)
	switch {
	case refused != nil:
		return Result{Err: refused}
	case op.Serial < old.Confirmed || op.Serial > old.Serial:
		return Result{Err: &Error{CodeStale, "serial", fmt.Sprintf("certificate %d of node %s is not its newest one", op.Serial, op.ID)}}
	case op.Serial == old.Confirmed:
		return Result{Node: old}
	}
	node := *old
	node.Confirmed = op.Serial
	return Result{Node: a.changeNode(old, &node, EventNodeRenewed)}
}

func checkOptionalID(field, id string) *Error {
	if id == "" {
		return nil
	}
	return checkID(field, id)
}

// CheckAddress returns an error unless the text is a host:port that other nodes can connect to.
func CheckAddress(s string) error {
	return refusal(checkAddress("", s, false))
}

// checkAddress checks a host:port that other nodes connect to. With numeric, the host must be an IP address.
func checkAddress(field, s string, numeric bool) *Error {
	if s == "" {
		return &Error{CodeInvalid, field, "is missing"}
	}
	if refused := checkText(field, s, MaxAddressBytes); refused != nil {
		return refused
	}
	host, port, err := net.SplitHostPort(s)
	n, bad := strconv.ParseUint(port, 10, 16)
	ip, none := netip.ParseAddr(host)
	switch {
	case err != nil || bad != nil || n == 0 || host == "" || numeric && none != nil || none != nil && checkID("", host) != nil:
		return &Error{CodeInvalid, field, quote(s) + ` is not a valid address and port, which look like "192.0.2.1:7701"`}
	case none == nil && (ip.IsUnspecified() || ip.IsMulticast()):
		return &Error{CodeInvalid, field, s + " is not an address that others can reach"}
	}
	return nil
}

// checkReported checks the addresses that a node reports about itself.
func checkReported(m *Membership) *Error {
	return first(
		checkGivenAddress("address", m.Address, false),
		checkGivenAddress("gossip", m.Gossip, true),
		checkGivenAddress("api", m.API, false),
	)
}

// checkGivenAddress is checkAddress for a field that may be empty.
func checkGivenAddress(field, s string, numeric bool) *Error {
	if s == "" {
		return nil
	}
	return checkAddress(field, s, numeric)
}

// reported keeps in m only what a node may set with PutNode: its addresses and its generation. It takes all other fields, and addresses
// that m lacks, from report, which is the stored membership.
func (m *Membership) reported(report *Membership) {
	own := *m
	*m = *report
	m.Address, m.Gossip, m.API = cmp.Or(own.Address, report.Address), cmp.Or(own.Gossip, report.Gossip), cmp.Or(own.API, report.API)
	m.Generation = max(own.Generation, report.Generation)
}
