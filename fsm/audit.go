package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"strconv"
)

// RetainedAudit and RetainedAuditBytes limit the audit lines in the state (oldest forgotten first). A node that has missed more lines gets
// them from the audit files of other nodes.
const (
	RetainedAudit      = 16_384
	RetainedAuditBytes = 32 << 20
)

// MaxAuditLine is far above the length of the longest line: that of a VM with as many addresses as it can have, before and after a change.
const MaxAuditLine = 1 << 20

// AuditChain verifies the lines of the audit. Each line is one JSON object that begins with its number and the SHA-256 of the previous line
// (without its newline). The first line has the number 1 and 64 zeros. The zero value accepts only the first line.
type AuditChain struct {
	Seq  uint64   // of the last line
	Head [32]byte // SHA-256 of the last line
}

// ErrAuditChain is wrapped by every error of a line that does not continue a chain.
var ErrAuditChain = errors.New("the audit chain is broken")

// AuditFrom returns a chain that begins with the given line, without checking what came before.
func AuditFrom(line []byte) (AuditChain, error) {
	seq, prev, ok := auditLink(line)
	if !ok {
		return AuditChain{}, fmt.Errorf("%w: the first line is not a valid audit record", ErrAuditChain)
	}
	return AuditChain{Seq: seq - 1, Head: prev}, nil
}

// Next adds the next line, without its newline. If the line does not continue the chain, the chain stays as it is, and the error wraps
// ErrAuditChain and names the records.
func (c *AuditChain) Next(line []byte) error {
	seq, prev, ok := auditLink(line)
	switch {
	case !ok:
		return fmt.Errorf("%w: what follows record %d is not a valid audit record", ErrAuditChain, c.Seq)
	case seq > c.Seq+1:
		return fmt.Errorf("%w: record %d follows record %d: %d are missing", ErrAuditChain, seq, c.Seq, seq-c.Seq-1)
	case seq <= c.Seq:
		return fmt.Errorf("%w: record %d follows record %d: it is repeated or out of order", ErrAuditChain, seq, c.Seq)
	case prev != c.Head && seq == 1:
		return fmt.Errorf("%w: record 1 names a record before it", ErrAuditChain)
	case prev != c.Head:
		return fmt.Errorf("%w: record %d was changed: its SHA-256 is %x, record %d says that it was %x",
			ErrAuditChain, c.Seq, c.Head, seq, prev)
	}
	c.Seq, c.Head = seq, sha256.Sum256(line)
	return nil
}

// auditLink reads the number of a line and the hash of the line before it.
func auditLink(line []byte) (seq uint64, prev [32]byte, ok bool) {
	rest, ok := bytes.CutPrefix(line, []byte(`{"seq":`))
	if !ok || len(line) > MaxAuditLine || line[len(line)-1] != '}' || bytes.IndexByte(line, '\n') >= 0 {
		return 0, prev, false
	}
	number, rest, ok := bytes.Cut(rest, []byte(`,"prev":"`))
	if !ok || len(rest) < hex.EncodedLen(len(prev)) || len(number) > 20 || bytes.HasPrefix(number, []byte("0")) {
		return 0, prev, false
	}
	seq, err := strconv.ParseUint(string(number), 10, 64)
	if err != nil {
		return 0, prev, false
	}
	_, err = hex.Decode(prev[:], rest[:hex.EncodedLen(len(prev))])
	return seq, prev, err == nil
}

// AuditHead returns the number and the SHA-256 of the newest audit line, zeros if there is none.
func (v *View) AuditHead() AuditChain { return v.audit.head }

// AuditSince iterates over the audit lines after a number, oldest first and without newlines. complete is false if some of them are no
// longer in the state. The lines must not be changed.
func (v *View) AuditSince(seq uint64) (lines iter.Seq[[]byte], complete bool) {
	l := &v.audit
	newer := 0
	if seq < l.head.Seq {
		newer = int(min(l.head.Seq-seq, uint64(len(l.lines))))
	}
	wanted := l.lines[len(l.lines)-newer:]
	return func(yield func([]byte) bool) {
		var in archiveReader
		for _, line := range wanted {
			if !yield(in.read(line)) {
				return
			}
		}
	}, seq >= l.head.Seq || seq+1 >= l.first()
}

// auditLines has the newest lines of the audit, and the end of its chain.
type auditLines struct {
	head  AuditChain
	lines []archived // append-only and shared, see state
	bytes int        // of lines
	// kept is how many of the newest lines are part of the replicated state, and keptBytes is their size. Older lines are only in memory until
	// this node's disk has them, see Store.KeepAudit.
	kept, keptBytes int
}

// maxKeptAuditBytes limits the lines that wait in memory while the disk can't be written.
const maxKeptAuditBytes = 256 << 20

// add appends a line. It forgets the oldest lines beyond limit, except for those after the number held, which this node's disk may not have
// yet.
func (l *auditLines) add(line archived, head AuditChain, limit int, keepAfter uint64) {
	l.head = head
	l.lines = append(l.lines, line)
	l.bytes += int(line.n)
	l.kept++
	l.keptBytes += int(line.n)
	for l.kept > 1 && (l.kept > limit || l.keptBytes > RetainedAuditBytes) {
		l.keptBytes -= int(l.lines[len(l.lines)-l.kept].n)
		l.kept--
	}
	for len(l.lines) > l.kept && (l.first() <= keepAfter || l.bytes > maxKeptAuditBytes) {
		l.bytes -= int(l.lines[0].n)
		l.lines = l.lines[1:]
	}
}

func (l *auditLines) first() uint64 { return l.head.Seq - uint64(len(l.lines)) + 1 }

// replicated returns the lines that are part of the replicated state.
func (l *auditLines) replicated() []archived { return l.lines[len(l.lines)-l.kept:] }

// keepsNothing is the value of Store.held until KeepAudit is called.
const keepsNothing = 1<<64 - 1

// KeepAudit keeps the audit lines after a number in memory until the next call, because this node's disk does not have them yet. Lines
// beyond RetainedAudit are not part of the replicated state. It may be called at any time, from any goroutine.
func (s *Store) KeepAudit(after uint64) { s.keepAfter.Store(after) }

func (b *rebuild) audit() error {
	var m auditLine
	if err := b.in.read(&m); err != nil {
		return err
	}
	l := &b.applier.audit
	if len(l.lines) == 0 {
		// The line before the first one is not known. The hashes in the later lines prove that the first one is right.
		var err error
		if l.head, err = AuditFrom(m.Line); err != nil {
			return damaged("%v", err)
		}
	}
	if err := l.head.Next(m.Line); err != nil || l.head.Seq != m.Seq {
		return damaged("audit record %d is out of order: %v", m.Seq, err)
	}
	l.lines = append(l.lines, b.applier.archives.lines.add(m.Line))
	l.bytes += len(m.Line)
	l.kept, l.keptBytes = len(l.lines), l.bytes
	return nil
}

// checkAudit compares the end of the restored chain with the header of the snapshot.
func (b *rebuild) checkAudit() error {
	l := &b.applier.audit
	if l.head != (AuditChain{b.header.LastAudit, b.header.AuditHead}) {
		return damaged("its audit ends at record %d, it has %d", b.header.LastAudit, l.head.Seq)
	}
	if len(l.lines) > max(1, b.applier.limits.audits) || l.bytes > max(RetainedAuditBytes, MaxAuditLine) {
		return damaged("it has more audit records than the state ever keeps")
	}
	return nil
}
