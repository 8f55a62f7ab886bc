package setup

import (
	"context"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/palisade/palisade/internal/inventory"
)

func TestTheHypervisorIsOKOnlyIfAVMWasRead(t *testing.T) {
	for output, want := range map[string]string{
		`{"id": "web", "phase": "running"}`: `ok exec: read "web"`,
		`{"end": true}`:                     "warning exec answers, but lists no VM",
		`nonsense`:                          "warning exec can't be read",
	} {
		var c checker
		c.Config.Inventory.Driver, c.Config.Inventory.Exec.Command = []any{"exec"}, []string{"/bin/echo", output}
		c.hypervisor(t.Context(), fstest.MapFS{})
		if len(c.found) != 1 || !strings.HasPrefix(string(c.found[0].Result)+" "+c.found[0].Text, want) {
			t.Errorf("%s: %v, want %s", output, c.found, want)
		}
	}
}

type novaDriver struct{ inventory.Driver }

func (novaDriver) DetectPlatform(context.Context) (string, error) { return "openstack", nil }

func TestAPlatformIsProposedUntilItIsSet(t *testing.T) {
	var c checker
	c.platform(t.Context(), novaDriver{})
	c.Config.Inventory.Platform = "openstack"
	c.platform(t.Context(), novaDriver{})
	if len(c.found) != 2 || !strings.Contains(c.found[0].Text, `platform = "openstack"`) || c.found[1].Result != OK ||
		!strings.Contains(c.found[0].Text, "billing module") {
		t.Error(c.found)
	}
}
