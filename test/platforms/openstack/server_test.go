package openstack

import (
	"bufio"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/attachinterfaces"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/layer3/floatingips"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/ports"

	"github.com/palisade/palisade/test/platforms"
)

// server is a tenant's only server. The outside reaches it at a floating address.
type server struct {
	platforms.Guest
	tenant
	cloud               *cloud
	port                *ports.Port // of eth0
	imageID, floatingID string
}

// addServer creates a tenant with a server on node1. If floatingIP is empty, Neutron picks the address.
func (c *cloud) addServer(t *testing.T, name string, role platforms.Role, floatingIP string) *server {
	t.Helper()
	s := &server{cloud: c, tenant: c.addTenant(t, name)}
	s.imageID, s.port = s.addImage(t, role), s.addPort(t, s.networkID, serverAddress, "")
	created, err := servers.Create(t.Context(), s.compute, servers.CreateOpts{
		Name: name, ImageRef: s.imageID, FlavorRef: "small", Networks: []servers.Network{{Port: s.port.ID}},
	}, nil).Extract()
	check(t, err)
	floating, err := floatingips.Create(t.Context(), c.admin.network, floatingips.CreateOpts{
		FloatingNetworkID: c.publicID, FloatingIP: floatingIP, ProjectID: s.port.ProjectID,
	}).Extract()
	check(t, err)
	s.floatingID = floating.ID
	s.Guest = platforms.Guest{ID: created.ID, Addresses: []netip.Addr{netip.MustParseAddr(floating.FloatingIP)}, Run: s.console}
	s.routeToPort(t)
	s.await(t, "ACTIVE")
	s.moveTo(t, "node1")
	return s
}

// routeToPort points the floating address at s.port.
func (s *server) routeToPort(t *testing.T) {
	t.Helper()
	check(t, floatingips.Update(t.Context(), s.network, s.floatingID, floatingips.UpdateOpts{PortID: &s.port.ID}).Err)
	await(t, "the tenant's router is up", func() error {
		_, err := s.cloud.nodes[0].try("ip", "netns", "exec", "qrouter-"+s.routerID, setUp, "router", s.Addresses[0].String(), s.port.MACAddress)
		return err
	})
}

// show returns what Nova tells the admin.
func (s *server) show(t *testing.T) *servers.Server {
	t.Helper()
	shown, err := servers.Get(t.Context(), s.cloud.admin.compute, s.ID).Extract()
	if gophercloud.ResponseCodeIs(err, http.StatusNotFound) {
		return &servers.Server{ID: s.ID, Status: "DELETED"}
	}
	check(t, err)
	return shown
}

func runsIn(status string) bool {
	return status == "ACTIVE" || status == "RESCUE" || status == "VERIFY_RESIZE"
}

// await waits until Nova has finished its task with this status, and until the guest answers if it runs then.
func (s *server) await(t *testing.T, status string) {
	t.Helper()
	await(t, "the server is "+status, func() error {
		shown := s.show(t)
		if shown.Status == "ERROR" {
			t.Fatalf("Nova has failed: %+v", shown.Fault)
		}
		if shown.Status != status || shown.TaskState != "" {
			return fmt.Errorf("it is %s, with the task %q", shown.Status, shown.TaskState)
		}
		return nil
	})
	if runsIn(status) {
		await(t, "the guest answers", func() error { _, err := s.console("true"); return err })
	}
}

// moveTo migrates the server live, unless it is on that node.
func (s *server) moveTo(t *testing.T, node string) {
	t.Helper()
	if s.show(t).Host == node {
		return
	}
	options := servers.LiveMigrateOpts{Host: &node, BlockMigration: new(true)}
	check(t, servers.LiveMigrate(t.Context(), s.cloud.admin.compute, s.ID, options).Err)
	s.await(t, "ACTIVE")
	if host := s.show(t).Host; host != node {
		t.Fatalf("Nova has left the server on %s", host)
	}
}

// attach hot-plugs a port.
func (s *server) attach(t *testing.T, port *ports.Port) {
	t.Helper()
	check(t, attachinterfaces.Create(t.Context(), s.compute, s.ID, attachinterfaces.CreateOpts{PortID: port.ID}).Err)
	s.awaitPort(t, port, func(p *ports.Port) bool { return p.Status == "ACTIVE" })
}

// detach unplugs a port, and deletes it.
func (s *server) detach(t *testing.T, port *ports.Port) {
	t.Helper()
	check(t, attachinterfaces.Delete(t.Context(), s.compute, s.ID, port.ID).Err)
	s.awaitPort(t, port, func(p *ports.Port) bool { return p.DeviceID == "" })
	check(t, ports.Delete(t.Context(), s.network, port.ID).Err)
}

func (s *server) awaitPort(t *testing.T, port *ports.Port, ready func(*ports.Port) bool) {
	t.Helper()
	await(t, "Neutron has changed the port", func() error {
		now, err := ports.Get(t.Context(), s.network, port.ID).Extract()
		if err == nil && !ready(now) {
			err = fmt.Errorf("it is %+v", now)
		}
		return err
	})
}

// console runs a line of shell on the guest's serial console.
func (s *server) console(line string) (string, error) {
	for _, n := range s.cloud.nodes {
		if tty, err := n.try("virsh", "ttyconsole", s.ID); err == nil && tty != "" {
			return runOnTerminal(n.path(tty), line)
		}
	}
	return "", errors.New("no node has the server's console")
}

func runOnTerminal(path, line string) (string, error) {
	tty, err := os.OpenFile(path, os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		return "", err
	}
	defer tty.Close()
	// A guest that is still booting loses the line, and the caller sends it again.
	if err := tty.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		return "", err
	}
	marker := rand.Text()[:8]
	// The quotes keep an echo of the line from matching.
	if _, err := fmt.Fprintf(tty, "\necho begin''%s; %s; echo end''%[1]s\n", marker, line); err != nil {
		return "", err
	}
	var text strings.Builder
	for lines := bufio.NewReader(tty); err == nil; {
		var next string
		next, err = lines.ReadString('\n')
		text.WriteString(next)
		_, rest, _ := strings.Cut(text.String(), "begin"+marker)
		if output, _, complete := strings.Cut(rest, "end"+marker); complete {
			return strings.TrimSpace(output), nil
		}
	}
	return "", fmt.Errorf("console: %w after %q", err, &text)
}
