package detect

const (
	// loadWindow is the number of steps over which a load is averaged.
	loadWindow = 5
	// smallLoad is a rate that is ordinary for any VM.
	smallLoad = 100
	// loadAdaptSteps sets how fast a jump of the load becomes usual: after about four hours.
	loadAdaptSteps = 6 * 3600
	// rewindSteps is how many steps Rewind forgets at least. An attack on a network is detected in less time.
	rewindSteps = 30
)

// Load is the honest traffic of a VM in a second.
type Load struct {
	Connections, Datagrams, Packets float64 // to the VM; connections only if they are used
	ConnectionsOut, DatagramsOut    float64 // from the VM, if they are answered
}

func (l *Load) values() [5]*float64 {
	return [...]*float64{&l.Connections, &l.Datagrams, &l.Packets, &l.ConnectionsOut, &l.DatagramsOut}
}

// combine sets each value of l to f of itself and the same value of other.
func (l *Load) combine(other Load, f func(own, other float64) float64) {
	others := other.values()
	for i, v := range l.values() {
		*v = f(*v, *others[i])
	}
}

func loadOf(m *Moment) Load {
	in, out := &m.Second.In, &m.Second.Out
	if !m.Whole {
		return Load{Datagrams: float64(in.Packets), Packets: float64(in.Packets)}
	}
	return Load{
		Connections:    max(0, float64(in.TCPNew)-unused(in)) + float64(in.PrivateTCPNew),
		Datagrams:      float64(in.UDP + in.ICMP),
		Packets:        float64(in.Packets + in.PrivatePackets),
		ConnectionsOut: max(0, float64(out.TCPNew)-unused(out)),
		DatagramsOut:   float64(out.UDP) - oneWay(out.UDP, in.UDP),
	}
}

// UsualLoad learns the peak of a VM's load, which fades. Its exported fields are saved, and sent to the VM's next node.
type UsualLoad struct {
	Peak  Load
	Steps int // that it has learned from

	window   Load // the average of the current window so far
	filled   int  // steps in window
	previous Load // counts only once window is full, because an attack begins before it is detected
	doubted  int  // how many more windows are learned only slowly

	recent, earlier Load // Peak as it was at the last two multiples of rewindSteps
}

// Learn adds a step without an incident. A load that has more than doubled is learned slowly, because it may be a flood below the
// thresholds. So is one that is filtered, or what a gate lets through of a flood would widen the gate.
func (u *UsualLoad) Learn(m *Moment, filtered bool) {
	u.window.combine(loadOf(m), func(mean, v float64) float64 { return mean + v/loadWindow })
	u.Steps++
	if u.Steps%rewindSteps == 0 {
		u.earlier, u.recent = u.recent, u.Peak
	}
	u.filled++
	if filtered {
		u.doubted = 2
	}
	if u.filled < loadWindow {
		return
	}
	u.Peak.combine(u.previous, func(peak, v float64) float64 {
		ordinary := u.Steps < LearnSteps || v <= 2*max(peak, smallLoad)
		if v <= peak || ordinary && u.doubted == 0 {
			return max(v, peak*Fade(loadWindow))
		}
		return peak + (v-peak)*loadWindow/loadAdaptSteps
	})
	u.previous, u.window, u.filled, u.doubted = u.window, Load{}, 0, max(0, u.doubted-1)
}

// Skip takes the place of Learn during an incident, and forgets the seconds before it.
func (u *UsualLoad) Skip() {
	*u = UsualLoad{Peak: u.Peak, Steps: u.Steps, recent: u.recent, earlier: u.earlier}
}

// Rewind skips this step, and also undoes any rise of the usual load in about the last minute. Call it for an attack that was detected
// late, whose first packets have already been learned as usual.
func (u *UsualLoad) Rewind() {
	u.Peak.combine(u.earlier, func(a, b float64) float64 { return min(a, b) })
	u.recent = u.Peak
	u.Skip()
}

// Merge adds what another node or an earlier process has learned.
func (u *UsualLoad) Merge(other *UsualLoad) {
	for _, l := range []*Load{&u.Peak, &u.recent, &u.earlier} {
		l.combine(other.Peak, func(a, b float64) float64 { return max(a, b) })
	}
	u.Steps += other.Steps
}

// BeforeLoss corrects a measurement for a rate limit that passes only this share of the VM's incoming packets. The limit can pass a SYN
// and drop the rest of its connection, which would make real clients look like a SYN flood.
func BeforeLoss(m *Moment, share float64) *Moment {
	restored := *m
	in := &restored.Second.In
	later := float64(excess(tcp(in), in.TCPNew+in.Repeated))
	in.Packets += uint64(later/share - later)
	return &restored
}
