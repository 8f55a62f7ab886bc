package nodereport

// reportingFormat is the first format whose releases send reports.
const reportingFormat = 8

// AllReport reports whether the fleet's format rules out nodes of releases that send no reports.
func (x *Exchange) AllReport() bool { return x.opts.View().Format() >= reportingFormat }

// StandsIn reports whether this node has to do the work that leaders of earlier releases do not do. While such a node leads, that work
// falls to the first living node of this release.
func (x *Exchange) StandsIn() bool {
	view := x.opts.View()
	if leader, known := view.Node(x.opts.Leader()); !known || leader.Format >= reportingFormat {
		return false
	}
	for _, m := range x.opts.Members() {
		if n, known := view.Node(m.ID); known && m.Alive && n.Format >= reportingFormat {
			return m.ID == x.opts.Node
		}
	}
	return false
}
