package timeline

import "time"

// bulkGap is longer than the time between two log entries of one bulk request.
const bulkGap = 2 * time.Second

// absorb counts an earlier moment as a part of the last one in the answer, or of the one before: in a bulk unblock, blocks and their
// exemptions alternate.
func (w *walk) absorb(earlier *Moment) bool {
	n := len(w.items)
	if n > 0 && w.items[n-1].absorb(earlier) {
		return true
	}
	return n > 1 && (w.items[n-1].Type == "exemption") != (earlier.Type == "exemption") && w.items[n-2].absorb(earlier)
}

// absorb counts an earlier moment as a part of m, if both are of one bulk action. It reports whether they are.
func (m *Moment) absorb(earlier *Moment) bool {
	alike := m.Block != "" && m.Type == earlier.Type && m.Actor == earlier.Actor && m.Reason == earlier.Reason && m.Kind == earlier.Kind
	alike = alike && (m.senders == nil) == (earlier.senders == nil)
	if !alike || m.Event != earlier.Event || earlier.index != m.index && (m.Count == 0 || m.first.Sub(earlier.At) > bulkGap) {
		return false
	}
	if !m.Until.Equal(earlier.Until) {
		m.Until = time.Time{}
	}
	if m.Note != earlier.Note {
		m.Note = ""
	}
	if m.UnblockNote != earlier.UnblockNote {
		m.UnblockNote = ""
	}
	m.Count, m.index, m.first = max(m.Count, 1)+1, earlier.index, earlier.At
	return true
}
