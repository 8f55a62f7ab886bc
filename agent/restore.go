package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/palisade/palisade/agent/recovery"
	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/enforce"
	"github.com/palisade/palisade/enforce/canary"
	"github.com/palisade/palisade/enforce/nft"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/linux/datadir"
	"github.com/palisade/palisade/internal/node/backup"
	"github.com/palisade/palisade/internal/node/filestore"
	"github.com/palisade/palisade/internal/util/configtype"
)

// RestorePlan describes what a restore would do, for people to check. Do carries it out.
type RestorePlan struct {
	backup.Header
	NewEpoch uint64 // the epoch that the restore begins
	Node     string // id of this node
	New      bool   // this node is in no fleet yet and becomes a member
	// Losses has the blocks and protected objects that this node's disk or kernel has, and that would be lost. Returns has those that the
	// state on this disk has ended, and that would be in force again.
	Losses  []recovery.Loss
	Returns []recovery.Return
	// Credentials has the tokens, users and other credentials of the backup that will not work as they did.
	Credentials recovery.CredentialChanges
	// Retired has members of the backup that are retired in the state on this disk. They stay retired.
	Retired []string
	// Replaced has members of the backup that had the address of this machine, which joins as a new member. They are retired.
	Replaced []string
	// OldKeys reports that all keys were rotated since the backup, according to the state on this disk.
	OldKeys bool
	// DiskIndex is the log index of the state on this node's disk, 0 if there is none. Kernel is the number of elements in this node's
	// kernel.
	DiskIndex uint64
	Kernel    int
	// Archive has the backup's files, as backup.Read wrote them. The caller sets it before Do, or no files are restored.
	Archive io.Reader

	cfg     Config
	content *backup.Content
	off     *cluster.Offline
	disk    *fsm.View // the state on this node's disk; may be nil
	log     *slog.Logger
}

// PlanRestore compares a backup with the state and the kernel of this node. No agent may be running on its data directory.
func PlanRestore(ctx context.Context, cfg Config, content *backup.Content, log *slog.Logger) (*RestorePlan, error) {
	to := content.Store.View()
	f, ok := to.Fleet()
	if !ok {
		return nil, errors.New("the backup does not belong to a fleet")
	}
	p := &RestorePlan{Header: content.Header, NewEpoch: f.Epoch + 1, Node: cfg.Node.ID, cfg: cfg, content: content, log: log}
	id, err := cluster.LoadIdentity(cfg.DataDir)
	switch {
	case errors.Is(err, cluster.ErrNoIdentity):
		p.New = true
	case err != nil:
		return nil, err
	case id.Fleet() != f.ID:
		return nil, fmt.Errorf("this node belongs to the fleet %s, the backup belongs to the fleet %s", id.Fleet(), f.ID)
	default:
		p.NewEpoch = max(p.NewEpoch, id.Epoch()+1)
	}
	if _, known := to.Node(cfg.Node.ID); known && p.New {
		return nil, fmt.Errorf("node %s is in the backup, but this machine has no identity of it: ids are never used again; "+
			"remove node.id from the config or set a new one, and retire %s later", cfg.Node.ID, cfg.Node.ID)
	}
	from, err := p.readDisk(f.ID)
	if err != nil {
		return nil, err
	}
	p.disk, p.Credentials = from, recovery.Credentials(from, to, time.Now())
	if from != nil {
		p.Losses, p.Returns, p.Retired = recovery.Losses(from, to), recovery.Returns(from, to), recovery.Retired(from, to)
		latest, _ := from.Fleet()
		p.OldKeys = latest.SealKey.Index > f.SealKey.Index
	}
	if p.New {
		peer, gossip := cfg.Cluster.advertised()
		for n := range to.Nodes() {
			if n.Member() && (n.Address == peer || n.Gossip == gossip) {
				p.Replaced = append(p.Replaced, n.ID)
			}
		}
	}
	losses, err := p.readKernel(ctx, from, to)
	if err != nil {
		return nil, fmt.Errorf("the blocks in this node's kernel can't be read, so it is not known what the restore would unblock: %w", err)
	}
	p.Losses = append(p.Losses, losses...)
	return p, recovery.Try(to, p.Losses)
}

// readDisk returns the state on this node's disk; nil if there is none of this fleet, or if it is damaged.
func (p *RestorePlan) readDisk(fleet string) (*fsm.View, error) {
	off, err := readOffline(&p.cfg, p.log)
	if errors.Is(err, cluster.ErrInUse) {
		return nil, err
	}
	if err != nil {
		p.log.Warn("the state on this node's disk can't be read, only its kernel is compared", "err", err)
		p.off = &cluster.Offline{}
		return nil, nil //nolint:nilnil // what can't be read is not there
	}
	p.off = off
	view := off.State.View()
	if f, ok := view.Fleet(); !ok || f.ID != fleet {
		return nil, nil //nolint:nilnil // likewise
	}
	p.DiskIndex = view.Index()
	return view, nil
}

// readKernel returns elements in this node's kernel that neither the backup nor the state on the disk accounts for.
func (p *RestorePlan) readKernel(ctx context.Context, from, to *fsm.View) ([]recovery.Loss, error) {
	kernel, lists, err := openBlocking(nft.Options{Changes: nft.NewChanges(), Dormancy: p.cfg.passiveFiles(), Logger: p.log})
	if err != nil {
		return nil, err
	}
	defer func() { _, _ = kernel.Close(), lists.Close() }() // closes only the connections, not the tables
	local := enforce.Local{Node: p.Node, Guards: configtype.Prefixes(p.cfg.Node.Guards), Venet: p.cfg.Inventory.hasOpenVZ()}
	var out []recovery.Loss
	exists, err := kernel.Exists(ctx)
	if err != nil {
		return nil, err
	}
	if exists {
		missing, err := kernel.Missing(ctx)
		if err != nil {
			return nil, err
		}
		local.Missing = slices.Collect(maps.Keys(missing))
		adopted, err := kernel.Adopt(ctx)
		if err != nil {
			return nil, err
		}
		for _, el := range canary.Elements() {
			delete(adopted.Elements, el) // they belong to no block
		}
		p.Kernel = len(adopted.Elements)
		out = recovery.KernelLosses(maps.Keys(adopted.Elements), from, to, local)
	}
	switch exists, err := lists.Exists(ctx); {
	case err != nil:
		return nil, err
	case exists && from == nil && enforce.CompileLists(to, local).Empty():
		index, err := lists.Index(ctx)
		if err != nil {
			return nil, err
		}
		if index > 0 {
			out = append(out, recovery.Loss{What: "the lists in this node's kernel: no block on a list is in the backup",
				Unkept: "put the lists there, and block them again"})
		}
	}
	return out, nil
}

// Do makes this node the only voter of the backup's fleet, under a new epoch. With keep, it also carries over those losses for which that
// is possible.
func (p *RestorePlan) Do(ctx context.Context, actor, name, zone string, keep bool) (cluster.Refounded, error) {
	peer, gossip := p.cfg.Cluster.advertised()
	o := cluster.RefoundOptions{
		DataDir: p.cfg.DataDir, Actor: actor, How: fsm.EpochRestored, View: p.content.Store.View(),
		Index: max(p.off.Index, p.DiskIndex), Term: p.off.Term,
		SealKey: p.content.SealKey, Node: p.Node, Name: cmp.Or(name, p.cfg.Node.Name), Zone: zone, Address: peer, Gossip: gossip,
		API:    p.cfg.advertisedAPI(),
		Retire: slices.Concat(p.Retired, p.Replaced), Lifetime: p.cfg.Cluster.CertificateLifetime.Duration,
		Why: fmt.Sprintf("a backup of log index %d, made at %s, was restored as epoch %d", p.Index, p.At.Format("2006-01-02 15:04:05Z"),
			p.NewEpoch), Logger: p.log,
	}
	if keep {
		o.Commands = recovery.Keep(p.Losses)
	}
	if p.Archive != nil { // first, because this step can be repeated
		if err := errors.Join(filestore.Import(p.cfg.DataDir, p.Archive), p.content.ImportCopies(p.cfg.DataDir)); err != nil {
			return cluster.Refounded{}, errors.Join(fmt.Errorf("restore the files: %w", err), datadir.HandOver(p.cfg.DataDir))
		}
	}
	p.Credentials = recovery.Credentials(p.disk, o.View, time.Now()) // again, because a token may have expired since the plan was made
	o.Commands = append(o.Commands, p.Credentials.Ops...)
	out, err := cluster.Refound(ctx, o)
	return out, errors.Join(err, datadir.HandOver(p.cfg.DataDir))
}

// Lost returns the remaining losses: all of them, or with keep those that can't be carried over.
func (p *RestorePlan) Lost(keep bool) []recovery.Loss {
	if !keep {
		return p.Losses
	}
	return slices.DeleteFunc(slices.Clone(p.Losses), func(l recovery.Loss) bool { return l.Unkept == "" })
}
