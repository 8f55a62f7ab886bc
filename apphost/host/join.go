package host

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"time"

	"github.com/palisade/palisade/apphost/container"
	"github.com/palisade/palisade/apphost/entryhost"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/tunnel"
)

const (
	testTime    = time.Minute
	measureTime = 20 * time.Second
)

// Joined is what "palisade host join" has found out.
type Joined struct {
	hostapi.Offer             // what is lent
	Way           tunnel.Path // to the nearest front; the zero value if there is none
	NoWay         error       // why no front answers
}

// Join tests whether this machine can run apps or be a front, joins the fleet of the token, and measures the way to its fronts. It can be
// called again after an error.
func Join(ctx context.Context, folder, text string, offered hostapi.Offer) (Joined, error) {
	lends, fronts, err := join(ctx, folder, text, offered)
	j := Joined{Offer: lends}
	if err != nil {
		return j, err
	}
	ctx, cancel := context.WithTimeout(ctx, measureTime)
	defer cancel()
	for _, f := range fronts {
		way, err := tunnel.Measure(ctx, f)
		if err != nil {
			j.NoWay = err
		} else if !j.Way.Front.IsValid() || way.RoundTrip < j.Way.RoundTrip {
			j.Way = way
		}
	}
	if j.Way.Front.IsValid() {
		j.NoWay = nil
	}
	return j, nil
}

func join(ctx context.Context, folder, text string, offered hostapi.Offer) (hostapi.Offer, []netip.Addr, error) {
	d := dir(folder)
	token, err := hostapi.ParseToken(text)
	if err != nil {
		return offered, nil, err
	}
	if os.Geteuid() != 0 {
		return offered, nil, errors.New("run this as root: it makes containers and tunnels")
	}
	if err := d.make(); err != nil {
		return offered, nil, err
	}
	m, err := d.membership()
	if err != nil && !errors.Is(err, errNoHost) {
		return offered, nil, err
	}
	if m.Ready {
		return offered, nil, fmt.Errorf(`this machine is the host %s of a fleet already; "palisade host leave" ends that`, m.Host)
	}
	if offered, err = offer(d, offered); err != nil {
		return offered, nil, err
	}
	request := hostapi.JoinRequest{Offer: offered, Arch: runtime.GOARCH, Kernel: kernel()}
	if request.Name, err = os.Hostname(); err != nil {
		return offered, nil, err
	}
	if err := try(ctx, d, token.Role); err != nil {
		return offered, nil, err
	}
	if token.Role == hostapi.RoleFront {
		request.IPv6 = entryhost.IPv6()
	} else {
		if request.Runtime, err = container.Runtime(ctx); err != nil {
			return offered, nil, err
		}
	}
	if m.Token == "" || len(m.Key) == 0 { // otherwise keep them: an earlier attempt may have joined with them
		key, err := hostapi.NewPrivateKey()
		if err != nil {
			return offered, nil, err
		}
		m.Token, m.Key = hostapi.NewSecret(), key.Bytes()
	}
	m.Nodes, m.Pins, m.Role, m.Offer = token.Nodes, []hostapi.Hash{token.Pin}, token.Role, offered
	if err := d.save("membership.json", m); err != nil {
		return offered, nil, err
	}
	request.Token = hostapi.SecretHash(m.Token)
	if request.Key, err = m.public(); err != nil {
		return offered, nil, err
	}
	a, err := hostapi.Join(ctx, token, request)
	if err != nil {
		return offered, nil, fmt.Errorf("join the fleet: %w", err)
	}
	m.Host, m.Ready = a.Host, true
	return offered, a.Fronts, d.save("membership.json", m)
}

// try tests whether this machine can do what its role needs.
func try(ctx context.Context, d dir, role string) error {
	ctx, cancel := context.WithTimeout(ctx, testTime)
	defer cancel()
	if role == hostapi.RoleFront {
		return tryFront()
	}
	return tryBack(ctx, d)
}

func (m membership) public() (hostapi.Key, error) {
	k, err := m.private()
	if err != nil {
		return hostapi.Key{}, err
	}
	return hostapi.Public(k), nil
}
