package openstack

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/endpoints"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/services"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// packages make OpenStack Zed on Debian 12.
var packages = strings.Fields(`keystone glance-api placement-api nova-api nova-conductor nova-scheduler nova-compute nova-compute-qemu
	neutron-server neutron-linuxbridge-agent neutron-l3-agent mariadb-server rabbitmq-server python3-pymysql
	libvirt-daemon-system libvirt-clients qemu-system-x86 qemu-utils openssh-server
	nftables iptables ipset conntrack iproute2 iputils-arping procps sudo kmod`)

// These are also in testdata/node.sh.
const (
	controller = "172.30.1.2"
	password   = "secret"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await waits for the cloud, which takes minutes for some steps on a busy machine.
func await(t *testing.T, what string, try func() error) {
	t.Helper()
	wait.Poll{Pause: 2 * time.Second, Limit: 10 * time.Minute}.Succeeds(t, what, try)
}

func awaitPorts(t *testing.T, ports ...string) {
	t.Helper()
	for _, port := range ports {
		await(t, "the controller listens", func() error {
			conn, err := net.Dial("tcp", net.JoinHostPort(controller, port))
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}
}

// startController starts the databases and OpenStack's APIs.
func startController(t *testing.T, n *node) {
	t.Helper()
	n.must(t, setUp, "backends")
	await(t, "MariaDB answers", func() error { _, err := n.try("mariadb-admin", "ping"); return err })
	steps := []string{"identity", "placement", "image", "network", "cells"}
	failures := make([]error, len(steps))
	var group sync.WaitGroup
	for i, step := range steps {
		group.Go(func() { _, failures[i] = n.try(setUp, step) })
	}
	group.Wait()
	check(t, errors.Join(failures...))
	awaitPorts(t, "5000", "5672", "8778", "9292", "9696")
	fillCatalog(t)
	n.must(t, setUp, "control")
	awaitPorts(t, "8774")
}

func fillCatalog(t *testing.T) {
	t.Helper()
	identity, err := openstack.NewIdentityV3(authenticate(t, "admin"), gophercloud.EndpointOpts{})
	check(t, err)
	for kind, at := range map[string]string{"compute": "8774/v2.1", "placement": "8778", "image": "9292", "network": "9696"} {
		service, err := services.Create(t.Context(), identity, services.CreateOpts{Type: kind}).Extract()
		check(t, err)
		check(t, endpoints.Create(t.Context(), identity, endpoints.CreateOpts{
			Name: kind, ServiceID: service.ID, Availability: gophercloud.AvailabilityPublic, URL: "http://" + controller + ":" + at,
		}).Err)
	}
}

// startCompute starts the hypervisors, and returns when Nova can put servers on all of them.
func startCompute(t *testing.T, nodes []*node) {
	t.Helper()
	for _, n := range nodes {
		n.must(t, setUp, "compute")
	}
	const query = `select (select count(distinct resource_provider_id) from placement.inventories), (select count(*) from neutron.agents)`
	want := fmt.Sprintf("%d\t%d", len(nodes), len(nodes)+1) // the controller also has the agent for routers
	await(t, "the nodes have registered", func() error {
		if got := nodes[0].must(t, "mariadb", "-Ne", query); got != want {
			return fmt.Errorf("hypervisors and network agents: %q, want %q", got, want)
		}
		return nil
	})
	nodes[0].must(t, "nova-manage", "cell_v2", "discover_hosts")
}

// authenticate logs a user in to the project of the same name.
func authenticate(t *testing.T, name string) *gophercloud.ProviderClient {
	t.Helper()
	provider, err := openstack.NewClient("http://" + controller + ":5000/v3")
	check(t, err)
	provider.HTTPClient.Transport = &http.Transport{DisableKeepAlives: true} // ignores the machine's proxy
	check(t, openstack.Authenticate(t.Context(), provider, gophercloud.AuthOptions{
		Username: name, Password: password, DomainID: "default", TenantName: name,
	}))
	return provider
}

// user has the clients of one user.
type user struct{ identity, image, network, compute *gophercloud.ServiceClient }

func login(t *testing.T, name string) user {
	t.Helper()
	provider := authenticate(t, name)
	open := func(create func(*gophercloud.ProviderClient, gophercloud.EndpointOpts) (*gophercloud.ServiceClient, error),
	) *gophercloud.ServiceClient {
		service, err := create(provider, gophercloud.EndpointOpts{})
		check(t, err)
		return service
	}
	u := user{
		identity: open(openstack.NewIdentityV3), image: open(openstack.NewImageV2),
		network: open(openstack.NewNetworkV2), compute: open(openstack.NewComputeV2),
	}
	u.compute.Microversion = "2.60"
	return u
}
