package placement

import "github.com/palisade/palisade/apphost/hostapi"

// ForAnyProcess returns the orders in the form in which they are sent. A process that a release before 0.10.0 has started may still run,
// and would run an app without its files. So Back tells such a process to stop the app, and the real orders are in BackWithFiles.
func (o Orders) ForAnyProcess() Orders {
	if o.Back != nil && len(o.Back.Contents) > 0 {
		stopped := hostapi.Back{ID: o.Back.ID, Version: o.Back.Version, StopTimeout: o.Back.StopTimeout, Suspended: true}
		o.Back, o.BackWithFiles = &Replica{Back: stopped, Idle: "its process is being upgraded"}, o.Back
	}
	return o
}
