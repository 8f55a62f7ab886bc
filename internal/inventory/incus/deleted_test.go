package incus

import (
	"slices"
	"testing"

	"github.com/palisade/palisade/internal/inventory"
)

func TestWhichInstancesCountAsDeleted(t *testing.T) {
	for name, test := range map[string]struct {
		next                        string
		remote, standalone, deleted bool
	}{
		"deleted":                        {deleted: true},
		"replaced by a namesake":         {next: "a web New t2", deleted: true},
		"renamed":                        {next: "a shop Stopped t1"},
		"moved to another project":       {next: "b web Stopped t1"},
		"moved to another member":        {next: "a web Stopped t1", remote: true},
		"moved to an unreachable member": {next: "a web Error", remote: true},
		"missing on a standalone server": {standalone: true},
	} {
		d, known := &driver{}, vmsIn(inventory.Registry{})
		known.clustered = !test.standalone
		d.update([]instance{container("a web Running t1")}, known, true)
		var next []instance
		if test.next != "" {
			next = append(next, container(test.next))
			next[0].remote = test.remote
		}
		if got := d.update(next, known, true).Deleted; slices.Contains(got, testUUID) != test.deleted {
			t.Errorf("%s: deleted %v", name, got)
		}
	}
}
