package reconcile

import (
	"context"
	"fmt"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
)

const writeTimeout = 5 * time.Second

// WriteEach proposes independent ops in one batch, in the node's name. Unlike with Node.Commit, a refused op does not undo the others. Ops
// beyond fsm.MaxBatchOps are left for the next round.
//
// The error wraps a lasting refusal if there is one, and otherwise a transient one, so a round can return it as it is. Deleting an object
// that is already gone counts as a success.
func WriteEach(ctx context.Context, n *feature.Node, ops []fsm.Op) error {
	if len(ops) == 0 {
		return nil
	}
	ops = ops[:min(len(ops), fsm.MaxBatchOps)]
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	res, err := n.Propose(ctx, fsm.Command{Actor: "node:" + n.ID, Op: fsm.Batch{Ops: ops}})
	if err != nil {
		return err
	}
	if res.Err != nil {
		return res.Err
	}
	var worst error
	refused := 0
	for i, item := range res.Items[:min(len(res.Items), len(ops))] {
		if _, deletes := ops[i].(fsm.DeleteObject); item.Err == nil || deletes && item.Err.Code == fsm.CodeNotFound {
			continue
		}
		refused++
		if worst == nil || isTransient(worst) {
			worst = item.Err
		}
	}
	if worst != nil {
		return fmt.Errorf("%d of %d writes were refused: %w", refused, len(ops), worst)
	}
	return nil
}
