package setup

import (
	"context"
	"errors"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/agent"
	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/fsm"
)

// admission asks the member whether the fleet would admit this node. It returns nil if the member has not called back.
func (c *checker) admission(ctx context.Context) *cluster.CallBack {
	cfg, o := c.Config, agent.JoinOptions{Remote: c.Member, Token: c.Token}
	back, err := agent.AskForCallBack(ctx, cfg, o)
	for number := 2; !agent.Belongs(cfg) && (&agent.RefusedError{Err: err}).Retired(); number++ {
		cfg.Node.ID = NumberedID(Unnumbered(c.Config.Node), number)
		back, err = agent.AskForCallBack(ctx, cfg, o)
	}
	_, refused := errors.AsType[*fsm.Error](err)
	id, none := cluster.LoadIdentity(cfg.DataDir)
	switch {
	case c.Joining && (refused || errors.Is(err, cluster.ErrOtherFleet)):
	case Retired(&cfg) != nil:
		c.add("admission", Failed, "%v", Retired(&cfg))
	case none == nil && (&agent.RefusedError{Err: err}).Retired():
		c.add("admission", Failed, "%v", retiredError(&cfg))
	case agent.InFleetOf(cfg, c.Token):
		c.add("admission", OK, "this node is a member already")
	case err != nil:
		c.add("admission", Failed, "%v", err)
	case none == nil && !id.Expired():
		c.add("admission", Failed, "this node belongs to the fleet %s already; to join another, move %s aside", id.Fleet(), cfg.DataDir)
	case back == nil:
		c.add("ports in", Warning, "not tried: %s does not call back; it has admitted this node before", c.Member)
	}
	if back != nil && back.Config != nil {
		for _, line := range cfg.SharedKeys().Differences(*back.Config) {
			c.add("config", Warning, "%s; copy that section from another node's config, and restart the agent", line)
		}
	}
	return back
}

// AskIfRetired returns an error if the member at o.Remote says that this node was retired. A node that was off then does not know it.
func AskIfRetired(ctx context.Context, cfg *agent.Config, o agent.JoinOptions) error {
	if _, err := agent.AskForCallBack(ctx, *cfg, o); (&agent.RefusedError{Err: err}).Retired() {
		return retiredError(cfg)
	}
	return nil
}

// disk checks that the data directory and a blank config can be written.
func (c *checker) disk() {
	const minDataBytes, minConfigBytes = 16 << 20, 64 << 10
	c.space(c.Config.DataDir, minDataBytes)
	if c.BlankConfig != "" {
		c.space(c.BlankConfig, minConfigBytes)
	}
}

func (c *checker) space(path string, needed uint64) {
	var disk unix.Statfs_t
	err := unix.Statfs(path, &disk)
	switch free := disk.Bavail * uint64(disk.Bsize); {
	case errors.Is(err, unix.ENOENT) && filepath.Dir(path) != path:
		c.space(filepath.Dir(path), needed)
	case err != nil:
		c.add("disk", Warning, "not tried: %s: %v", path, err)
	case disk.Flags&unix.ST_RDONLY != 0:
		c.add("disk", Failed, "%s is on a read-only file system; mount it for writing", path)
	case disk.Blocks > 0 && free < needed, disk.Files > 0 && disk.Ffree == 0:
		c.add("disk", Failed, "the disk of %s is full, with %d KiB and %d inodes free; make room there", path, free>>10, disk.Ffree)
	}
}
