package peer

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/internal/pki"
)

// Witnesses is the number of peers that a starting node contacts first, and the number that must refuse it before it believes them. A
// single one may be compromised.
const Witnesses = 2

// Headers of every call and answer.
const (
	selfHeader    = "Palisade-Self"        // epoch, generation and instance
	proofHeader   = "Palisade-Epoch-Proof" // node and signature; absent in the first epoch
	crossHeader   = "Palisade-Cross"       // the CA's cross certificate, with which a node that has missed a rotation verifies the proof
	addressHeader = "Palisade-Address"     // where the caller is reached
	refusalHeader = "Palisade-Refusal"     // why the caller is refused: one of the values below
)

// Values of refusalHeader.
const (
	refusedEpoch = "epoch"
	refusedCopy  = "copy"
	refusedYet   = "undecided"
)

// Contacts decides which nodes this one accepts: those of its own epoch, and of each node only the newest incarnation. It is asked with
// each call and each connection of raft.
//
// A data directory may be copied, and two nodes with one identity would have two votes. So each start of an agent is counted on its disk
// (the generation) and gets a random number (the instance). Both together are an incarnation. A node with a lower count than the known one
// is a copy. So is a node with the same count and another instance, because one disk never gives a count twice.
//
// If the count is higher, this node calls the registered address of the other node. If the earlier incarnation answers there, the new one
// is the copy. If something accepts connections there but does not answer, it may be the original on a busy machine, so the new one is
// refused for now. If nothing is there, the new one is accepted, but not confirmed: the address is checked again every few seconds while
// the node calls. Otherwise nodes that could not reach the original would accept the copy for good.
//
// Two cases are not covered: a disk that was set back to an older state with the same count of starts, and a copy that is started while
// the original can't be reached. The copy then replaces the original, as if the original had moved to another address, and the original is
// refused when it comes back.
type Contacts struct {
	opts *Options
	cut  func() // closes the connections of nodes that are not accepted any more

	mu           sync.Mutex
	mine         Greeting
	incarnations map[string]knownIncarnation
	rejecting    map[string]bool          // nodes that refuse this node's certificate
	accepting    map[string]bool          // by node that answered: whether it accepts this node; if not, it takes this node for a copy
	doubts       map[string]chan struct{} // by node: closed when the running check of its address has ended
	setBack      sync.Map                 // by node: whether its last contact had an outdated count of starts
}

// knownIncarnation is the accepted incarnation of a node.
type knownIncarnation struct {
	identity.Incarnation
	// confirmed reports that the incarnation answered at the address of its node. If it is false, nothing answered there, so the earlier
	// incarnation may still run out of this node's reach, and come back.
	confirmed bool
	asked     time.Time // when its address was last called
}

// askAgain is how often the address of an unconfirmed incarnation is checked, as long as that incarnation calls this node.
const askAgain = 5 * time.Second

func newContacts(o *Options, cut func()) *Contacts {
	return &Contacts{
		opts: o, cut: cut, incarnations: map[string]knownIncarnation{}, rejecting: map[string]bool{}, accepting: map[string]bool{},
		doubts: map[string]chan struct{}{},
	}
}

// Introduce sets the epoch and the incarnation that this node sends with each contact.
func (c *Contacts) Introduce(epoch uint64, n identity.Incarnation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mine = Greeting{Epoch: epoch, Incarnation: n}
}

// Self returns the epoch and the incarnation of this node.
func (c *Contacts) Self() Greeting {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mine
}

// meet decides whether to accept a node that contacts this one. The error is a *refusal. meet may call the node's address, so it can block
// until ctx ends. h has the headers of the call, and is nil for a raft connection.
func (c *Contacts) meet(ctx context.Context, id string, s Greeting, h http.Header) error {
	switch epoch := c.Self().Epoch; {
	case s.Epoch > epoch:
		c.heardOf(id, s.Epoch, h)
		return &refusal{refusedEpoch, fmt.Sprintf("this node is still at epoch %d", epoch)}
	case s.Epoch < epoch:
		return &refusal{refusedEpoch, fmt.Sprintf("the fleet continues under epoch %d; epoch %d has ended", epoch, s.Epoch)}
	}
	for {
		done, err := c.look(id, s.Incarnation)
		if done || err != nil {
			c.setBack.Store(id, err != nil)
			return err
		}
		wait, first := c.doubt(id)
		if !first {
			select {
			case <-wait:
				continue
			case <-ctx.Done():
				return errUndecided
			}
		}
		return c.resolve(ctx, id, s.Incarnation, wait)
	}
}

// resolve calls the node's address to find out whether its earlier incarnation still runs.
func (c *Contacts) resolve(ctx context.Context, id string, l identity.Incarnation, wait chan struct{}) error {
	now, err := c.opts.Ask(ctx, id)
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.doubts, id)
	close(wait)
	known, met := c.incarnations[id]
	switch {
	case err == nil && now != l:
		if !known.confirmed || now.Generation >= known.Generation {
			c.accept(id, knownIncarnation{now, true, time.Now()})
		}
		return copyOf(id, "it runs elsewhere at this moment, where the fleet reaches it")
	case err == nil:
		c.accept(id, knownIncarnation{l, true, time.Now()})
		return nil
	case ctx.Err() != nil, errors.Is(err, ErrNoAnswer): // fails closed
		return errUndecided // a caller that is gone or a missing answer says nothing about the other incarnation
	case met && l.Generation <= known.Generation:
		return known.before(id, l)
	}
	c.accept(id, knownIncarnation{l, false, time.Now()})
	return nil
}

// accept accepts this incarnation from now on, and no other of the same node. The caller holds mu.
func (c *Contacts) accept(id string, b knownIncarnation) {
	previous, met := c.incarnations[id]
	c.incarnations[id] = b
	c.setBack.Delete(id)
	if met && previous.Incarnation != b.Incarnation {
		c.opts.Spawn(func(context.Context) { c.cut() })
	}
}

var (
	// errUndecided refuses a contact for now.
	errUndecided = &refusal{refusedYet, "whether this is a copy is not known yet"}
	// ErrNoAnswer is the error if something accepts connections at a node's address but does not say which node it is.
	ErrNoAnswer = errors.New("something accepts connections at the node's address but does not answer")
)

// look decides whether to accept an incarnation, from what this node already knows. It returns false if the node's address must be called
// first.
func (c *Contacts) look(id string, l identity.Incarnation) (done bool, err error) {
	floor := c.opts.Starts(id)
	c.mu.Lock()
	defer c.mu.Unlock()
	known, met := c.incarnations[id]
	switch {
	case l.Generation < floor: // even if it was accepted when this node's state was older
		return true, older(id, floor, l)
	case met && known.Incarnation == l:
		if !known.confirmed && time.Since(known.asked) > askAgain {
			known.asked = time.Now()
			c.incarnations[id] = known
			c.opts.Spawn(func(ctx context.Context) { c.askFor(ctx, id, l) })
		}
		return true, nil
	case met && known.confirmed && l.Generation <= known.Generation:
		return true, known.before(id, l)
	}
	return false, nil
}

// askFor checks the address of an unconfirmed incarnation again.
func (c *Contacts) askFor(ctx context.Context, id string, l identity.Incarnation) {
	now, err := c.opts.Ask(ctx, id)
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil && c.incarnations[id].Incarnation == l {
		c.accept(id, knownIncarnation{now, true, time.Now()})
	}
}

// mustCut reports whether an open connection of an incarnation must be closed.
func (c *Contacts) mustCut(id string, l identity.Incarnation) bool {
	floor := c.opts.Starts(id)
	c.mu.Lock()
	defer c.mu.Unlock()
	known, met := c.incarnations[id]
	return l.Generation < floor || met && known.Incarnation != l
}

// before returns the error for an incarnation that is refused because it is not newer than b.
func (b knownIncarnation) before(id string, l identity.Incarnation) error {
	if l.Generation == b.Generation {
		return copyOf(id, fmt.Sprintf("its start %d was seen before", l.Generation))
	}
	return older(id, b.Generation, l)
}

func older(id string, starts uint64, l identity.Incarnation) error {
	return copyOf(id, fmt.Sprintf("it was started %d times, this is its start %d", starts, l.Generation))
}

// Newest returns the generation of the newest known incarnation of a node, 0 if there is none.
func (c *Contacts) Newest(id string) (generation uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.incarnations[id].Generation
}

func (c *Contacts) doubt(id string) (wait chan struct{}, first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if wait, going := c.doubts[id]; going {
		return wait, false
	}
	wait = make(chan struct{})
	c.doubts[id] = wait
	return wait, true
}

func copyOf(id, why string) error {
	return &refusal{refusedCopy, fmt.Sprintf(
		"this is a copy of node %s, or its data directory was set back: %s. %s; retire node %s if it is gone. %s",
		id, why, outside, id, setBackAdvice(id))}
}

// heardOf handles the claim that a node is in a higher epoch. Without the signature of the authority it is ignored.
func (c *Contacts) heardOf(id string, epoch uint64, h http.Header) {
	proof := parseProof(epoch, h.Get(proofHeader))
	if proof == nil || proof.Epoch <= c.Self().Epoch {
		return
	}
	trust := pki.Trust{Fleet: c.opts.Identity.Fleet(), Authorities: c.opts.Members.Now().Trusted}
	cross, _ := base64.StdEncoding.DecodeString(h.Get(crossHeader)) // WithNext ignores what is malformed
	if trust.WithNext(cross).VerifyEpoch(proof) != nil {
		return
	}
	if err := c.opts.Members.Continue(proof.Epoch, id, h.Get(addressHeader)); err != nil {
		c.opts.End(err)
		return
	}
	if err := c.opts.Identity.FollowEpoch(proof); err != nil {
		c.opts.End(err)
		return
	}
	c.opts.End(&SupersededError{Epoch: proof.Epoch, From: id})
}

// addHeaders adds the epoch, the incarnation and the address of this node to a call.
func (c *Contacts) addHeaders(h http.Header) {
	h.Set(selfHeader, c.Self().header())
	if p := c.opts.Identity.EpochProof(); p != nil {
		h.Set(proofHeader, proofText(p))
		if cross := c.opts.Identity.Cross(); cross != nil { // the TLS connection may be older than this certificate
			h.Set(crossHeader, base64.StdEncoding.EncodeToString(cross))
		}
	}
	if me, ok := c.opts.Members.Peer(c.opts.Members.Self); ok {
		h.Set(addressHeader, me.Address)
	}
}

// checkCaller decides by the headers of a call whether to accept the caller.
func (c *Contacts) checkCaller(ctx context.Context, from string, h http.Header) error {
	s, err := parseGreeting(h.Get(selfHeader))
	if err != nil {
		return err
	}
	if err := c.meet(ctx, from, s, h); err != nil {
		return err
	}
	if conn, ok := ctx.Value(connKey{}).(*peerConn); ok {
		conn.incarnation.CompareAndSwap(nil, &s.Incarnation)
	}
	if c.mustCut(from, s.Incarnation) { // refused meanwhile, when cut did not know the incarnation of this connection yet
		return errUndecided
	}
	return nil
}

// noteFailure records a failed call. The alert "bad certificate" is the only sign that a peer refuses this node's certificate.
func (c *Contacts) noteFailure(id string, err error) {
	const alert = "remote error: tls: bad certificate"
	if !strings.Contains(err.Error(), alert) { // crypto/tls has no type for it
		return
	}
	if time.Now().Before(c.opts.Identity.Certificate().NotBefore) {
		return // it was signed while the clock was ahead. If this is the only voter, it must keep running to replace it
	}
	c.mu.Lock()
	c.rejecting[id] = true
	n, known := len(c.rejecting), slices.Contains(slices.Collect(maps.Values(c.accepting)), true)
	c.mu.Unlock()
	if n > len(c.opts.Members.Now().Others(c.opts.Members.Self))/2 {
		c.opts.End(&RefusedError{Why: c.whyStrange(), Known: known})
	}
}

// whyStrange returns the error text for a node whose certificate most others refuse.
func (c *Contacts) whyStrange() string {
	if c.opts.Identity.Expired() {
		return fmt.Sprintf("the certificate of node %s expired at %s, while it was offline. Its kernel keeps enforcing its last blocks. To keep this node: "+
			"\"palisade join-token create --node %s --again\" on a member, then \"palisade join ADDRESS --token-file FILE\" here",
			c.opts.Members.Self, c.opts.Identity.Certificate().NotAfter.Format(time.RFC3339), c.opts.Members.Self)
	}
	return "most other nodes refuse the certificate of node " + c.opts.Members.Self +
		": it was retired while it was offline, or it belongs to another fleet, unless a clock is wrong. " + outside
}

// noteAnswer records the headers of an answer, and the text of a refusal.
func (c *Contacts) noteAnswer(from string, h http.Header, text string) {
	word := h.Get(refusalHeader)
	refuses := word == refusedCopy
	c.mu.Lock()
	delete(c.rejecting, from)
	if word != refusedYet { // "undecided" is not an answer
		c.accepting[from] = !refuses
	}
	c.mu.Unlock()
	s, err := parseGreeting(h.Get(selfHeader))
	if err != nil {
		return
	}
	if s.Epoch > c.Self().Epoch {
		c.heardOf(from, s.Epoch, h)
	}
	if refuses && c.outvoted() {
		c.opts.End(&RefusedError{Why: text})
	}
}

// outvoted reports whether most nodes that answered take this one for a copy. While there are others to ask, a single node is not believed,
// because it may be compromised.
func (c *Contacts) outvoted() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	refuse := 0
	for _, takes := range c.accepting {
		if !takes {
			refuse++
		}
	}
	return 2*refuse > len(c.accepting) && refuse >= min(Witnesses, len(c.opts.Members.Now().Others(c.opts.Members.Self)))
}

// SupersededError ends Run on a node that has heard that the fleet continues under a higher epoch. The identity already has the new epoch.
// The next Run sets the store aside and rejoins.
type SupersededError struct {
	Epoch uint64
	From  string // the node that said so
}

func (e *SupersededError) Error() string {
	return fmt.Sprintf("node %s says that the fleet continues under epoch %d: this node sets its old store aside and rejoins",
		e.From, e.Epoch)
}

// RefusedError ends Run on a node that the fleet refuses for good. Its kernel goes on enforcing.
type RefusedError struct {
	Why   string
	Known bool // other nodes have accepted this incarnation before
}

func (e *RefusedError) Error() string { return e.Why }

// NewRetiredError returns the error for a node that was retired; at is zero if the time is not known.
func NewRetiredError(id string, at time.Time) *RefusedError {
	suffix := ""
	if !at.IsZero() {
		suffix = " at " + at.Format(time.RFC3339)
	}
	return &RefusedError{Why: fmt.Sprintf("node %s was retired%s: the other nodes refuse it. %s", id, suffix, outside)}
}

// NewLeftBehindError returns the error for a node that knows of a later epoch, and that no member has let in.
func NewLeftBehindError(id string, epoch uint64) *RefusedError {
	return &RefusedError{Known: true, Why: fmt.Sprintf(
		"the fleet continues under epoch %d without node %s: it was retired, unless it rejoins once it reaches a member. %s",
		epoch, id, outside)}
}

// outside is the advice in errors for a node that the fleet refuses.
const outside = "Its kernel keeps enforcing its last blocks. " +
	"To use this machine again, stop the agent, move the data directory aside and join under a new id"
