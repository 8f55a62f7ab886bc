package bans

import (
	"bytes"
	"encoding/json"
	"net/netip"

	"github.com/palisade/palisade/fsm"
)

// InRecord reports whether a line of the audit log records a change of a ban, and returns the banned prefix. A change that turns a ban
// into an ordinary block, or the reverse, does not count.
//
// Most lines of a busy fleet are of bans, so InRecord does not decode them. The order of a line's fields is fixed, and a user's text can't
// imitate a field, because its quotes are escaped.
func InRecord(line []byte) (prefix netip.Prefix, isBan bool) {
	const banFields = `"reason":"` + fsm.ReasonAttack + `","note":"` + notePrefix
	_, rest, _ := bytes.Cut(line, []byte(`"action":"block.`))
	before, after, _ := bytes.Cut(rest, []byte(`"after":{`))
	wasOrdinary := bytes.Contains(before, []byte(`"before":{`)) && !bytes.Contains(before, []byte(banFields))
	_, target, _ := bytes.Cut(after, []byte(`"target":{`))
	target, onPrefix := bytes.CutPrefix(target, []byte(`"prefix":"`))
	if wasOrdinary || !onPrefix || !bytes.Contains(target, []byte(banFields)) {
		return prefix, false
	}
	text, _, _ := bytes.Cut(target, []byte(`"`))
	prefix, err := netip.ParsePrefix(string(text))
	return prefix, err == nil
}

// RunBoundary bounds the lines that replace dropped bans in the audit log: none stands for records on both sides of a multiple of it. So a
// reader that starts there can tell dropped bans from missing records.
const RunBoundary = 4096

// DroppedRun returns for how many dropped records of bans a line of the audit log stands, 0 if it is any other line.
func DroppedRun(line []byte) uint64 {
	var run struct {
		LeftOut struct{ Records uint64 } `json:"left_out"`
	}
	if !bytes.Contains(line, []byte(`,"bans":true},"index":`)) || json.Unmarshal(line, &run) != nil {
		return 0
	}
	return run.LeftOut.Records
}
