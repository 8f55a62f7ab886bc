// Package openstack tests Palisade on a real OpenStack with two compute nodes: Keystone, Glance, Placement, Nova, and Neutron with Linux
// bridges and VXLAN. The servers are QEMU guests.
package openstack

import (
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
)

func TestMain(m *testing.M) {
	testenv.Isolate()
	m.Run()
}
