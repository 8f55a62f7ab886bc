package connection

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/tunnel"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/feature/apps/internal/vmport"
	"github.com/palisade/palisade/fsm"
)

// connectionEnd is a link on the node of its VM. Like a back, it calls the app's fronts, so the node needs no open port.
type connectionEnd struct {
	node   *feature.Node
	spec   connectionSpec
	key    hostapi.Key // public; the private one is only in the tunnel
	tunnel *tunnel.Tunnel
	opened time.Time
	called time.Time // when the method call last restarted the handshakes

	lock    sync.Mutex
	view    *fsm.View // the state from which allowed was computed
	allowed state.ConnectionPolicy
	until   time.Time
}

func openEnd(n *feature.Node, spec connectionSpec) (*connectionEnd, error) {
	private, err := hostapi.NewPrivateKey()
	if err != nil {
		return nil, err
	}
	e := &connectionEnd{node: n, spec: spec, key: hostapi.Public(private), opened: time.Now()}
	relay, err := vmport.Open(spec.options, e.policy)
	if err != nil {
		return nil, err
	}
	e.tunnel, err = tunnel.OpenRelay(tunnel.Options{Name: state.ConnectionID(spec.app, spec.link), Key: private, Log: n.Log}, relay)
	return e, err
}

// policy checks the newest state for each packet, so that no packet passes once this node has confirmed a block, or knows that the VM has
// another owner.
func (e *connectionEnd) policy() vmport.Policy {
	e.lock.Lock()
	defer e.lock.Unlock()
	if v := e.node.View(); v != e.view || !e.until.IsZero() && !e.node.Now().Before(e.until) {
		e.view = v
		e.allowed, e.until = Policy(v, e.spec.app, e.spec.link, e.node.Now())
	}
	return vmport.Policy(e.allowed)
}

// call makes the fronts the peers of the tunnel. It returns an error unless each of them has answered lately.
func (e *connectionEnd) call(fronts []tunnel.Peer) error {
	const maxHandshakeAge, eagerFor = 200 * time.Second, 5 * time.Second // handshakes are 2 minutes apart
	states := e.tunnel.Peers()
	silent := func(f tunnel.Peer) bool { return time.Since(states[f.Key].Handshake) > maxHandshakeAge }
	// The first handshake comes before the fronts know the new key, and WireGuard would repeat it only after 5 seconds.
	if time.Since(e.opened) < eagerFor && time.Since(e.called) >= linkEvery {
		e.called = time.Now()
		if err := e.tunnel.SetPeers(slices.DeleteFunc(slices.Clone(fronts), silent)); err != nil {
			return err
		}
	}
	if err := e.tunnel.SetPeers(fronts); err != nil {
		return err
	}
	if i := slices.IndexFunc(fronts, silent); i >= 0 {
		return fmt.Errorf("the VM's node has no tunnel to the entry host at %s yet", fronts[i].Endpoint.Addr())
	}
	if len(fronts) == 0 {
		return errors.New("the app has no entry host yet")
	}
	return nil
}
