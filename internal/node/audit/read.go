package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"sort"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/util/jsonescape"
)

// Read calls yield with the records after the given number, oldest first, until yield returns false. If some of them were deleted, it
// begins with the oldest one on disk. A line is valid until yield returns. Read passes damaged records on; Verify finds them.
func (l *Log) Read(ctx context.Context, after uint64, yield func(line []byte) bool) error {
	for {
		err := l.read(ctx, &after, yield)
		if errors.Is(err, errReplaced) {
			continue
		}
		if err != nil {
			return fmt.Errorf("audit: %w", err)
		}
		return nil
	}
}

// read passes on the records after number *after, and sets *after to the number of the last one.
func (l *Log) read(ctx context.Context, after *uint64, yield func(line []byte) bool) error {
	version := l.version()
	files, head := l.snapshot()
	if *after >= head.Seq {
		return nil
	}
	// The last file that begins at or before the first wanted record.
	i := max(0, sort.Search(len(files), func(i int) bool { return files[i].first > *after+1 })-1)
	for ; i < len(files); i++ {
		for line, err := range files[i].linesFrom(*after + 1) {
			if errors.Is(err, os.ErrNotExist) {
				if version != l.version() {
					return errReplaced
				}
				break // somebody has deleted it
			}
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return err
			}
			before, err := fsm.AuditFrom(line)
			if err == nil && before.Seq < *after {
				continue
			}
			if !yield(line) {
				return nil
			}
			if err == nil {
				*after = before.Seq + 1
			}
		}
	}
	return nil
}

// errReplaced is the error for a file that was removed or shortened before it could be read.
var errReplaced = errors.New("a file of the audit was replaced")

// version returns a number that changes whenever files of the audit are removed or replaced.
func (l *Log) version() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.replaced
}

// lines iterates over the lines that the file had when its size was read. It ends with the first error.
func (s *segment) lines() iter.Seq2[[]byte, error] { return s.linesFrom(s.first) }

// linesFrom is like lines, but skips most of the lines before the record seq.
func (s *segment) linesFrom(seq uint64) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		f, err := os.Open(s.path)
		if err != nil {
			yield(nil, err)
			return
		}
		defer f.Close()
		var offset int64
		if seq > s.first {
			offset = seek(f, s.size, seq)
		}
		lines(io.NewSectionReader(f, offset, s.size-offset))(yield)
	}
}

// Summary is the result of a check of the chain.
type Summary struct {
	Records uint64 // including those without content
	LeftOut uint64 // how many of them have only a size and a hash
	First   uint64 // number of the oldest record, 0 if there is none
	Chain   fsm.AuditChain
	Gaps    []Gap
}

// Gap is a range of missing records.
type Gap struct{ First, Last uint64 }

// Verify reads every file and follows the chain. The error wraps fsm.ErrAuditChain and names the record
// if one was changed, is missing or is out of order. A gap that AppendAfterGap has left is not an error.
func (l *Log) Verify(ctx context.Context) (Summary, error) {
	for {
		sum, err := l.verify(ctx)
		if !errors.Is(err, errReplaced) {
			return sum, err
		}
	}
}

func (l *Log) verify(ctx context.Context) (Summary, error) {
	version := l.version()
	files, head := l.snapshot()
	var sum Summary
	for i := range files {
		f := &files[i]
		opens := true
		for line, err := range f.lines() {
			if err == nil && opens {
				err = sum.open(line, f.first)
			}
			if err == nil {
				err = cmp.Or(sum.next(line), ctx.Err())
			}
			switch {
			case errors.Is(err, os.ErrNotExist) && version != l.version():
				return sum, errReplaced
			case errors.Is(err, os.ErrNotExist) && sum.Records == 0: // somebody has deleted it
			case errors.Is(err, errTorn):
				return sum, fmt.Errorf("%s: %w: the line after record %d has no end", f.path, fsm.ErrAuditChain, sum.Chain.Seq)
			case err != nil:
				return sum, fmt.Errorf("%s: %w", f.path, err)
			}
			opens = false
		}
		if opens {
			return sum, fmt.Errorf("%s: %w: the file is empty", f.path, fsm.ErrAuditChain)
		}
	}
	if sum.Chain != head {
		return sum, fmt.Errorf("%w: the files end with record %d, SHA-256 %x; written was record %d, SHA-256 %x",
			fsm.ErrAuditChain, sum.Chain.Seq, sum.Chain.Head, head.Seq, head.Head)
	}
	return sum, nil
}

// open checks the first line of the next file against the number in the file's name, and records a gap before it.
func (s *Summary) open(line []byte, first uint64) error {
	before, err := fsm.AuditFrom(line)
	switch {
	case err != nil:
		return err
	case before.Seq+1 != first:
		return fmt.Errorf("%w: the file begins with record %d", fsm.ErrAuditChain, before.Seq+1)
	case s.Records == 0:
		s.Chain, s.First = before, first
	case first > s.Chain.Seq+1:
		s.Gaps = append(s.Gaps, Gap{s.Chain.Seq + 1, first - 1})
		s.Chain = before
	}
	return nil
}

func (s *Summary) next(line []byte) error {
	previous := s.Chain.Seq
	if err := follow(&s.Chain, line); err != nil {
		return err
	}
	s.Records += s.Chain.Seq - previous
	if isBrief(line) {
		s.LeftOut += s.Chain.Seq - previous
	}
	return nil
}

// Check checks the chain of exported lines, which may begin with any record. Unlike Verify, it also returns an error for a gap.
func Check(r io.Reader) (Summary, error) {
	var sum Summary
	for line, err := range lines(r) {
		if err != nil && !errors.Is(err, errTorn) { // the last newline may be missing
			return sum, err
		}
		line = jsonescape.Undo(line) // the chain is over the stored lines
		if sum.Records == 0 {
			before, err := fsm.AuditFrom(line)
			if err != nil {
				return sum, err
			}
			sum.Chain, sum.First = before, before.Seq+1
		}
		if err := sum.next(line); err != nil {
			return sum, err
		}
	}
	return sum, nil
}
