package audit

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/audit"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/util/jsonescape"
)

// Bounds of one answer.
const (
	// auditScan limits how many records are examined for one page. If few of them match, the page is short and its cursor continues.
	auditScan = 50_000
	// Skipped records are not decoded, so skipsPerScan of them count as one record towards the limit auditScan.
	skipsPerScan = 10
	// auditWindow is how many records are read at once when listing backwards.
	auditWindow       = 5_000
	auditVerifyWait   = 10 * time.Minute // for checking the chain and sending the answer
	auditExportFlush  = 64 << 10
	auditExportWriter = 30 * time.Second // for writing auditExportFlush bytes
)

type listAuditInput struct {
	api.PageInput
	Order string `query:"order" enum:"newest,oldest" default:"newest" doc:"Sort order"`
	After uint64 `query:"after" doc:"Only records after this number"`
	FilterInput
}

func (s *Resource) listAudit(ctx context.Context, in *listAuditInput) (*api.BodyOutput[wire.Page[wire.AuditRecord]], error) {
	last, err := api.DecodeCursor("audit-"+in.Order, in.Cursor)
	if err != nil {
		return nil, err
	}
	var seq uint64
	if last != "" {
		if seq, err = strconv.ParseUint(last, 10, 64); err != nil {
			return nil, api.NotACursor(in.Cursor)
		}
	}
	v := s.Opts.Backend.View()
	wanted, err := newFilter(ctx, v, &in.FilterInput)
	if err != nil {
		return nil, err
	}
	list := auditList{in: in, filter: wanted, show: s.shownLine(api.CallerOf(ctx).Scope), items: []wire.AuditRecord{}}
	older, err := list.filter.skipOlder(ctx, s.Opts.Audit, v.AuditHead().Seq)
	if err != nil {
		return nil, s.auditProblem(err)
	}
	in.After = max(in.After, older)
	if in.Order == "oldest" {
		err = list.forward(ctx, s.Opts.Audit, max(in.After, seq))
	} else {
		end := v.AuditHead().Seq
		if seq != 0 {
			end = min(end, seq-1)
		}
		err = list.back(ctx, s.Opts.Audit, end)
	}
	if err != nil {
		return nil, s.auditProblem(err)
	}
	out := &api.BodyOutput[wire.Page[wire.AuditRecord]]{Body: wire.Page[wire.AuditRecord]{Items: list.items}}
	if list.more {
		out.Body.Next = new(api.EncodeCursor("audit-"+in.Order, strconv.FormatUint(list.last, 10)))
	}
	return out, nil
}

func (s *Resource) auditProblem(err error) error {
	s.Log.Error("can't read the audit log", "err", err)
	return api.Refuse(wire.CodeInternal, "the audit log of this node can't be read: %s; another node may have it", api.FirstLine(err))
}

// auditList collects one page.
type auditList struct {
	in     *listAuditInput
	filter filter
	show   func(line []byte) ([]byte, error) // see shownLine
	items  []wire.AuditRecord
	last   uint64 // number of the last record that was looked at
	more   bool   // more records follow

	skipped int // records that FilterInput.skips has excluded
}

// exhausted reports whether the page has done its share of work, after it has looked at a number of records.
func (l *auditList) exhausted(scanned int) bool {
	return scanned-l.skipped+l.skipped/skipsPerScan >= auditScan
}

func (l *auditList) forward(ctx context.Context, a api.Audit, after uint64) error {
	scanned := 0
	var broken error
	err := a.Read(ctx, after, func(line []byte) bool {
		if len(l.items) == l.in.Limit || l.exhausted(scanned) {
			l.more = true
			return false
		}
		scanned++
		r, match, err := l.record(line)
		if err != nil {
			broken = err
			return false
		}
		l.last = r.Seq
		if match {
			l.items = append(l.items, r)
		}
		return true
	})
	return errors.Join(err, broken)
}

// back collects the records up to number end, newest first. It reads one window at a time, because the audit can only be read forwards.
func (l *auditList) back(ctx context.Context, a api.Audit, end uint64) error {
	size := uint64(auditWindow)
	for scanned := 0; end > l.in.After; {
		begin := max(l.in.After, end-min(end, size))
		window, seen, err := l.window(ctx, a, begin, end)
		if err != nil {
			return err
		}
		if size *= 2; seen > 0 { // an empty window means that one line stands for many records, or that older ones were deleted
			size = auditWindow
		}
		for _, r := range slices.Backward(window) {
			if len(l.items) == l.in.Limit {
				l.more = true
				return nil
			}
			l.items = append(l.items, r)
			l.last = r.Seq
		}
		end = begin
		if scanned += seen; l.exhausted(scanned) && end > l.in.After {
			l.last, l.more = end+1, true
			return nil
		}
	}
	return nil
}

// window returns the matching records from begin (not included) to end, and the number of all records in this range.
func (l *auditList) window(ctx context.Context, a api.Audit, begin, end uint64) (out []wire.AuditRecord, seen int, err error) {
	var broken error
	err = a.Read(ctx, begin, func(line []byte) bool {
		r, match, err := l.record(line)
		if err != nil {
			broken = err
			return false
		}
		if r.Seq > end {
			return false
		}
		seen++
		if match {
			out = append(out, r)
		}
		if len(out) > 2*auditWindow { // the oldest records are not needed, because the newest fill the page
			out = slices.Delete(out, 0, auditWindow)
		}
		return true
	})
	return out, seen, errors.Join(err, broken)
}

// shownLine returns a function that removes from a line of the audit what callers with the scope may not read. The hash chain can still be
// verified, because the line then has the hash of the record.
func (s *Resource) shownLine(scope fsm.Scope) func(line []byte) ([]byte, error) {
	var private [][]byte
	if !api.Allows(scope, fsm.ScopeOperator) {
		for kind := range objects.Kinds() {
			if kind.Access.Private {
				private = append(private, []byte(`"object":"`+kind.Name()+`/`))
			}
		}
	}
	return func(line []byte) ([]byte, error) {
		if slices.ContainsFunc(private, func(object []byte) bool { return bytes.Contains(line, object) }) {
			return audit.Brief(line)
		}
		return line, nil
	}
}

func (l *auditList) record(line []byte) (r wire.AuditRecord, match bool, err error) {
	if l.in.skips(line) {
		l.skipped++
		before, err := fsm.AuditFrom(line)
		return wire.AuditRecord{Seq: before.Seq + 1}, false, err
	}
	if line, err = l.show(line); err != nil {
		return r, false, err
	}
	return l.filter.read(line)
}

type exportAuditInput struct {
	From uint64 `query:"from" doc:"Number of the first record; the export begins later if older records were deleted"`
	To   uint64 `query:"to" doc:"Number of the last record; 0 for the newest"`
	FilterInput
}

func (s *Resource) exportRoute() api.Route {
	return api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/audit/export", ID: "export-audit", Scope: fsm.ScopeAuditor,
		Summary: "Export the audit log as JSON lines",
		Codes:   []wire.Code{wire.CodeAmbiguous},
		Description: "The records as they are stored, one on each line. prev has the SHA-256 of the line before, without its newline. " +
			"It is computed without the export's escapes for U+0080 to U+009F, U+200E, U+200F, U+2028 to U+202E and U+2066 to U+2069. " +
			"`palisade audit verify FILE` checks it, unless a filter has left out records between the first and the last."},
		s.beginExport, api.LongAnswer, api.Answers(api.Body{Description: "One AuditRecord on each line",
			Types: map[string]any{api.JSONLines: wire.AuditRecord{}}}))
}

func (s *Resource) beginExport(ctx context.Context, in *exportAuditInput) (*api.Raw, error) {
	wanted, err := newFilter(ctx, s.Opts.Backend.View(), &in.FilterInput)
	if err != nil {
		return nil, err
	}
	if err := s.RecordDownload(ctx, "audit", nil); err != nil {
		return nil, err
	}
	return api.AnswerWith(func(w http.ResponseWriter, _ *http.Request) { s.exportAudit(ctx, w, in, &wanted) }), nil
}

func (s *Resource) exportAudit(ctx context.Context, w http.ResponseWriter, in *exportAuditInput, wanted *filter) {
	rc := http.NewResponseController(w)
	w.Header().Set("Content-Type", api.JSONLines)
	var buf []byte
	var failed error
	show := s.shownLine(api.CallerOf(ctx).Scope)
	flush := func() bool {
		// This fails only in tests, whose httptest.ResponseRecorder has no deadlines.
		_ = rc.SetWriteDeadline(time.Now().Add(auditExportWriter))
		_, failed = w.Write(buf)
		_ = rc.SetWriteDeadline(time.Time{}) // a filter may take long to find the next record
		buf = buf[:0]
		return failed == nil
	}
	err := s.Opts.Audit.Read(ctx, max(in.From, 1)-1, func(line []byte) bool {
		before, err := fsm.AuditFrom(line)
		if err == nil && in.To != 0 && before.Seq >= in.To {
			return false
		}
		if in.skips(line) {
			return true
		}
		if line, failed = show(line); failed != nil {
			return false
		}
		match := in.FilterInput == FilterInput{} // then damaged lines are exported too, for the check of the chain
		if !match {
			_, match, failed = wanted.read(line)
		}
		if !match {
			return failed == nil
		}
		buf = append(jsonescape.Append(buf, line), '\n')
		return len(buf) < auditExportFlush || flush()
	})
	if err == nil && failed == nil && flush() {
		return
	}
	if err != nil {
		s.Log.Error("can't read the audit log", "err", err)
	}
	// The connection is cut off, so that the caller does not take the answer for complete.
	panic(http.ErrAbortHandler) //nolint:forbidigo // net/http's own way to cut it, and the middleware passes it on
}

func (s *Resource) verifyRoute() api.Route {
	return api.NewRoute(api.Operation{Method: http.MethodGet, Path: "/v1/audit/verify", ID: "verify-audit", Scope: fsm.ScopeAuditor,
		Summary: "Check this node's copy of the audit log"},
		s.verify, api.LongAnswer, api.Answers(api.Body{Description: "The result, also if the chain is broken",
			Types: map[string]any{"application/json": wire.AuditCheck{}}}))
}

func (s *Resource) verify(ctx context.Context, _ *struct{}) (*api.Raw, error) {
	return api.AnswerWith(func(w http.ResponseWriter, _ *http.Request) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(auditVerifyWait))
		found, err := s.Opts.Audit.Verify(ctx)
		if err != nil {
			api.WriteError(w, s.auditProblem(err))
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = api.MarshalJSON(w, s.wireAuditCheck(&found))
	}), nil
}

func (s *Resource) wireAuditCheck(c *api.AuditCheck) wire.AuditCheck {
	return wire.AuditCheck{
		Node: s.Opts.Backend.Status().Node, OK: c.Problem == "" && len(c.Gaps) == 0, Problem: c.Problem,
		Records: c.Records, First: c.First, Last: c.Chain.Seq, Head: hex.EncodeToString(c.Chain.Head[:]), Written: c.Written,
		Gaps: api.Each(c.Gaps, func(g [2]uint64) wire.AuditGap { return wire.AuditGap{First: g[0], Last: g[1]} }),
	}
}
