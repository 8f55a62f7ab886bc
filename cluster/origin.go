package cluster

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
)

// originFormat is the command format that added fsm.Command.Node. Old members can hold a log below it, see fsm.Floor.
const originFormat = 11

// origin returns the value of fsm.Command.Node for an entry of a format. Older formats can't have one.
func origin(node string, format uint32) string {
	if format < originFormat {
		return ""
	}
	return node
}

// checkOrigin refuses a forwarded command that speaks in the name of another node than the one that has sent it.
func checkOrigin(from string, cmd fsm.Command) error {
	if node, isNode := strings.CutPrefix(cmd.Actor, "node:"); isNode && node != from {
		return fmt.Errorf("node %q can't write in the name of node %q", from, node)
	}
	ops := []fsm.Op{cmd.Op}
	if batch, ok := cmd.Op.(fsm.Batch); ok {
		ops = batch.Ops
	}
	for _, op := range ops {
		if node, isReport := reportingNode(op); isReport && node != from {
			return fmt.Errorf("node %q can't report in the name of node %q", from, node)
		}
	}
	return nil
}

// reportingNode returns the node that an op speaks for, if the op is a node's report about itself or its VMs.
func reportingNode(op fsm.Op) (node string, isReport bool) {
	switch op := op.(type) {
	case fsm.ObserveVM:
		return op.Node, true
	case fsm.PutNode:
		return op.Node.ID, true
	case fsm.RenewNode:
		return op.ID, true
	case fsm.ConfirmNode:
		return op.ID, true
	case fsm.ReportIncident:
		return op.Incident.Node, true
	case fsm.PutObject:
		return passiveNode(op.Kind, op.ID)
	case fsm.DeleteObject:
		return passiveNode(op.Kind, op.ID)
	}
	return "", false
}

// passiveNode returns the node whose bypass or watch-only mode an object describes.
func passiveNode(kind, id string) (node string, ok bool) {
	node, ok = strings.CutPrefix(id, fsm.PassiveNode(""))
	return node, ok && kind == fsm.ObjectPassive
}

// proposeFor is Propose for a command that the leader builds at the request of a node, which the audit log then names. It never forwards
// the command, because the next leader has not authenticated that node. After fsm.ErrUnavailable, the node asks the next leader itself.
func (c *Cluster) proposeFor(ctx context.Context, from string, cmd fsm.Command) (fsm.Result, error) {
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	begin := time.Now()
	o := c.submit(ctx, from, []fsm.Command{cmd})[0]
	switch o.kind {
	case done:
		c.waitOwn(ctx, o.result.Index)
	case invalid:
	default:
		o.err = ended(o.kind != notAppended, o.err)
	}
	c.metrics.proposed(time.Since(begin), o.err)
	return o.result, o.err
}
