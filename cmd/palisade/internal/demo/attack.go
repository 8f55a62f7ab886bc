package demo

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/feature/sense"
	"github.com/palisade/palisade/internal/util/loop"
)

// The flood is small, so that emulated VMs on a laptop survive it. The VM's threshold is lowered to match.
const (
	floodRate      = 1000 // packets a second, at most
	floodThreshold = 300
	floodBurst     = 50
	// echoLimit is how long the client waits for an answer before it takes its connection for broken.
	echoLimit = time.Minute
)

// The numbers of the outside host's further addresses. Its own is protected, so it would not show how strangers are treated.
const clientHost, attackerHost = 1, 2

// Attack is a flood from the demo's outside host against one of its VMs, beside a client with a TCP connection to that VM.
type Attack struct {
	Fleet  *fleet.Fleet
	Victim fleet.Guest
	Limit  time.Duration
	Report func(line string)
}

// Run ends after Limit, or when the VM has moved and has answered the client from its new node.
func (a Attack) Run(ctx context.Context) error {
	client, err := a.dial(ctx, clientHost, "tcp", "7")
	if err != nil {
		return fmt.Errorf("%s does not answer; see whether it is blocked with: palisade vm show %[1]s (%w)", a.Victim.Name, err)
	}
	defer client.Close()
	attacker, err := a.dial(ctx, attackerHost, "udp", "9")
	if err != nil {
		return err
	}
	defer attacker.Close()
	// The lowered threshold stays after the attack.
	if _, err := a.Fleet.Palisade(ctx, "incident", "thresholds", "--vm", a.Victim.VM, fmt.Sprint("flood_in=", floodThreshold)); err != nil {
		return err
	}
	a.Report(fmt.Sprintf("a client is connected to %s on %s", a.Victim.Name, a.Victim.Node))
	a.Report(fmt.Sprintf("flooding it with %d packets a second; its threshold flood_in is now %d", floodRate, floodThreshold))
	var sender sync.WaitGroup
	defer sender.Wait()
	flooding, stop := context.WithTimeout(ctx, a.Limit)
	defer stop()
	sender.Go(func() { flood(flooding, attacker) })
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()
	if err := a.watch(flooding, client); ctx.Err() == nil {
		return err
	}
	return ctx.Err()
}

// dial opens a socket in the namespace of the outside host, from which no packet can leave the demo.
func (a Attack) dial(ctx context.Context, host int, network, port string) (conn net.Conn, err error) {
	source, err := a.Fleet.AddStranger(ctx, host)
	if err != nil {
		return nil, err
	}
	var local net.Addr = &net.TCPAddr{IP: source.AsSlice()}
	if network == "udp" {
		local = &net.UDPAddr{IP: source.AsSlice()}
	}
	outside := strings.TrimSuffix(a.Fleet.Nodes()[0].Netns, "1") + "0"
	err = fleet.Inside(outside, func() (err error) {
		d := net.Dialer{Timeout: 10 * time.Second, LocalAddr: local}
		conn, err = d.DialContext(ctx, network, net.JoinHostPort(a.Victim.Addresses[0], port))
		return err
	})
	return conn, err
}

func flood(ctx context.Context, conn io.Writer) {
	packet := make([]byte, 64)
	bursts := time.NewTicker(floodBurst * time.Second / floodRate)
	defer bursts.Stop()
	for ctx.Err() == nil {
		<-bursts.C
		for range floodBurst {
			_, _ = conn.Write(packet) // the VM refuses them
		}
	}
}

// watch uses the client's connection, and reports the incident, the effect of a gate, and the move.
func (a Attack) watch(ctx context.Context, client net.Conn) error {
	var slowest time.Duration
	var reported sense.Listed
	node := a.Victim.Node
	for node == a.Victim.Node && loop.Sleep(ctx, 200*time.Millisecond) {
		a.reportIncident(ctx, &reported)
		var vm struct{ Node string }
		if a.Fleet.Call(ctx, a.Victim.Node, http.MethodGet, "/v1/vms/"+a.Victim.VM, nil, &vm) == nil && vm.Node != "" {
			node = vm.Node
		}
		began := time.Now()
		if err := echo(client); err != nil {
			return fmt.Errorf("the client has lost its connection to %s: %w", a.Victim.Name, err)
		}
		slowest = max(slowest, time.Since(began))
	}
	if node == a.Victim.Node {
		a.Report(fmt.Sprintf("%s has stayed on %s; see what the policies did with: palisade response ls", a.Victim.Name, node))
	} else {
		a.Report(fmt.Sprintf("%s has moved to %s: palisade vm show %[1]s", a.Victim.Name, node))
	}
	a.Report(fmt.Sprintf("the client has kept its connection; the slowest answer took %v", slowest.Round(time.Millisecond)))
	return nil
}

// reportIncident reports what is new about the VM's open incident for this flood, and notes that in reported.
func (a Attack) reportIncident(ctx context.Context, reported *sense.Listed) {
	var incidents sense.Incidents
	if a.Fleet.Call(ctx, a.Victim.Node, http.MethodGet, "/v1/incidents?vm="+a.Victim.VM, nil, &incidents) != nil {
		return // the next round asks again
	}
	for _, i := range incidents.Items {
		if i.Kind != "flood_in" || i.Ended != nil {
			continue
		}
		if i.ID != reported.ID {
			reported.ID = i.ID
			a.Report("the flood is detected: palisade incident show " + i.ID)
		}
		if e := i.GateEffect; e != nil && (reported.GateEffect == nil || reported.GateEffect.State != e.State) {
			reported.GateEffect = e
			a.Report(e.Text(i.Kind))
		}
	}
}

func echo(conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(echoLimit)); err != nil {
		return err
	}
	if _, err := conn.Write([]byte{'\n'}); err != nil {
		return err
	}
	_, err := conn.Read(make([]byte, 1))
	return err
}
