package audit

import (
	"context"
	"fmt"
	"testing"

	"github.com/palisade/palisade/httpapi/api"
)

// sparseAudit has the records 1 and 2, one line for a million records of nodes, and the last record.
type sparseAudit struct{ api.Audit }

func (sparseAudit) Read(_ context.Context, after uint64, yield func([]byte) bool) error {
	for _, seq := range []uint64{1, 2, 3, 1_000_003} {
		if seq > after && !yield(fmt.Appendf(nil, `{"seq":%d,"prev":"%064x"}`, seq, 0)) {
			break
		}
	}
	return nil
}

func TestTheNewestFirstGoesOnBeforeManyRecordsInOneLine(t *testing.T) {
	in := &listAuditInput{}
	in.Limit = 10
	l := auditList{in: in, show: func(line []byte) ([]byte, error) { return line, nil }}
	if err := l.back(t.Context(), sparseAudit{}, 1_000_003); err != nil || len(l.items) != 4 || l.items[3].Seq != 1 || l.more {
		t.Errorf("listed %d records, more %v: %v", len(l.items), l.more, err)
	}
}
