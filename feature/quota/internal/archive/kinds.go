package archive

import "github.com/palisade/palisade/internal/state/objects"

// kindBatch lists the committed batches. The ids sort by number.
var kindBatch = objects.Declare(objects.Spec[Batch]{Name: "statement_batch", Feature: "quota", Limit: 100_000})

var batchesByMonth = kindBatch.Index(func(_ string, b *Batch) []string { return []string{b.Month} })

// fence is replaced by each commit, on the condition that nobody else has. So two leaders can't give out the same number.
type fence struct {
	File string `json:"file"`
}

const fenceID = "fleet"

var kindFence = objects.Declare(objects.Spec[fence]{Name: "statement_fence", Feature: "quota"})
