package hostapi

import "math"

// Usage is what copies of an app have used. It is computed from what the fleet has reserved for them and from the traffic that fronts have
// counted, never from what the hosts of the copies report.
type Usage struct {
	CoreHours   float64 `json:"core_hours" doc:"Cores of the running replicas, multiplied by the hours that they ran"`
	MemoryHours float64 `json:"memory_gib_hours" doc:"GiB of memory of the running replicas, multiplied by the hours that they ran"`
	Sent        uint64  `json:"sent" doc:"Bytes that the replicas have sent, as entry hosts have counted them"`
}

// Add adds another usage.
func (u *Usage) Add(more Usage) {
	const exact = 1e6 // round to a millionth of an hour: more digits would only fill the records
	u.CoreHours = math.Round((u.CoreHours+more.CoreHours)*exact) / exact
	u.MemoryHours = math.Round((u.MemoryHours+more.MemoryHours)*exact) / exact
	u.Sent += more.Sent
}

// HostUsage is what has run on a host in a month.
type HostUsage struct {
	Month string     `json:"month"` // such as 2026-12, in UTC
	Apps  []AppUsage `json:"apps"`
}

// AppUsage is what an app has used on a host.
type AppUsage struct {
	App string `json:"app"`
	Usage
}
