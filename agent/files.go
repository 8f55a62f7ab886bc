package agent

import (
	"maps"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/node/filestore"
)

// newReplicator creates the part that copies the durable files of features to other nodes.
func (w *wiring) newReplicator(parts *featureParts) *filestore.Replicator {
	m := w.member
	r := filestore.NewReplicator(filestore.Options{
		Node: w.cfg.Node.ID, DataDir: w.cfg.DataDir, Peers: m.peers, Ask: m.cluster.Ask, Log: w.log.With("room", "files"),
	})
	w.plan.add(stageFleet, "files", m.afterLoad(r.Run))
	maps.Copy(parts.answers, r.Answers())
	parts.checks = append(parts.checks, feature.Problem{
		Code: "files_not_copied", Severity: fsm.Warning, After: 2 * time.Minute, Look: r.Problem,
		Advice: "Check the disk and the network of the node that is named. Do not retire this node before the problem is gone.",
	}, feature.Problem{
		Code: "files_not_saved", Severity: fsm.Critical, Look: r.Unsaved,
		Advice: "Free or repair this node's disk. Do not reboot the node before the problem is gone, or the unsaved traffic is lost.",
	}, feature.Problem{
		Code: "files_damaged", Severity: fsm.Warning, After: 30 * time.Second, Look: r.Damaged,
		Advice: "Check this node's disk, and start the nodes that are down: they may have an intact replica. Otherwise see docs/reference/recovery.md.",
	})
	return r
}

func (m *member) peers() (peers []filestore.Peer) {
	view := m.store.View()
	for _, known := range m.cluster.Members() {
		p := filestore.Peer{ID: known.ID, Alive: known.Alive || known.Awaited}
		if n, found := view.Node(known.ID); found {
			p.Zone, p.Drained, p.Remote = n.Zone, n.State == fsm.NodeDrained, n.Remote
		}
		peers = append(peers, p)
	}
	return peers
}
