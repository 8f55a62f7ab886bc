package sense

import (
	"context"
	"time"

	"github.com/palisade/palisade/feature/sense/internal/detect"
)

const (
	// usualFile has what is usual for the VMs here.
	usualFile = "usual.json"
	// oldUsual is the age above which the file is ignored.
	oldUsual = 24 * time.Hour
)

// usualOf is the content of usualFile.
type usualOf struct {
	At  time.Time  `json:"at"`
	VMs []handover `json:"vms"`
}

// keepUsual saves what is usual for the VMs here until ctx ends, after it has read what an earlier start of the agent has learned.
func (d *detector) keepUsual(ctx context.Context) error {
	return keep(ctx, d.node, usualFile, "usual traffic of VMs", func(old usualOf) { d.learn(&old, time.Now()) },
		func() usualOf { return usualOf{At: time.Now().UTC(), VMs: d.usual()} })
}

// learn takes over the values that were usual for VMs when the file was written, less what has faded since then.
func (d *detector) learn(old *usualOf, now time.Time) {
	age := now.Sub(old.At)
	if age < 0 || age > oldUsual {
		return
	}
	for i := range old.VMs {
		for kind := range old.VMs[i].Usual {
			old.VMs[i].Usual[kind] *= detect.Fade(age.Seconds() / step.Seconds())
		}
		d.addUsual(&old.VMs[i])
	}
}

// usual returns what is usual for the VMs here.
func (d *detector) usual() (all []handover) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for vm, h := range d.habits {
		all = append(all, d.handover(vm, h))
	}
	return all
}
